//go:build integration && long

package situations_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/recovery"
	"github.com/lilith/distlock/internal/test/redistest"
)

// This file has the table of maintenance, which shows that nobody needs NoRecovery. Each event happens once, under pairs of
// programs that differ only in that setting. Each program is a process, so that its memory can be measured.

// A maintenance is a row of the table. start sets its deployment up, and returns how to reach it. happen returns once the
// servers are in order again, and tells when the last new master began to answer.
type maintenance struct {
	name  string
	pause time.Duration // that it may cause once
	start func(*testing.T) (o redis.UniversalOptions, happen func() time.Time)
}

var maintenances = []maintenance{
	{"a clean restart with a snapshot", recovery.Pause, cleanRestart("--save", "3600 1")},
	{"a clean restart with an append-only file", recovery.Pause, cleanRestart("--appendonly", "yes")},
	{"a planned failover", recovery.PromotionPause, behindSentinels(func(s *trialSite) {
		s.promote(false)
	})},
	{"a moved replica, then a restart of two Sentinels", 0, behindSentinels(func(s *trialSite) {
		s.replicas[0].Kill()
		redistest.Start(s.t).Follow(s.masters[0])
		time.Sleep(3 * time.Second)
		restartAll(6*time.Second, s.sentinels[1:]...)
	})},
	{"an upgrade of all Sentinels", 0, behindSentinels(func(s *trialSite) {
		for _, sentinel := range s.sentinels {
			restartAll(2*time.Second, sentinel)
		}
	})},
	{"a resharding to a new master", 0, resharding},
}

func cleanRestart(args ...string) func(*testing.T) (redis.UniversalOptions, func() time.Time) {
	return func(t *testing.T) (redis.UniversalOptions, func() time.Time) {
		s := redistest.Start(t, args...)
		return redis.UniversalOptions{Addrs: []string{s.Addr()}}, func() time.Time {
			s.RestartCleanly(func() { time.Sleep(3 * time.Second) })
			return time.Now()
		}
	}
}

func behindSentinels(happen func(*trialSite)) func(*testing.T) (redis.UniversalOptions, func() time.Time) {
	return func(t *testing.T) (redis.UniversalOptions, func() time.Time) {
		s := startTrialSite(t, layout{topology: "Sentinel", masters: 1, replicas: 1})
		s.sentinels.KeepUsualPace()
		return redis.UniversalOptions{Addrs: s.sentinels.Addrs(), MasterName: redistest.MasterName}, func() time.Time {
			happen(s)
			return time.Now()
		}
	}
}

// resharding moves the slot of all locks, in batches as redis-cli does.
func resharding(t *testing.T) (redis.UniversalOptions, func() time.Time) {
	c := redistest.StartCluster(t, 3, 0, clusterArgs...)
	return redis.UniversalOptions{Addrs: []string{c.Nodes[0].Addr(), c.Nodes[1].Addr()}}, func() time.Time {
		target := c.Add(clusterArgs...)
		time.Sleep(5 * time.Second) // A new master answers CLUSTERDOWN for two seconds, and then has its pause.
		move := c.StartMove(trialPrefix, c.Nodes[0], target)
		_, port, _ := strings.Cut(target.Addr(), ":")
		for keys := move.Keys(); len(keys) > 0; keys = move.Keys() {
			command := []any{"MIGRATE", "127.0.0.1", port, "", 0, 5000, "REPLACE", "KEYS"}
			for _, key := range keys {
				command = append(command, key)
			}
			move.Source.Do(command...)
		}
		move.Finish()
		return time.Now()
	}
}

// A maintained is a program that works while its servers are maintained.
type maintained struct {
	Addrs      []string
	MasterName string
	Leases     int
	NoRecovery bool
}

// A harm is what a maintained has suffered.
type harm struct {
	Lost      int
	Calls     int
	Failed    []time.Time // when each of those calls began
	LastError string
	MemoryMB  int // the peak

	outsidePause int // how many of the calls have failed there
}

const (
	maintainedVariable = "DISTLOCK_MAINTAINED"
	callDeadline       = time.Second
)

// DISTLOCK_LEASES=100000 replaces the numbers of leases. Each program then gets an event of its own, because two cores
// cannot carry two such programs.
func TestMaintenanceCostsNoMoreThanWithoutTheRecovery(t *testing.T) {
	sizes, rounds := []int{1, 1000, 10_000}, [][]bool{{false, true}} // the values of NoRecovery in each round
	if n, err := strconv.Atoi(os.Getenv("DISTLOCK_LEASES")); err == nil {
		sizes, rounds = []int{n}, [][]bool{{false}, {true}}
	}
	for _, m := range maintenances {
		t.Run(m.name, func(t *testing.T) {
			harms := make(map[bool][]harm)
			for _, round := range rounds {
				require.True(t, t.Run(fmt.Sprint("NoRecovery ", round), func(t *testing.T) {
					for i, h := range m.play(t, sizes, round) {
						harms[round[i%len(round)]] = append(harms[round[i%len(round)]], h)
					}
				}))
			}
			for i, leases := range sizes {
				with, without := harms[false][i], harms[true][i]
				t.Logf("%6d leases, with and without the recovery: lost %d and %d; of %d calls failed %d and %d, "+
					"outside the pause %d and %d; %d and %d MB", leases, with.Lost, without.Lost, with.Calls, len(with.Failed), len(without.Failed),
					with.outsidePause, without.outsidePause, with.MemoryMB, without.MemoryMB)
				assert.LessOrEqual(t, with.Lost, without.Lost, "lost leases: %s", with.LastError)
				assert.LessOrEqual(t, with.outsidePause, without.outsidePause, "failed calls: %s", with.LastError)
				assert.LessOrEqual(t, with.MemoryMB, 2*without.MemoryMB, "memory")
			}
		})
	}
}

