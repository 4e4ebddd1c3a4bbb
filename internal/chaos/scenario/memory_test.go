//go:build integration

package scenario_test

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/internal/test/redistest"
)

// Scenarios with nodes that have lost a lease and vote. The restart guard prevents their votes, as
// far as a client can detect the restart.

// guardedLease has a guard as long as its leases.
var guardedLease = func() distlock.Config {
	cfg := longLease
	cfg.RestartGuard = longLease.TTL
	return cfg
}()

// A client holds a lock on all of three nodes. Two crash and restart without data, and their
// clocks jump, so that they seem older than the guard. A client that knew them before detects the
// restart. A new client cannot.
func TestFencingProtectsAfterAClockJumpDefeatsTheGuard(t *testing.T) {
	t.Run("embedded", func(t *testing.T) {
		t.Parallel()
		runS5(t, newFixture(t, chaos.Embedded(t, 3)))
	})
	t.Run("processes", func(t *testing.T) { // not parallel: it sets an environment variable
		runS5(t, ownClocks(t, 3))
	})
}

func runS5(t *testing.T, s *fixture) {
	const longAfter = 3 * time.Minute // longer than the guard
	restarted := []int{0, 1}
	for i := range s.Nodes() {
		s.jump(i, longAfter) // a node votes only once it is older than the guard
	}
	connected := s.connectedLocker(guardedLease)
	_, first := s.first(guardedLease)
	s.requireOwned(first, 0, 1, 2)
	for _, i := range restarted {
		require.NoError(t, s.Nodes()[i].Crash(t.Context()))
		require.NoError(t, s.Nodes()[i].Start(t.Context(), chaos.Empty))
	}
	_, err := s.locker(guardedLease).TryAcquire(t.Context(), "k")
	requireAbstained(t, len(restarted), err)

	for _, i := range restarted {
		s.jump(i, longAfter)
	}
	_, err = connected.TryAcquire(t.Context(), "k")
	requireAbstained(t, len(restarted), err)
	second := obtain(t, s.locker(guardedLease))
	requireTwoHolders(t, first, second)
	s.requireOwned(second, restarted...)
	s.requireOwned(first, 2)
	requireFenced(t, first, second)
}

// connectedLocker returns a Locker that has used all nodes.
func (s *fixture) connectedLocker(cfg distlock.Config) *distlock.Locker {
	s.t.Helper()
	l, h := s.first(cfg)
	s.requireOwned(h, 0, 1, 2)
	require.NoError(s.t, h.Release(context.Background()))
	s.requireOwner("", 0, 1, 2)
	return l
}

// A failover is an address that belongs to a master first, and to its former replica later.
type failover struct {
	client  func(t *testing.T) redis.UniversalClient // a new client for the address
	lag     func(t *testing.T)                       // stops the replication
	promote func(t *testing.T)                       // kills the master and promotes the replica
	age     func(by time.Duration)                   // embedded only: increases the uptime of the current server
}

func (f *failover) locker(t *testing.T, cfg distlock.Config) *distlock.Locker {
	return lockerOver(t, []redis.UniversalClient{f.client(t)}, cfg)
}

// onEachFailover calls run on redis-server processes with replication, and on an embedded node.
func onEachFailover(t *testing.T, run func(t *testing.T, f *failover)) {
	t.Parallel()
	for name, start := range map[string]func(*testing.T) *failover{
		"embedded": embeddedFailover, "processes": replicatedFailover,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run(t, start(t))
		})
	}
}

func embeddedFailover(t *testing.T) *failover {
	c := chaos.Embedded(t, 1)
	node := c.Nodes()[0]
	return &failover{
		client: func(*testing.T) redis.UniversalClient { return c.Dial()[0] },
		lag:    func(t *testing.T) { require.NoError(t, node.Remember(t.Context())) },
		promote: func(t *testing.T) {
			promote, err := chaos.Failover{}.Inject(t.Context(), c)
			require.NoError(t, err)
			require.NoError(t, promote(t.Context()))
		},
		age: func(by time.Duration) { require.NoError(t, node.JumpClock(t.Context(), by)) },
	}
}

