//go:build integration && long

package situations_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// This file follows the procedures of docs/operations.md for one Redis, and of docs/quorum.md.

// A move is a fleet on independent masters, whose list changes.
type move struct {
	*fleet
	nodes map[rune]*redistest.Server
}

// startMove starts a fleet on the nodes of list, which has a letter for each. A quorum of three begins with completion
// records on only the first two nodes, as after a short outage of the third.
func startMove(t *testing.T, list string) *move {
	m := &move{nodes: make(map[rune]*redistest.Server)}
	for _, name := range "abcde" {
		m.nodes[name] = redistest.Start(t)
	}
	first := m.releaseOn(list)
	if len(list) == 3 {
		first.clients = func() []redis.UniversalClient {
			return append(m.releaseOn(list[:2]).clients(), redistest.NewClient(t, redistest.ClosedAddr(t)))
		}
	}
	m.fleet = startFleet(t, first)
	time.Sleep(fleetPeriod / 2)
	m.moveTo(list)
	return m
}

func (m *move) releaseOn(list string) release {
	return release{distlock.Config{KeyPrefix: trialPrefix, TTL: fleetTTL}, func() (clients []redis.UniversalClient) {
		for _, name := range list {
			clients = append(clients, m.nodes[name].Client())
		}
		return clients
	}}
}

func (m *move) moveTo(list string) { m.rollOut(m.releaseOn(list)) }

// stopLocking leaves the processes without a server, as if they had stopped.
func (m *move) stopLocking() {
	m.rollOut(release{distlock.Config{}, func() []redis.UniversalClient {
		return []redis.UniversalClient{redistest.NewClient(m.t, redistest.ClosedAddr(m.t))}
	}})
}

// restart restarts the nodes of list with their data, one at a time.
func (m *move) restart(list string) {
	for _, name := range list {
		node := m.nodes[name]
		_ = node.Try("SHUTDOWN", "SAVE") // The server closes the connection instead of an answer.
		node.Kill()
		node.Restart()
		time.Sleep(fleetTTL)
	}
}

// through changes the list by one node at a time. wait is the pause between two changes.
func (m *move) through(wait time.Duration, lists ...string) {
	for i, list := range lists {
		if i > 0 {
			time.Sleep(wait)
		}
		m.moveTo(list)
	}
}

func TestTheRunbookChangesIndependentMastersSafely(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		list      string
		procedure func(*move)
	}{
		"from one node to three": {"a", func(m *move) { m.through(fleetPeriod, "ab", "abc") }},
		"to another server":      {"a", func(m *move) { m.through(fleetPeriod, "ab", "b") }},
		"from three to five":     {"abc", func(m *move) { m.through(fleetPeriod, "abcd", "abcde") }},
		"replace two nodes":      {"abc", func(m *move) { m.through(fleetPeriod, "abcd", "bcd", "bcde", "cde") }},
		"replace a dead node": {"abc", func(m *move) {
			m.nodes['a'].Kill()
			time.Sleep(fleetPeriod)
			m.moveTo("dbc")
		}},
		"replace all at once": {"abc", func(m *move) {
			m.stopLocking()
			time.Sleep(fleetPeriod)
			m.moveTo("de")
		}},
		"restart one Redis": {"a", func(m *move) { m.restart("a") }},
		"restart each node": {"abc", func(m *move) { m.restart("abc") }},
		"restore from a backup": {"a", func(m *move) {
			m.nodes['a'].Do("SAVE")
			m.losingRecords(func() {
				m.requireProgress()
				m.stopLocking()
				time.Sleep(fleetTTL)
				m.nodes['a'].Kill()
				m.nodes['a'].Restart()
			})
			m.moveTo("a")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := startMove(t, c.list)
			c.procedure(m)
			m.finish()
			m.requireNoHarm()
		})
	}
}

func TestTheRunbookIsRightThatAWaitForTheTTLRepeatsJobs(t *testing.T) {
	t.Parallel()
	m := startMove(t, "a")
	for _, lists := range [][]string{{"ab", "b"}, {"bc", "c"}, {"cd", "d"}} { // Each has a good chance.
		m.through(fleetTTL, lists...)
		time.Sleep(fleetTTL)
	}
	m.finish()
	require.Zero(t, m.secondOwners.Load())
	require.Positive(t, m.repeatedJobs.Load())
}

// A lister starts processes on lists of independent masters. A list has a letter for each node.
type lister struct {
	t     *testing.T
	cfg   distlock.Config
	nodes []*redistest.Server
}

func (l lister) on(list string) *distlock.Locker {
	var clients []redis.UniversalClient
	for _, name := range list {
		clients = append(clients, l.nodes[name-'a'].Client())
	}
	return newLocker(l.t, l.cfg, clients...)
}

func TestTheRunbookMovesTheRecordOfADailyJobWithOneCall(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		succeedsOn string // "ab" also stands for a quorum whose third node has missed the success
		calls      []string
		last       string
		runsAgain  bool
	}{
		"from one node to three":      {"a", []string{"ab"}, "abc", false},
		"to another server":           {"a", []string{"ab"}, "b", false},
		"from three to five":          {"ab", []string{"abcd"}, "abcde", false},
		"replace two nodes":           {"ab", []string{"abcd", "bcd", "bcde"}, "cde", false},
		"remove a dead node first":    {"ab", []string{"bc"}, "bcd", false},
		"without the call":            {"a", nil, "abc", true},
		"replace a dead node at once": {"ab", nil, "dbc", true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := lister{t, distlock.Config{TTL: fleetTTL}, redistest.StartN(t, 5)}
			runs := func(list string) bool {
				ran, err := l.on(list).Once(t.Context(), "daily", 24*time.Hour, succeed)
				require.NoError(t, err)
				return ran
			}
			require.True(t, runs(c.succeedsOn))
			for _, node := range l.nodes {
				node.Do("DEL", "{daily}:success") // as after 1h45m
			}
			for _, list := range c.calls {
				require.False(t, runs(list), list)
				time.Sleep(fleetTTL)
			}
			require.Equal(t, c.runsAgain, runs(c.last))
		})
	}
}

func TestTheRunbookMovesALeaderFromOneNodeToAQuorum(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		lists   []string
		overlap bool
	}{
		"through two nodes": {[]string{"ab", "abc"}, false},
		"in one step":       {[]string{"abc"}, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := lister{t, distlock.Config{TTL: fleetTTL}, redistest.StartN(t, 3)}
			var leaders atomic.Int64
			var overlap atomic.Bool
			start := func(list string) (stop func()) {
				ctx, cancel := context.WithCancel(t.Context())
				locker, running := l.on(list), new(sync.WaitGroup)
				running.Go(func() {
					_ = locker.Lead(ctx, "dispatcher", func(ctx context.Context) error {
						overlap.CompareAndSwap(false, leaders.Add(1) > 1)
						<-ctx.Done()
						leaders.Add(-1)
						return nil
					})
				})
				return func() { cancel(); running.Wait() }
			}
			awaitLeader := func() {
				require.Eventually(t, func() bool { return leaders.Load() > 0 }, failoverTimeout, 10*time.Millisecond)
			}
			stop := start("a")
			for _, list := range c.lists {
				awaitLeader()
				stopOld := stop
				stop = start(list)
				time.Sleep(2 * fleetTTL) // Both releases run, and the old one leads.
				if c.overlap {
					require.Eventually(t, overlap.Load, failoverTimeout, 10*time.Millisecond)
				}
				stopOld()
				time.Sleep(fleetTTL)
			}
			awaitLeader()
			stop()
			require.Equal(t, c.overlap, overlap.Load())
		})
	}
}