// play makes m happen once, under a program for each of the sizes with each value of NoRecovery.
func (m maintenance) play(t *testing.T, sizes []int, noRecovery []bool) (harms []harm) {
	o, happen := m.start(t)
	stops, starts := make([]func() harm, len(sizes)*len(noRecovery)), sync.WaitGroup{}
	for i := range stops {
		program := maintained{o.Addrs, o.MasterName, sizes[i/len(noRecovery)], noRecovery[i%len(noRecovery)]}
		starts.Go(func() { stops[i] = startMaintained(t, program) })
	}
	starts.Wait()
	require.False(t, t.Failed(), "a program has not got its leases")
	time.Sleep(4 * time.Second) // The programs hear the Sentinels.
	began := time.Now()
	// The clients take up to a second to notice the new master.
	pauseEnd := happen().Add(time.Second + m.pause)
	time.Sleep(12 * time.Second)

	isInPause := func(call time.Time) bool {
		return m.pause > 0 && call.After(began.Add(-callDeadline)) && call.Before(pauseEnd)
	}
	for _, stop := range stops {
		h := stop()
		h.outsidePause = len(slices.DeleteFunc(slices.Clone(h.Failed), isInPause))
		harms = append(harms, h)
	}
	return harms
}

// startMaintained starts a process for m, and returns when that has its leases.
func startMaintained(t *testing.T, m maintained) (stop func() harm) {
	encoded, _ := json.Marshal(m)
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestMaintainedProgram$")
	cmd.Env, cmd.Stderr = append(os.Environ(), maintainedVariable+"="+string(encoded), "GOGC=100", "GOMEMLIMIT=off"), os.Stderr
	in, _ := cmd.StdinPipe()
	out, _ := cmd.StdoutPipe()
	reports := json.NewDecoder(out)
	assert.NoError(t, cmd.Start())
	assert.NoError(t, reports.Decode(new(bool)))
	return func() (h harm) {
		require.NoError(t, in.Close())
		require.NoError(t, reports.Decode(&h))
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		return h
	}
}

// TestMaintainedProgram is the process of a maintained. It renews its leases, and makes ten calls a second until its input
// ends. They come in turn from its own Locker, from one that is made for the call, and from one with a new client.
func TestMaintainedProgram(t *testing.T) {
	var m maintained
	if json.Unmarshal([]byte(os.Getenv(maintainedVariable)), &m) != nil {
		t.Skip("only for TestMaintenanceCostsNoMoreThanWithoutTheRecovery")
	}
	connect := func() redis.UniversalClient {
		return redis.NewUniversalClient(&redis.UniversalOptions{Addrs: slices.Clone(m.Addrs), MasterName: m.MasterName})
	}
	cfg := distlock.Config{KeyPrefix: trialPrefix, NoRecovery: m.NoRecovery, Trace: new(distlock.Trace)}
	client, name := connect(), fmt.Sprint(m.Leases, m.NoRecovery)
	steady := newLocker(t, cfg, client)
	require.NoError(t, steady.Do(background, name, noWork, distlock.WithWait(testTimeout)))

	handles, began := make([]*distlock.Handle, m.Leases), time.Now()
	var each errgroup.Group
	each.SetLimit(50)
	for i := range handles { // evenly over the time of one renewal
		time.Sleep(time.Until(began.Add(time.Duration(i) * 8 * time.Second / time.Duration(m.Leases))))
		each.Go(func() (err error) {
			handles[i], err = steady.Acquire(background, fmt.Sprint(name, ":lease:", i), distlock.WithAutoExtend())
			return err
		})
	}
	require.NoError(t, each.Wait())
	reports := json.NewEncoder(os.Stdout)
	require.NoError(t, reports.Encode(true))

	call := func(i int) error {
		l, own := steady, client
		if i%3 == 2 {
			own = connect()
			defer own.Close()
		}
		if i%3 > 0 {
			l, _ = lockerOn(cfg, own)
			defer l.Close()
		}
		ctx, cancel := context.WithTimeout(background, callDeadline)
		defer cancel()
		return l.Do(ctx, fmt.Sprint(name, ":call:", i), noWork)
	}
	var h harm
	var mu sync.Mutex
	var calls sync.WaitGroup
	running, stop := context.WithCancel(background)
	go func() { _, _ = io.Copy(io.Discard, os.Stdin); stop() }()
	for tick := time.Tick(100 * time.Millisecond); running.Err() == nil; h.Calls++ {
		i, began := h.Calls, <-tick
		calls.Go(func() {
			if err := call(i); err != nil {
				mu.Lock()
				defer mu.Unlock()
				h.Failed, h.LastError = append(h.Failed, began), err.Error()
			}
		})
	}
	calls.Wait()

	status, err := os.ReadFile("/proc/self/status")
	require.NoError(t, err)
	kB, _ := strconv.Atoi(string(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status)[1]))
	h.MemoryMB = kB >> 10
	for _, handle := range handles { // Each has had a renewal since the event.
		if err := handle.Err(); err != nil {
			h.Lost, h.LastError = h.Lost+1, err.Error()
		}
	}
	require.NoError(t, reports.Encode(h))
}
