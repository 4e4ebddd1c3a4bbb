//go:build integration

package situations_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/recovery"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
)

// This file restarts real servers under Lockers without a guard. The explorer has the rules, and recovery_test.go in
// internal/test/timeouts has what depends on exact times.

// restartAll kills the servers, and starts them again after the downtime.
func restartAll(downtime time.Duration, servers ...*redistest.Server) {
	for _, s := range servers {
		s.Kill()
	}
	time.Sleep(downtime)
	for _, s := range servers {
		s.Restart()
	}
}

// requireKept requires that the lease of h lasts, and that newcomer does not get its lock before the release.
func requireKept(t *testing.T, h *distlock.Handle, newcomer *distlock.Locker, opts ...distlock.Option) {
	t.Helper()
	var err error
	require.Eventually(t, func() bool { // A Cluster is down for two seconds.
		_, err = newcomer.TryAcquire(background, h.Key(), opts...)
		return !errors.Is(err, distlock.ErrUnavailable)
	}, testTimeout, 50*time.Millisecond)
	require.ErrorIs(t, err, distlock.ErrHeld)
	require.NoError(t, h.Err())
	require.NoError(t, h.Release(background))
	next, err := newcomer.WaitForLock(background, h.Key(), testTimeout, opts...)
	require.NoError(t, err)
	if h.FencingToken() > 0 {
		require.Greater(t, next.FencingToken(), h.FencingToken())
	}
}

func TestALeaseOutlastsAnEmptyRestartOfEachDeployment(t *testing.T) {
	onKinds(t, commonKinds, func(t *testing.T, d *deployment) {
		h, err := d.locker(t, distlock.Config{}, clientOptions{}).Acquire(background, "k", distlock.WithTTL(time.Hour))
		require.NoError(t, err)
		before := h.Info()
		restartAll(50*time.Millisecond, d.masters...)
		requireKept(t, h, d.locker(t, distlock.Config{}, clientOptions{}))
		require.Equal(t, before, h.Info(), "a restoration is no extension")
	})
}

func TestEachKindOfLeaseOutlastsARestartWithEachOption(t *testing.T) {
	configs := map[string]distlock.Config{
		"defaults": {}, "NoPipelining": {NoPipelining: true}, "NoWakeups": {NoWakeups: true},
		"RenewEvery": {RenewEvery: 100 * time.Millisecond}, "NodeTimeout": {NodeTimeout: time.Second},
		"names": {KeyPrefix: "{app}:", Owner: "web-7"},
	}
	t.Parallel()
	for name, cfg := range configs {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := redistest.Start(t)
			l, permits := newLocker(t, cfg, s.Client()), distlock.WithPermits(2)
			acquire := func(key string, opts ...distlock.Option) *distlock.Handle {
				h, err := l.Acquire(background, key, opts...)
				require.NoError(t, err)
				return h
			}
			renewed, reader := acquire("renewed", distlock.WithAutoExtend()), acquire("read", distlock.WithShared())
			_, permit := acquire("permits", permits), acquire("permits", permits)
			info, err := acquire("resumed").Detach()
			require.NoError(t, err)
			resumed, err := newLocker(t, cfg, s.Client()).Resume(background, info)
			require.NoError(t, err)

			restartAll(300*time.Millisecond, s)
			newcomer := newLocker(t, cfg, s.Client())
			for _, h := range []*distlock.Handle{renewed, reader, resumed} {
				requireKept(t, h, newcomer)
			}
			requireKept(t, permit, newcomer, permits)
		})
	}
}

// The long run has all downtimes, and 3,000 leases.
func TestNoLockGetsASecondOwnerAfterARestart(t *testing.T) {
	t.Parallel()
	const brief = 50 * time.Millisecond
	downtimes := tier.Size([]time.Duration{brief}, []time.Duration{brief, time.Second, 5 * time.Second, 12 * time.Second})
	for _, leases := range []int{1, tier.Size(100, 3000)} {
		for _, downtime := range downtimes {
			for _, hasSnapshot := range []bool{false, true} {
				t.Run(fmt.Sprint(leases, " leases, down for ", downtime, ", snapshot ", hasSnapshot), func(t *testing.T) {
					if leases <= 100 {
						t.Parallel()
					}
					owners, lost := restartUnderLeases(t, distlock.Config{}, leases, downtime, hasSnapshot)
					require.Zero(t, owners, "second owners")
					require.Zero(t, lost, "lost leases")
				})
			}
		}
	}
}

