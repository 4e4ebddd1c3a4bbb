package timeouts_test

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// A program has a Locker and a lease, which it has acquired while all servers were well.
type program struct {
	*distlock.Locker
	ctx  context.Context
	held *distlock.Handle
}

// hang returns a program on the servers, of which the first hung ones then stop answering.
func hang(t *testing.T, servers []*redistest.Server, hung int, cfg distlock.Config, readTimeout time.Duration) program {
	var clients []redis.UniversalClient
	for _, s := range servers {
		clients = append(clients, redistest.Connect(t, &redis.Options{Addr: s.Addr(), ReadTimeout: readTimeout}))
	}
	l := newLocker(t, cfg, clients...)
	held, err := l.Acquire(background, "held")
	require.NoError(t, err)
	time.Sleep(time.Millisecond) // for the nodes beyond the majority
	for _, s := range servers[:hung] {
		s.Freeze()
	}
	return program{l, t.Context(), held}
}

func noWork(context.Context) error { return nil }

// calls need the answers of a majority, and give up without them.
var calls = map[string]func(program) error{
	"Do":         func(p program) error { return p.Do(p.ctx, "job", noWork) },
	"TryAcquire": func(p program) error { return second(p.TryAcquire(p.ctx, "job")) },
	"a permit":   func(p program) error { return second(p.Acquire(p.ctx, "job", distlock.WithPermits(3))) },
	"a reader":   func(p program) error { return second(p.Acquire(p.ctx, "job", distlock.WithShared())) },
	"AcquireAll": func(p program) error { return second(p.AcquireAll(p.ctx, []string{"a", "b"})) },
	"Resume":     func(p program) error { return second(p.Resume(p.ctx, p.held.Info())) },
	"Inspect":    func(p program) error { return second(p.Inspect(p.ctx, "job")) },
	"IsLocked":   func(p program) error { return second(p.IsLocked(p.ctx, "job")) },
	"List":       func(p program) error { return second(p.List(p.ctx, "job")) },
	"Extend":     func(p program) error { return p.held.Extend(p.ctx, 0) },
	"Complete":   func(p program) error { return p.held.Complete(p.ctx, time.Hour) },
	"Release":    func(p program) error { return p.held.Release(p.ctx) },
}

// forEachCall runs a test for each call, on one node and on three.
func forEachCall(t *testing.T, test func(t *testing.T, servers []*redistest.Server, name string)) {
	for name := range calls {
		t.Run(name, func(t *testing.T) {
			onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) { test(t, servers, name) })
		})
	}
}

// requireUnavailable requires that a call fails with ErrUnavailable after a time from least to most.
func (p program) requireUnavailable(t *testing.T, call func(program) error, least, most time.Duration) {
	t.Helper()
	took := redistest.Took(t, func() { require.ErrorIs(t, call(p), distlock.ErrUnavailable) })
	require.GreaterOrEqual(t, took, least)
	require.LessOrEqual(t, took, most)
}

// lastTry returns the time that a call may add to its limit: one that retries makes a short last attempt.
func lastTry(name string) time.Duration {
	if slices.Contains([]string{"Do", "a permit", "a reader", "AcquireAll"}, name) {
		return time.Second
	}
	return 0
}

func TestACallWaitsForAHungServerAsLongAsItsClient(t *testing.T) {
	const readTimeout = 8 * time.Second
	forEachCall(t, func(t *testing.T, servers []*redistest.Server, name string) {
		p := hang(t, servers, len(servers), distlock.Config{}, readTimeout)
		p.requireUnavailable(t, calls[name], readTimeout, readTimeout+lastTry(name))
	})
}

func TestACallWaitsForAHungServerAtMostHalfOfTheTTL(t *testing.T) {
	const ttl = 20 * time.Second
	forEachCall(t, func(t *testing.T, servers []*redistest.Server, name string) {
		p := hang(t, servers, len(servers), distlock.Config{TTL: ttl, Grace: distlock.NoGrace}, time.Minute)
		p.requireUnavailable(t, calls[name], time.Until(p.held.ValidUntil())/2, ttl/2+lastTry(name))
	})
}

func TestARequestTakesFourNodeTimeoutsAtMostAndTheNextOneAndAHalf(t *testing.T) {
	const timeout = 300 * time.Millisecond
	forEachCall(t, func(t *testing.T, servers []*redistest.Server, name string) {
		cfg := distlock.Config{NodeTimeout: timeout, MaxRetries: distlock.NoRetries}
		p := hang(t, servers, len(servers), cfg, time.Minute)
		p.requireUnavailable(t, calls[name], timeout, 4*timeout)
		p.requireUnavailable(t, calls[name], timeout, timeout*3/2)
	})
}

func TestACallOnAHungServerEndsWithItsContext(t *testing.T) {
	const deadline = 2 * time.Second
	forEachCall(t, func(t *testing.T, servers []*redistest.Server, name string) {
		p := hang(t, servers, len(servers), distlock.Config{}, time.Minute)
		var cancel context.CancelFunc
		p.ctx, cancel = context.WithTimeout(p.ctx, deadline)
		defer cancel()
		most := deadline
		if name == "Release" || name == "Complete" { // they work also after their context has ended
			most += time.Second
		}
		p.requireUnavailable(t, calls[name], deadline, most)
	})
}

