//go:build integration && long

package rolling_test

import (
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/released/worker"
)

const (
	// testTimeout bounds each wait. Only a failing test reaches it.
	testTimeout = time.Minute

	// often and never are polling intervals. never is longer than any test, so a waiter gets the lock only
	// if it is notified.
	often = 100 * time.Millisecond
	never = time.Hour
)

// servers are the Redis servers that the workers use.
type servers struct {
	nodes   []*redistest.Server
	cluster bool
}

func (s *servers) addrs() []string {
	var addrs []string
	for _, n := range s.nodes {
		addrs = append(addrs, n.Addr())
	}
	return addrs
}

// await waits until the condition holds on every node.
func (s *servers) await(condition func(*redistest.Server) bool) {
	for _, n := range s.nodes {
		n.Await(func() bool { return condition(n) })
	}
}

// awaitKey waits until key exists on every node. A call returns when a majority has answered, and
// a slower node could otherwise grant the key to the next caller.
func (s *servers) awaitKey(key string) {
	s.await(func(n *redistest.Server) bool { return n.Do("EXISTS", key) == int64(1) })
}

// awaitWaiter waits until a process is in the key's queue, a sorted set in all formats.
func (s *servers) awaitWaiter(key string) {
	s.await(func(n *redistest.Server) bool { return n.Do("ZCARD", "{"+key+"}:queue") == int64(1) })
}

// do sends a command to every node.
func (s *servers) do(command ...any) {
	for _, n := range s.nodes {
		n.Do(command...)
	}
}

// deployments has the functions that start each kind of deployment.
var deployments = map[string]func(*testing.T) *servers{
	"one node":    func(t *testing.T) *servers { return &servers{nodes: redistest.StartN(t, 1)} },
	"three nodes": func(t *testing.T) *servers { return &servers{nodes: redistest.StartN(t, 3)} },
	"a Cluster": func(t *testing.T) *servers {
		return &servers{nodes: redistest.StartCluster(t, 1, 0).Nodes, cluster: true}
	},
}

// onEach runs a test on each deployment, with the last release before and after the current one.
func onEach(t *testing.T, test func(t *testing.T, s *servers, first, second string)) {
	require.NoError(t, buildWorkers())
	for name, start := range deployments {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := start(t)
			for _, order := range [][2]string{{release, current}, {current, release}} {
				t.Run(order[0]+", then "+order[1], func(t *testing.T) {
					t.Parallel()
					test(t, s, order[0], order[1])
				})
			}
		})
	}
}

func TestOneVersionRespectsTheOthersLock(t *testing.T) {
	t.Parallel()
	onEach(t, func(t *testing.T, s *servers, first, second string) {
		holder, other := s.start(t, first, often), s.start(t, second, often)
		key := "lock:" + first + second
		held := holder.Acquire(key, 3*time.Second, 0)
		for end := time.Now().Add(4 * time.Second); time.Now().Before(end); { // longer than the TTL
			other.RequireAnswer("held", "acquire", key, time.Minute, 0)
			time.Sleep(10 * time.Millisecond)
		}
		require.Equal(t, held, other.RequireLease(other.Ask("inspect", key)))
		holder.RequireAnswer("ok", "extend", key)
		holder.RequireAnswer("ok", "release", key)
		other.RequireAnswer("ok free", "inspect", key)

		next := other.Acquire(key, time.Minute, 0)
		require.Greater(t, next.Fence, held.Fence)
		holder.RequireAnswer("held", "acquire", key, time.Minute, 0)
		other.RequireAnswer("ok", "release", key)
		require.Greater(t, holder.Acquire(key, time.Minute, 0).Fence, next.Fence)
	})
}

func TestTokensRiseAfterTheOtherVersionsCounterHasExpired(t *testing.T) {
	t.Parallel()
	onEach(t, func(t *testing.T, s *servers, first, second string) {
		key, last := "expired:"+first+second, int64(0)
		for _, version := range []string{first, second, first} {
			w := s.start(t, version, often) // a new process has seen no token
			next := w.Acquire(key, time.Minute, testTimeout)
			require.Greater(t, next.Fence, last)
			last = next.Fence
			w.RequireAnswer("ok", "release", key)
			s.do("PEXPIRE", "{"+key+"}:fence", 0)
		}
	})
}