// restartUnderLeases restarts a server while a process renews so many leases, and a second one waits for some of them. A third
// one starts after the restart, and tries them all. The snapshot has the keys of earlier owners.
func restartUnderLeases(t *testing.T, cfg distlock.Config, leases int, downtime time.Duration, hasSnapshot bool) (owners, lost int) {
	s := redistest.Start(t)
	holder, handles := newLocker(t, cfg, s.Client()), make([]*distlock.Handle, leases)
	forEach := func(f func(i int, key string) error) {
		var all errgroup.Group
		all.SetLimit(200)
		for i := range leases {
			all.Go(func() error { return f(i, fmt.Sprint("job:", i)) })
		}
		require.NoError(t, all.Wait())
	}
	acquire := func(i int, key string) (err error) {
		handles[i], err = holder.Acquire(background, key, distlock.WithAutoExtend())
		return err
	}
	release := func(i int, _ string) error { return handles[i].Release(background) }
	if hasSnapshot {
		forEach(acquire)
		s.Do("SAVE")
		forEach(release)
	}
	forEach(acquire)
	t.Cleanup(func() { forEach(func(i int, key string) error { _ = release(i, key); return nil }) })

	var seconds atomic.Int64
	var waiting sync.WaitGroup
	ctx, cancel := context.WithCancel(background)
	waiter := newLocker(t, cfg, s.Client())
	for _, h := range handles[max(leases-20, 0):] {
		waiting.Go(func() {
			if _, err := waiter.WaitForLock(ctx, h.Key(), time.Hour); err == nil {
				seconds.Add(1)
			}
		})
	}
	time.Sleep(200 * time.Millisecond)
	restartAll(downtime, s)
	newcomer := newLocker(t, cfg, s.Client())
	forEach(func(_ int, key string) error {
		if _, err := newcomer.TryAcquire(background, key); err == nil {
			seconds.Add(1)
		} else if !isHeld(err) {
			return err
		}
		return nil
	})
	for _, h := range handles { // Each extension also shows that the key is the holder's, and not an earlier owner's.
		s.Await(func() bool { return !h.IsHeld() || h.Extend(background, 0) == nil })
		if !h.IsHeld() {
			lost++
		}
	}
	cancel()
	waiting.Wait()
	return int(seconds.Load()), lost
}

// A new process cannot tell a wiped node from one that has been the last to start, until the quorum is half a minute old.
func TestOneWipedNodeGivesNoSecondOwnerWhileTheHolderIsCutOff(t *testing.T) {
	names := []string{"3, a new process", "5, a new process", "3, a new quorum", "5, a new quorum"}
	inParallel(t, names, func(t *testing.T, name string) {
		testWipedNode(t, redistest.StartN(t, int(name[0]-'0')), strings.HasSuffix(name, "quorum"))
	})
}