func TestAWaitOnAHungServerTakesAtMostOneReadTimeoutMore(t *testing.T) {
	const wait, readTimeout = 12 * time.Second, 5 * time.Second
	onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
		waitForLock := func(p program) error { return second(p.WaitForLock(p.ctx, "job", wait)) }
		hang(t, servers, len(servers), distlock.Config{}, readTimeout).requireUnavailable(t, waitForLock, wait, wait+readTimeout)
	})
}

func TestCloseEndsACallOnAHungServer(t *testing.T) {
	onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
		p := hang(t, servers, len(servers), distlock.Config{}, time.Minute)
		time.AfterFunc(time.Second, func() { _ = p.Close() })
		took := redistest.Took(t, func() { require.ErrorIs(t, calls["TryAcquire"](p), distlock.ErrClosed) })
		require.LessOrEqual(t, took, time.Second+withoutPatience)
	})
}

// withoutPatience bounds the wait for a node beyond the majority, or after Close: four times 200 ms.
const withoutPatience = 800 * time.Millisecond

func TestAHungMinorityDelaysOnlyACallThatReportsEachNode(t *testing.T) {
	all := maps.Clone(calls)
	all["Once"] = func(p program) error { return second(p.Once(p.ctx, "job", time.Hour, noWork)) }
	all["Lead"] = func(p program) error { return p.Lead(p.ctx, "job", noWork) }
	for name, call := range all {
		redistest.RunVirtual(t, name, func(t *testing.T) {
			p, most := hang(t, redistest.StartN(t, 3), 1, distlock.Config{}, time.Minute), 20*redistest.RoundTrip
			if name == "Inspect" {
				most = withoutPatience
			}
			require.LessOrEqual(t, redistest.Took(t, func() { require.NoError(t, call(p)) }), most)
		})
	}
}

func TestASplitVoteWaitsOnlyBrieflyForAHungNode(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		servers := redistest.StartN(t, 3)
		p := hang(t, servers, 1, distlock.Config{}, time.Minute)
		servers[1].Do("SET", "job", "another", "EX", 3600)
		took := redistest.Took(t, func() { require.ErrorIs(t, calls["TryAcquire"](p), distlock.ErrHeld) })
		require.LessOrEqual(t, took, withoutPatience)
	})
}

func TestALeaseOnABareMajorityOutlastsAPauseOfOneOfItsNodes(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		servers := redistest.StartN(t, 3)
		servers[2].Do("SET", "held", "another", "EX", 3600)
		p := hang(t, servers, 1, distlock.Config{}, time.Minute)
		time.AfterFunc(1500*time.Millisecond, servers[0].Thaw)
		var first errgroup.Group
		first.Go(func() error { return p.held.Extend(background, 0) })
		time.Sleep(500 * time.Millisecond) // the node counts as silent by now
		require.NoError(t, p.held.Extend(background, 0))
		require.NoError(t, first.Wait())
	})
}

func TestANodeThatNeverConnectsCostsFourNodeTimeoutsAtMost(t *testing.T) {
	const timeout = 500 * time.Millisecond
	for _, name := range []string{"the login hangs", "the dial hangs"} {
		redistest.RunVirtual(t, name, func(t *testing.T) {
			servers, cfg := redistest.StartN(t, 3), distlock.Config{NodeTimeout: timeout}
			servers[0].Freeze()
			dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
				if name == "the dial hangs" {
					<-ctx.Done()
					return nil, ctx.Err()
				}
				return redistest.Dial(ctx, network, addr)
			}
			hung := redistest.Connect(t, &redis.Options{Addr: servers[0].Addr(), Dialer: dial})
			p := program{Locker: newLocker(t, cfg, hung), ctx: background}
			p.requireUnavailable(t, calls["TryAcquire"], timeout, 4*timeout)

			p.Locker = newLocker(t, cfg, hung, servers[1].Client(), servers[2].Client())
			require.Less(t, redistest.Took(t, func() { require.NoError(t, calls["Do"](p)) }), 20*redistest.RoundTrip)
		})
	}
}

func TestWrappedClientsAndARingKeepTheNodeTimeout(t *testing.T) {
	const timeout = 300 * time.Millisecond
	redistest.Virtual(t, func(t *testing.T) {
		server := redistest.Start(t)
		pipeliner, err := server.Client().AsyncAutoPipeline()
		require.NoError(t, err)
		ring := redistest.NewRing(&redis.RingOptions{Addrs: map[string]string{"a": server.Addr()}})
		t.Cleanup(func() { _ = ring.Close() })
		for i, client := range []redis.UniversalClient{struct{ *redis.Client }{server.Client()}, pipeliner, ring} {
			p := program{Locker: newLocker(t, distlock.Config{KeyPrefix: fmt.Sprint(i), NodeTimeout: timeout}, client), ctx: background}
			require.NoError(t, calls["Do"](p))
			server.Freeze()
			p.requireUnavailable(t, calls["TryAcquire"], timeout, 4*timeout)
			p.requireUnavailable(t, calls["TryAcquire"], timeout, timeout*3/2)
			server.Thaw()
		}
	})
}