func TestOneVersionReplacesACrashedProcessOfTheOther(t *testing.T) {
	t.Parallel()
	onEach(t, func(t *testing.T, s *servers, first, second string) {
		crashed, other := s.start(t, first, often), s.start(t, second, often)
		key := "crashed:" + first + second
		held := crashed.Acquire(key, 2*time.Second, 0)
		crashed.Kill()
		require.Greater(t, other.Acquire(key, time.Minute, testTimeout).Fence, held.Fence)
	})
}

func TestOneVersionWakesTheOthersWaiter(t *testing.T) {
	t.Parallel()
	onEach(t, func(t *testing.T, s *servers, first, second string) {
		holder, waiter := s.start(t, first, often), s.start(t, second, never)
		key := "waited:" + first + second
		held := holder.Acquire(key, 2*never, 0)
		s.await(func(n *redistest.Server) bool { return n.Do("GET", key) == held.Token })
		waiter.Send("acquire", key, time.Minute, testTimeout)
		s.awaitWaiter(key)
		holder.RequireAnswer("ok", "release", key)
		require.Greater(t, waiter.RequireLease(waiter.Receive()).Fence, held.Fence)
	})
}

func TestBothVersionsTakeTurns(t *testing.T) {
	t.Parallel()
	onEach(t, func(t *testing.T, s *servers, first, second string) {
		key := "turns:" + first + second
		var (
			mu   sync.Mutex
			held bool
			last int64
			all  sync.WaitGroup
		)
		take := func(t *testing.T, w *worker.Process) {
			next := w.Acquire(key, time.Minute, testTimeout)
			mu.Lock()
			require.False(t, held, "another process holds the lock")
			require.Greater(t, next.Fence, last)
			held, last = true, next.Fence
			mu.Unlock()
			time.Sleep(time.Millisecond) // the work
			mu.Lock()
			held = false
			mu.Unlock()
			w.RequireAnswer("ok", "release", key)
		}
		for _, version := range []string{first, second, first, second} {
			all.Go(func() {
				t.Run(version, func(t *testing.T) {
					w := s.start(t, version, 20*time.Millisecond)
					for range 5 {
						take(t, w)
					}
				})
			})
		}
		all.Wait()
	})
}

func TestOneVersionLearnsTheResultOfTheOthersRun(t *testing.T) {
	t.Parallel()
	onEach(t, func(t *testing.T, s *servers, first, second string) {
		runner, waiter := s.start(t, first, often), s.start(t, second, often)
		begin := func(key string, period time.Duration) {
			runner.RequireAnswer("running", "once", key, period)
			s.awaitKey(key)
			waiter.Send("once", key, period)
			s.awaitWaiter(key)
			time.Sleep(5 * time.Millisecond) // the work
		}
		begin("within"+first+second, time.Hour)
		runner.RequireAnswer("ok", "succeed")
		require.Equal(t, "ok skipped", waiter.Receive())
		waiter.RequireAnswer("ok skipped", "once", "within"+first+second, time.Hour)

		begin("beyond"+first+second, time.Millisecond) // only the record tells of this success
		runner.RequireAnswer("ok", "succeed")
		require.Equal(t, "ok skipped", waiter.Receive())

		begin("failed"+first+second, time.Hour)
		runner.RequireAnswer("fail", "fail")
		require.Equal(t, "running", waiter.Receive())
		waiter.RequireAnswer("ok", "succeed")
		runner.RequireAnswer("ok skipped", "once", "failed"+first+second, time.Hour)
	})
}

func TestASuccessHoldsTheLockForTheOtherVersion(t *testing.T) {
	t.Parallel()
	onEach(t, func(t *testing.T, s *servers, first, second string) {
		holder, other := s.start(t, first, often), s.start(t, second, often)
		key := "job:" + first + second
		holder.Send("once", key, time.Hour)
		require.Equal(t, "running", holder.Receive())
		holder.RequireAnswer("ok", "succeed")
		other.RequireAnswer("held", "acquire", key, time.Minute, 0)
	})
}