// testWipedNode wipes the only node that both the holder and its rival can reach.
func testWipedNode(t *testing.T, servers []*redistest.Server, isNewQuorum bool) {
	shared, others := len(servers)/2, redistest.Clients(servers)
	var clients []redis.UniversalClient
	var links []*redistest.Proxy
	for i, s := range servers {
		links = append(links, redistest.NewProxy(t, s.Addr()))
		if clients = append(clients, links[i].Client()); i > shared {
			clients[i] = redistest.NewClient(t, redistest.ClosedAddr(t))
		} else if i < shared {
			others[i] = redistest.NewClient(t, redistest.ClosedAddr(t))
		}
	}
	rival := newLocker(t, distlock.Config{}, others...)
	if isNewQuorum {
		require.NoError(t, lockOnce(rival, "warm-up"))
	} else {
		time.Sleep(30 * time.Second)
	}
	h, err := newLocker(t, distlock.Config{}, clients...).Acquire(background, "k", distlock.WithTTL(time.Hour))
	require.NoError(t, err)
	for _, link := range links {
		link.HoldAll()
	}
	time.Sleep(time.Second) // The starts differ by more than the error of an uptime.
	restartAll(0, servers[shared])

	_, err = rival.TryAcquire(background, "k")
	require.ErrorIs(t, err, distlock.ErrUnavailable)
	require.ErrorContains(t, err, "its grant counts only if all nodes grant")
	require.True(t, h.IsHeld())
	require.NoError(t, lockOnce(newLocker(t, distlock.Config{}, redistest.Clients(servers)...), "another"))
}

func TestAKeyThatWasDeletedDoesNotComeBackWithTheServersData(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		args      []string
		firstTerm time.Duration
	}{
		"a snapshot from the first term": {nil, time.Hour},
		"an append-only file":            {[]string{"--appendonly", "yes", "--appendfsync", "always"}, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := redistest.Start(t, c.args...)
			h, err := newLocker(t, distlock.Config{}, s.Client()).Acquire(background, "k", distlock.WithTTL(c.firstTerm))
			require.NoError(t, err)
			require.NoError(t, h.Extend(background, time.Hour))
			s.Do("DEL", "k")
			s.Do("SAVE")
			restartAll(time.Second, s)
			s.Await(func() bool { return !h.IsHeld() })
			require.ErrorContains(t, h.Err(), "Redis has restarted or failed over, and the key could not be re-created")
			require.Nil(t, s.Do("GET", "k"))
		})
	}
}

func TestALaterOwnerThatRaisesNoCounterIsNotReplacedAfterARestart(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	link := redistest.NewProxy(t, s.Addr())
	l := newLocker(t, distlock.Config{}, link.Client())
	require.NoError(t, lockOnce(l, "k"))
	s.Do("SAVE") // with the counter of an earlier owner
	h, err := l.Acquire(background, "k")
	require.NoError(t, err)
	link.HoldAll()
	restartAll(0, s)
	later, err := newLocker(t, distlock.Config{NoFencing: true}, s.Client()).Acquire(background, "k")
	require.NoError(t, err)
	link.Heal()
	s.Await(func() bool { return !h.IsHeld() })
	require.Equal(t, later.Token(), s.Do("GET", "k"))
}

func TestAHealthyLockReadsNoInfo(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	l := newLocker(t, distlock.Config{}, s.Client())
	for range 2 { // A snapshot changes LASTSAVE for a moment.
		s.Await(func() bool {
			s.ForgetRequests()
			require.NoError(t, lockOnce(l, "k"))
			requests := s.Requests()
			return requests["info"] == 0 && requests["evalsha"] == 2
		})
		s.Do("SAVE")
	}
}

func TestAUserWhoMayNotCallLastSaveHasTheRecovery(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t, "--user", "app", "on", ">secret", "~*", "&*", "+@all", "-lastsave")
	connect := func() *distlock.Locker {
		return newLocker(t, distlock.Config{}, redistest.Connect(t, &redis.Options{Addr: s.Addr(), Username: "app", Password: "secret"}))
	}
	l := connect()
	h, err := l.Acquire(background, "k")
	require.NoError(t, err)
	s.ForgetRequests()
	for range 50 {
		require.NoError(t, lockOnce(l, "other"))
	}
	require.Less(t, s.Requests()["info"], 75, "each grant reads one short section")
	refusals, err := s.Client().ACLLog(background, 10).Result()
	require.NoError(t, err)
	require.EqualValues(t, 1, refusals[0].Count)

	restartAll(0, s)
	requireKept(t, h, connect())
}

