//go:build integration

package scenario_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/server"
)

// A fixture has the nodes of a scenario. Its clients share nothing but the nodes, and all use the
// lock "k".
//
// A scenario runs on one goroutine. While one client acts, the others do nothing, as if they were
// paused. So the order of events is always the same.
type fixture struct {
	*chaos.Cluster
	t *testing.T

	// jump sets a node's clock forward: the TTLs of its keys, TIME and its uptime.
	jump func(node int, by time.Duration)
}

// onEachCluster calls run on embedded nodes and on redis-server processes, with each of the given numbers
// of nodes.
func onEachCluster(t *testing.T, run func(t *testing.T, s *fixture), sizes ...int) {
	t.Parallel()
	for name, start := range map[string]func(testing.TB, int) *chaos.Cluster{
		"embedded":  chaos.Embedded,
		"processes": chaos.Processes,
	} {
		t.Run(name, func(t *testing.T) {
			for _, n := range sizes {
				t.Run(fmt.Sprintf("nodes=%d", n), func(t *testing.T) {
					t.Parallel()
					run(t, newFixture(t, start(t, n)))
				})
			}
		})
	}
}

func newFixture(t *testing.T, c *chaos.Cluster) *fixture {
	s := &fixture{Cluster: c, t: t}
	s.jump = func(node int, by time.Duration) {
		require.NoError(t, s.Nodes()[node].JumpClock(t.Context(), by))
	}
	return s
}

// These Configs have no recovery from a restart, so that no test sits out the pause of its new servers.
var (
	// shortLease is for leases that expire during a scenario.
	shortLease = distlock.Config{
		TTL: 500 * time.Millisecond, NodeTimeout: 400 * time.Millisecond,
		RetryDelay: 10 * time.Millisecond, MaxRetryDelay: 50 * time.Millisecond, NoRecovery: true,
	}

	// longLease is for leases that do not expire, even on a slow machine. If two handles are both
	// held, there are two holders.
	longLease = distlock.Config{
		TTL: 2 * time.Minute, NodeTimeout: 20 * time.Second,
		RetryDelay: 10 * time.Millisecond, MaxRetryDelay: 50 * time.Millisecond, NoRecovery: true,
	}
)

// locker returns a new Locker with clients of its own, as in another process.
func (s *fixture) locker(cfg distlock.Config) *distlock.Locker {
	s.t.Helper()
	return lockerOver(s.t, s.Dial(), cfg)
}

func lockerOver(t *testing.T, clients []redis.UniversalClient, cfg distlock.Config) *distlock.Locker {
	t.Helper()
	l, err := server.NewLocker(clients, cfg)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, l.Close()) })
	return l
}

// obtain waits for the lock.
func obtain(t *testing.T, l *distlock.Locker) *distlock.Handle {
	t.Helper()
	h, err := l.WaitForLock(t.Context(), "k", time.Minute)
	require.NoError(t, err)
	return h
}

// obtainAndCheck acquires the lock and checks that it is held, as a careful program does before
// each write. The result may be outdated a moment later.
func obtainAndCheck(t *testing.T, l *distlock.Locker) *distlock.Handle {
	t.Helper()
	for range 100 { // on a busy machine a short lease may expire before the check
		h := obtain(t, l)
		if h.IsHeld() {
			return h
		}
		_ = h.Release(context.Background())
	}
	t.Fatal("each lease expired before the check")
	return nil
}

// first acquires a free lock with a new Locker. It waits until each node has voted or failed. A
// request that is still being retried could be granted later, when the node is reachable again.
func (s *fixture) first(cfg distlock.Config) (*distlock.Locker, *distlock.Handle) {
	s.t.Helper()
	voted := make(chan struct{}, 100)
	cfg.Trace = &distlock.Trace{Vote: func(e distlock.Event) {
		if e.Op == "acquire" {
			voted <- struct{}{}
		}
	}}
	l := s.locker(cfg)
	h, err := l.TryAcquire(s.t.Context(), "k")
	require.NoError(s.t, err)
	for range s.Nodes() {
		<-voted
	}
	return l, h
}

// owner returns the token of the lock on the node, or "".
func (s *fixture) owner(node int) string {
	v, err := s.Nodes()[node].Do(s.t.Context(), "get", "k")
	require.NoError(s.t, err)
	token, _ := v.(string)
	return token
}

// requireOwned waits until the nodes have granted the lock to h, including those whose votes were
// not needed.
func (s *fixture) requireOwned(h *distlock.Handle, nodes ...int) {
	s.t.Helper()
	s.requireOwner(h.Token(), nodes...)
}

func (s *fixture) requireOwner(token string, nodes ...int) {
	s.t.Helper()
	for _, i := range nodes {
		require.Eventually(s.t, func() bool { return s.owner(i) == token },
			20*time.Second, 5*time.Millisecond, "node %d", i)
	}
}

// requireTwoHolders checks that both leases are held at once, and that their fencing tokens differ.
func requireTwoHolders(t *testing.T, first, second *distlock.Handle) {
	t.Helper()
	require.True(t, first.IsHeld(), "the first handle is held")
	require.True(t, second.IsHeld(), "the second handle is held")
	requireOrdered(t, first, second)
}

func requireOrdered(t *testing.T, first, second *distlock.Handle) {
	t.Helper()
	require.NotEqual(t, first.Token(), second.Token())
	require.Positive(t, first.FencingToken())
	require.Greater(t, second.FencingToken(), first.FencingToken())
}

// requireFenced checks that a resource refuses the write of the first holder and accepts that of
// the second.
func requireFenced(t *testing.T, first, second *distlock.Handle) {
	t.Helper()
	var resource history.Register
	openFor(t, &resource, first)
	openFor(t, &resource, second)
	require.False(t, writeFor(&resource, first, 1), "the resource refuses the stale write")
	require.True(t, writeFor(&resource, second, 2), "the resource accepts the write of the second holder")
	require.Equal(t, int64(2), openFor(t, &resource, second))
}

// openFor opens the resource for h and returns its value.
func openFor(t *testing.T, r *history.Register, h *distlock.Handle) int64 {
	t.Helper()
	value, ok := r.Open("k", h.Token(), h.FencingToken())
	require.True(t, ok)
	return value
}

func writeFor(r *history.Register, h *distlock.Handle, value int64) bool {
	return r.Write("k", h.Token(), h.FencingToken(), value)
}

// requireAbstained checks that want nodes abstained in the attempt that returned err.
func requireAbstained(t *testing.T, want int, err error) {
	t.Helper()
	require.ErrorIs(t, err, distlock.ErrUnavailable)
	var failed *distlock.AcquisitionError
	require.ErrorAs(t, err, &failed)
	got := 0
	for _, v := range failed.Votes {
		if v.Outcome == distlock.Abstained {
			got++
		}
	}
	require.Equal(t, want, got, "%v", err)
}