// replicatedFailover puts a proxy between the servers that can hold back the replication, however
// fast the replica is.
func replicatedFailover(t *testing.T) *failover {
	master, replica := redistest.Start(t, "--repl-diskless-sync-delay", "0"), redistest.Start(t)
	between := redistest.NewProxy(t, master.Addr())
	host, port, err := net.SplitHostPort(between.Addr())
	require.NoError(t, err)
	replica.Do("replicaof", host, port)
	replica.Await(func() bool {
		return strings.Contains(replica.Do("info", "replication").(string), "master_link_status:up")
	})
	var behind atomic.Pointer[redistest.Server]
	behind.Store(master)
	return &failover{
		client: func(t *testing.T) redis.UniversalClient {
			c := redis.NewClient(&redis.Options{Dialer: func(ctx context.Context, _, _ string) (net.Conn, error) {
				var d net.Dialer
				return d.DialContext(ctx, "tcp", behind.Load().Addr())
			}})
			t.Cleanup(func() { _ = c.Close() })
			return c
		},
		lag: func(*testing.T) {
			master.Do("set", "marker", "replicated")
			replica.Await(func() bool { return replica.Do("get", "marker") == "replicated" })
			between.HoldAll()
		},
		promote: func(t *testing.T) {
			granted := master.Do("get", "{k}:fence") // outlives the lease
			require.NotNil(t, granted)
			master.Kill()
			replica.Do("replicaof", "no", "one")
			require.NotEqual(t, granted, replica.Do("get", "{k}:fence"), "the lease was not replicated")
			require.Nil(t, replica.Do("get", "k"))
			require.Equal(t, "replicated", replica.Do("get", "marker"))
			behind.Store(replica)
		},
		age: func(time.Duration) {},
	}
}

// A master dies before replicating; its replica is promoted.
func TestWithoutTheRecoveryAPromotedReplicaWithoutTheLeaseMakesTwoHolders(t *testing.T) {
	onEachFailover(t, func(t *testing.T, f *failover) {
		cfg := longLease
		cfg.NoRecovery = true
		second := f.locker(t, cfg)
		f.lag(t)
		a := obtain(t, f.locker(t, cfg))
		_, err := second.TryAcquire(t.Context(), "k")
		require.ErrorIs(t, err, distlock.ErrHeld)
		f.promote(t)
		b := obtain(t, second)
		requireTwoHolders(t, a, b)
		requireFenced(t, a, b)
	})
}

// With the guard, a client that knew the master sees another run_id. It waits until all leases of
// the master have ended.
func TestTheGuardOutlastsALeaseThatWasNotReplicated(t *testing.T) {
	onEachFailover(t, func(t *testing.T, f *failover) {
		cfg := shortLease
		cfg.TTL, cfg.NodeTimeout = time.Second, 900*time.Millisecond
		cfg.RestartGuard = cfg.TTL * 3 / 2
		// The embedded node ages by its clock. Tokens rise across a failover only if that clock is
		// less than a minute ahead of the clients'.
		const oldEnough = 10 * time.Second
		f.age(oldEnough)
		first := f.locker(t, cfg)
		var abstained atomic.Int64
		cfg.Trace = &distlock.Trace{Vote: func(e distlock.Event) {
			if e.Vote.Outcome == distlock.Abstained {
				abstained.Add(1)
			}
		}}
		second := f.locker(t, cfg)
		// Wait until the master is old enough to vote. The lease may expire before its release.
		_ = obtain(t, second).Release(context.Background())
		f.lag(t)
		a := obtain(t, first)
		f.promote(t)
		f.age(oldEnough) // a replica may be as old as its master
		abstained.Store(0)
		b := obtain(t, second)
		require.Positive(t, abstained.Load(), "the replica did not vote at first")
		require.False(t, a.IsHeld(), "the second lease began after the first had ended")
		requireOrdered(t, a, b)
	})
}

// A client that never talked to the master cannot detect that the replica is new. This runs on
// embedded nodes only, because a real replica would have to get older than the guard.
func TestTheGuardDoesNotProtectANewClient(t *testing.T) {
	t.Parallel()
	f := embeddedFailover(t)
	f.age(2 * longLease.TTL)
	f.lag(t)
	a := obtain(t, f.locker(t, guardedLease))
	f.promote(t)
	f.age(2 * longLease.TTL)
	b := obtain(t, f.locker(t, guardedLease))
	requireTwoHolders(t, a, b)
	requireFenced(t, a, b)
}