func TestAServerThatHidesInfoWorksWithoutTheRecoveryAndWarnsOnce(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t, "--user", "app", "on", ">secret", "~*", "&*", "+@all", "-@dangerous")
	var warnings []error
	cfg := distlock.Config{Trace: &distlock.Trace{Warning: func(e distlock.Event) { warnings = append(warnings, e.Err) }}}
	l := newLocker(t, cfg, redistest.Connect(t, &redis.Options{Addr: s.Addr(), Username: "app", Password: "secret"}))
	h, err := l.TryAcquire(background, "k")
	require.NoError(t, err)
	require.NoError(t, tryOnce(l, "other"))
	require.Len(t, warnings, 1)
	require.ErrorIs(t, warnings[0], errors.ErrUnsupported)
	require.ErrorContains(t, warnings[0], "let scripts call INFO and LASTSAVE, or accept that with Config.NoRecovery")

	s.Do("DEL", "k")
	s.ForgetRequests()
	time.Sleep(1200 * time.Millisecond) // for questions of the watch
	require.ErrorIs(t, h.Extend(background, 0), distlock.ErrLost)
	require.Equal(t, 1, s.Requests()["evalsha"])
	refusals, err := s.Client().ACLLog(background, 10).Result()
	require.NoError(t, err)
	for _, r := range refusals {
		require.EqualValues(t, 1, r.Count, r.Object)
	}
}

func TestTheWatchLeavesAMasterThatHasBecomeAReplica(t *testing.T) {
	t.Parallel()
	servers := redistest.StartN(t, 2)
	var current atomic.Int64
	client := redistest.Connect(t, &redis.Options{
		Addr: servers[0].Addr(),
		Dialer: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return redistest.Dial(ctx, network, servers[current.Load()].Addr())
		},
	})
	h, err := newLocker(t, distlock.Config{}, client).Acquire(background, "k", distlock.WithTTL(time.Hour))
	require.NoError(t, err)
	time.Sleep(time.Second) // The watch connects.
	current.Store(1)        // The address moves, and the connections stay.
	servers[0].Demote()
	restartAll(0, servers[1])
	servers[1].Await(func() bool { return servers[1].Do("GET", "k") == h.Token() })
}

func TestAReplicaThatGrantsLocksHasTheRecovery(t *testing.T) {
	t.Parallel()
	host, port, _ := net.SplitHostPort(redistest.ClosedAddr(t))
	s := redistest.Start(t, "--replicaof", host, port, "--replica-read-only", "no")
	h, err := newLocker(t, distlock.Config{}, s.Client()).Acquire(background, "k", distlock.WithTTL(time.Hour))
	require.NoError(t, err)
	restartAll(0, s)
	s.Await(func() bool { return s.Do("GET", "k") == h.Token() })
}

func TestOnlyTheFirstProcessPausesAfterARestartWithData(t *testing.T) {
	t.Parallel()
	for name, args := range map[string][]string{"a snapshot": {"--save", "3600 1"}, "an append-only file": {"--appendonly", "yes"}} {
		for _, firstTTL := range []time.Duration{time.Second, time.Hour} {
			t.Run(fmt.Sprint(name, ", first TTL ", firstTTL), func(t *testing.T) {
				t.Parallel()
				s := redistest.Start(t, args...)
				s.Do("SET", "data", "of the program")
				s.Do("BGREWRITEAOF") // Only then does Redis report the keys that it has loaded from that file.
				s.Await(func() bool { return s.Reports("persistence", "aof_rewrite_in_progress:0") })
				for range 2 { // The second start finds the marker of the first.
					s.RestartCleanly(func() {})
					s.OutlastPause() // which an empty server would have had
					require.Equal(t, firstTTL == time.Hour, pauses(t, s.Client(), distlock.Config{TTL: firstTTL}, "first"))
					time.Sleep(recovery.Pause)
					later := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestProcessThatMustNotPause$")
					later.Env = append(os.Environ(), laterProcessVariable+"="+s.Addr())
					output, err := later.CombinedOutput()
					require.NoError(t, err, "%s", output)
				}
				markers := promotionMarkers(s)
				require.Len(t, markers, 1)
				require.LessOrEqual(t, s.Do("PTTL", markers[0]), (10 * time.Minute).Milliseconds())
			})
		}
	}
}

const laterProcessVariable = "DISTLOCK_LATER_PROCESS"

// A new client does not stand for a new process, which is younger than the marker that it reads.
func TestProcessThatMustNotPause(t *testing.T) {
	addr := os.Getenv(laterProcessVariable)
	if addr == "" {
		t.Skip("only for TestOnlyTheFirstProcessPausesAfterARestartWithData")
	}
	require.False(t, pauses(t, redistest.NewClient(t, addr), distlock.Config{TTL: 24 * time.Hour}, "later"))
}

func TestAKeyThatWasFlushedLongBeforeARestartDoesNotComeBack(t *testing.T) {
	inParallel(t, []string{"a lock", "a reader", "no fencing"}, func(t *testing.T, kind string) {
		s := redistest.Start(t, "--appendonly", "yes")
		var opts []distlock.Option
		if kind == "a reader" {
			opts = append(opts, distlock.WithShared())
		}
		l := newLocker(t, distlock.Config{TTL: time.Hour, NoFencing: kind == "no fencing"}, s.Client())
		flushed := mustLock(t, l, "flushed", opts...)
		s.Do("FLUSHALL")
		time.Sleep(8 * time.Second)
		recent := mustLock(t, l, "recent", opts...)
		s.Do("FLUSHALL") // as if a power failure had cut the file short
		s.RestartCleanly(func() {})
		s.Await(func() bool { return !flushed.IsHeld() })
		require.Zero(t, s.Do("EXISTS", "flushed"))
		require.ErrorIs(t, flushed.Release(background), distlock.ErrLost)
		if kind != "no fencing" { // Without fencing, a busy machine may be too late for the restoration.
			s.Await(func() bool { return s.Do("EXISTS", "recent") == int64(1) })
			require.NoError(t, recent.Release(background))
		}
	})
}

// Redis 6 with lua-replicate-commands no rejects a script that writes after it has called LASTSAVE.
func TestAServerThatReplicatesWholeScriptsGrantsLocksWithoutTheRecovery(t *testing.T) {
	t.Parallel()
	const rejection = "-ERR Error running script (call to f_0): @user_script:9: @user_script: 9: Write commands not allowed after " +
		"non deterministic commands. Call redis.replicate_commands() at the start of your script\r\n"
	s := redistest.Start(t)
	addr := redistest.NewFilter(t, s.Addr(), func(request []string, forward func([]string) string) string {
		if redistest.IsScript(request) && strings.Contains(request[len(request)-1], " 31000 ") { // the conditions
			return rejection
		}
		return forward(request)
	})
	var warnings []error
	trace := &distlock.Trace{Warning: func(e distlock.Event) { warnings = append(warnings, e.Err) }}
	l := newLocker(t, distlock.Config{NoFencing: true, Trace: trace}, redistest.NewClient(t, addr))
	require.NoError(t, tryOnce(l, "k"))
	require.NoError(t, tryOnce(l, "k"))
	require.Len(t, warnings, 1)
	require.ErrorIs(t, warnings[0], errors.ErrUnsupported)
}

func TestAnExtensionRestoresItsKeyBeforeTheReplicaIsBack(t *testing.T) {
	t.Parallel()
	servers := redistest.StartN(t, 2)
	master, replica := servers[0], servers[1]
	replica.Follow(master)
	// After Close, the lease is not watched, so the extension meets the restart first.
	l := newLocker(t, distlock.Config{MinReplicas: 1, TTL: time.Hour}, master.Client())
	h := mustLock(t, l, "k")
	require.NoError(t, l.Close())
	replica.Kill()
	restartAll(0, master)
	master.Await(func() bool {
		require.ErrorIs(t, h.Extend(background, 0), distlock.ErrUnavailable)
		return master.Do("GET", "k") == h.Token()
	})
	require.NoError(t, h.Err())

	master.Do("FLUSHALL")
	require.ErrorIs(t, h.Extend(background, 0), distlock.ErrLost, "the key comes back only once")
}
