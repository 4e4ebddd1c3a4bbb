package timeouts_test

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"runtime"
	"runtime/pprof"
	"strings"
	"sync/atomic"
	"testing"
	"time"
	"weak"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/single"
)

// This file has what the watch for restarts costs, and how soon it notices one.

func TestTheWatchAsksTwiceASecondWhileThereAreLeases(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		s := redistest.Start(t)
		l := newLocker(t, distlock.Config{}, s.Client())
		redistest.Pair(t, l) // loads the scripts
		requests := func(f func()) int {
			s.ForgetRequests()
			f()
			return s.Requests()["evalsha"] + s.Requests()["eval"]
		}
		wait := func() { time.Sleep(5*time.Second + 100*time.Millisecond) }
		require.Equal(t, 2*20, requests(func() {
			for range 20 {
				require.NoError(t, l.Do(background, "short", func(context.Context) error {
					time.Sleep(400 * time.Millisecond)
					return nil
				}))
			}
			wait()
		}), "short leases cost no further request")

		for i := range 100 {
			require.NoError(t, second(l.Acquire(background, fmt.Sprint("long:", i), distlock.WithTTL(8*time.Second))))
		}
		require.Equal(t, 10, requests(wait))
		wait()
		require.Zero(t, requests(wait), "the leases have expired")

		require.NoError(t, second(l.Acquire(background, "left")))
		require.NoError(t, l.Close())
		require.Zero(t, requests(wait), "after Close")
	})
}

// failures is a Limiter that counts what would open a circuit breaker.
type failures struct{ atomic.Int64 }

func (*failures) Allow() error { return nil }

func (f *failures) ReportResult(err error) {
	if _, isReply := errors.AsType[redis.Error](err); err != nil && !isReply {
		f.Add(1)
	}
}

// A breakerHook reports each command to failures.
type breakerHook struct {
	redistest.IdleHook
	*failures
	empty *atomic.Int64 // counts the muffled commands
}

func (h breakerHook) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		err := next(ctx, cmd)
		h.ReportResult(err)
		if hello, is := cmd.(*redis.MapStringInterfaceCmd); errors.Is(err, redis.Nil) || is && len(hello.Val()) == 0 {
			h.empty.Add(1)
		}
		return err
	}
}

func TestTheWatchLeavesTheIdleConnectionToAReleaseInAStall(t *testing.T) {
	for _, stallsAfter := range []time.Duration{100 * time.Millisecond, 2 * time.Second} {
		redistest.RunVirtual(t, stallsAfter.String(), func(t *testing.T) {
			s := redistest.Start(t)
			client := s.Client()
			l := newLocker(t, distlock.Config{NoPipelining: true}, client)
			redistest.Pair(t, l)
			h, err := l.Acquire(background, "k", distlock.WithTTL(time.Hour))
			require.NoError(t, err)
			time.Sleep(stallsAfter)
			s.Freeze()
			time.Sleep(8 * time.Second)
			require.Error(t, h.Release(background))
			_, _ = l.Close(), client.Close()
			s.Thaw()
			time.Sleep(time.Second)
			require.Nil(t, s.Do("GET", "k"))
		})
	}
}

func TestTheWatchCountsForNoCircuitBreaker(t *testing.T) {
	outages := map[string]struct {
		begin    func(*redistest.Server, *redistest.Proxy) (end func())
		hasProxy bool
	}{
		"dead":                {begin: killServer},
		"dead behind a proxy": {begin: killServer, hasProxy: true},
		"hung":                {begin: func(s *redistest.Server, _ *redistest.Proxy) func() { s.Freeze(); return s.Thaw }},
		"cut":                 {begin: func(_ *redistest.Server, p *redistest.Proxy) func() { p.HoldAll(); return p.Heal }, hasProxy: true},
	}
	for name, outage := range outages {
		for _, noPipelining := range []bool{false, true} {
			redistest.RunVirtual(t, fmt.Sprint(name, ", NoPipelining ", noPipelining), func(t *testing.T) {
				s, breaker, hook := redistest.Start(t), new(failures), breakerHook{failures: new(failures), empty: new(atomic.Int64)}
				link, addr := redistest.NewProxy(t, s.Addr()), s.Addr()
				if outage.hasProxy {
					addr = link.Addr()
				}
				client := redistest.Connect(t, &redis.Options{Addr: addr, Limiter: breaker})
				client.AddHook(hook)
				handles := make([]*distlock.Handle, 10)
				for i := range handles {
					var err error
					l := newLocker(t, distlock.Config{NoPipelining: noPipelining}, client)
					handles[i], err = l.Acquire(background, fmt.Sprint(i), distlock.WithTTL(time.Hour))
					require.NoError(t, err)
					time.Sleep(100 * time.Millisecond)
				}
				end := outage.begin(s, link) // Some watches have connected by now, and some have not.
				time.Sleep(time.Minute)
				end()
				time.Sleep(1500 * time.Millisecond)
				require.Zero(t, breaker.Load())
				require.Zero(t, hook.Load())
				require.LessOrEqual(t, hook.empty.Load(), int64(3*len(handles)), "each of them may keep a breaker from opening")
				for _, h := range handles {
					require.Equal(t, h.Token(), s.Do("GET", h.Key()))
					require.NoError(t, h.Release(background))
				}
			})
		}
	}
}

func killServer(s *redistest.Server, _ *redistest.Proxy) (end func()) {
	s.Kill()
	return s.Restart
}

func TestAHolderFindsANewServerBehindDeadConnections(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		servers := redistest.StartN(t, 2)
		var current atomic.Int64
		client := redistest.Connect(t, &redis.Options{
			Addr: servers[0].Addr(),
			Dialer: func(ctx context.Context, network, _ string) (net.Conn, error) {
				return redistest.Dial(ctx, network, servers[current.Load()].Addr())
			},
		})
		redistest.FillPools(t, client, 10)
		h, err := newLocker(t, distlock.Config{}, client).Acquire(background, "k")
		require.NoError(t, err)
		time.Sleep(1010 * time.Millisecond)
		servers[0].Freeze() // Its machine vanishes, and another one takes over the address.
		restartAll(servers[1])
		current.Store(1)
		time.Sleep(1900 * time.Millisecond)
		require.Equal(t, h.Token(), servers[1].Do("GET", "k"))
		require.NoError(t, h.Release(background))
	})
}

func TestTheWatchKeepsOnlySoManyDroppedHandles(t *testing.T) {
	const pinned, more = 10_000, 100
	l, err := single.New(redistest.Instant(t), distlock.Config{TTL: time.Hour})
	require.NoError(t, err)
	defer l.Close()
	var handles []weak.Pointer[distlock.Handle]
	for range pinned + more {
		h, err := l.TryAcquire(background, "k")
		require.NoError(t, err)
		handles = append(handles, weak.Make(h))
	}
	require.Eventually(t, func() bool {
		runtime.GC()
		return handles[pinned+more/2].Value() == nil
	}, testTimeout, 10*time.Millisecond)
	require.NotNil(t, handles[0].Value(), "work may still rely on a lease whose handle is dropped")
}

func TestADistantHolderPutsItsKeyBackWithinThePause(t *testing.T) {
	for phase := range 10 {
		redistest.RunVirtual(t, fmt.Sprint(phase), func(t *testing.T) {
			s := redistest.Start(t)
			link := redistest.NewLink(t, s.Addr(), 120*time.Millisecond)
			h, err := newLocker(t, distlock.Config{}, link.Client()).Acquire(background, "k")
			require.NoError(t, err)
			time.Sleep(3*time.Second + time.Duration(phase)*50*time.Millisecond)
			restartAll(s)
			time.Sleep(1950 * time.Millisecond)
			require.Equal(t, h.Token(), s.Do("GET", "k"))
			require.NoError(t, h.Release(background))
		})
	}
}

// A tlsHook adds TLS to the connections of a client whose Dialer knows nothing of it.
type tlsHook struct {
	redistest.IdleHook
	config *tls.Config
}

func (h tlsHook) DialHook(next redis.DialHook) redis.DialHook {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := next(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return tls.Client(conn, h.config), nil
	}
}

func TestTheWatchConnectsAgainThroughTheDialHooks(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		s := redistest.Start(t)
		addr, trusting := redistest.NewTLS(t, s.Addr())
		trusting.ServerName, _, _ = net.SplitHostPort(addr)
		client := redistest.Connect(t, &redis.Options{Addr: addr})
		client.AddHook(tlsHook{config: trusting})
		handles := make([]*distlock.Handle, 5)
		for i := range handles {
			var err error
			handles[i], err = newLocker(t, distlock.Config{}, client).Acquire(background, fmt.Sprint(i))
			require.NoError(t, err)
		}
		time.Sleep(1250 * time.Millisecond)
		restartAll(s)
		time.Sleep(time.Second)
		for _, h := range handles {
			require.Equal(t, h.Token(), s.Do("GET", h.Key()))
			require.NoError(t, h.Release(background))
		}
	})
}

func TestTheLockersOfAClientShareOneWatch(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		s := redistest.Start(t)
		client := s.Client()
		lockers, handles := make([]*distlock.Locker, 100), make([]*distlock.Handle, 100)
		for i := range lockers {
			lockers[i] = newLocker(t, distlock.Config{KeyPrefix: fmt.Sprint(i, ":"), TTL: time.Duration(i+1) * time.Hour}, client)
			var err error
			handles[i], err = lockers[i].Acquire(background, "k")
			require.NoError(t, err)
			time.Sleep(7 * time.Millisecond)
		}
		time.Sleep(time.Second)
		s.ForgetRequests()
		time.Sleep(5 * time.Second)
		require.InDelta(t, 10, s.Requests()["evalsha"], 1)
		require.EqualValues(t, 1, client.PoolStats().PubSubStats.Created, "connections of the watch")

		for _, closed := range []int{0, 50, 99} { // The last Locker needs none of the others.
			for _, l := range lockers[:closed] {
				require.NoError(t, l.Close())
			}
			time.Sleep(3*time.Second + time.Duration(closed)*time.Millisecond)
			restartAll(s)
			time.Sleep(550 * time.Millisecond)
			for i, h := range handles[closed:] {
				require.Equal(t, h.Token(), s.Do("GET", fmt.Sprint(closed+i, ":k")))
			}
		}

		require.NoError(t, lockers[99].Close())
		require.Zero(t, client.PoolStats().PubSubStats.Active)
		s.ForgetRequests()
		time.Sleep(5 * time.Second)
		require.Zero(t, s.Requests()["evalsha"])
	})
}

func TestAClientWhoseLockersAreDroppedCanBeCollected(t *testing.T) {
	t.Parallel()
	for _, closes := range []bool{false, true} {
		client := redis.NewClient(&redis.Options{Addr: redistest.ClosedAddr(t)})
		l, err := single.New(client, distlock.Config{})
		require.NoError(t, err)
		client.AddHook(&prefixHook{prefix: func(context.Context) string { return fmt.Sprint(l) }}) // The client leads to its Locker.
		if closes {
			require.NoError(t, l.Close())
		}
		require.NoError(t, client.Close())
		dropped := weak.Make(client)
		require.Eventually(t, func() bool {
			runtime.GC()
			return dropped.Value() == nil
		}, testTimeout, 10*time.Millisecond)
	}
}

func TestNoPollOutlivesCloseBesideAHungServer(t *testing.T) {
	for _, hangsAfter := range []time.Duration{100 * time.Millisecond, 1200 * time.Millisecond} { // before and after the first login
		for _, closesAfter := range []time.Duration{600 * time.Millisecond, 3 * time.Second} {
			redistest.RunVirtual(t, fmt.Sprint(hangsAfter, closesAfter), func(t *testing.T) {
				s := redistest.Start(t)
				l := newLocker(t, distlock.Config{}, s.Client())
				require.NoError(t, second(l.Acquire(background, "k")))
				time.Sleep(hangsAfter)
				s.Freeze()
				defer s.Thaw()
				time.Sleep(closesAfter)
				require.NoError(t, l.Close())
				time.Sleep(time.Second) // for a login, which nothing can interrupt
				var stacks strings.Builder
				require.NoError(t, pprof.Lookup("goroutine").WriteTo(&stacks, 1))
				require.NotContains(t, stacks.String(), "recovery/monitor")
			})
		}
	}
}

// A reusedContext is like that of a web framework, which gives it to the next request once the handler has returned.
type reusedContext struct {
	context.Context
	reads *atomic.Int64
}

func (c *reusedContext) Value(key any) any {
	c.reads.Add(1)
	return c.Context.Value(key)
}

func TestALeaseThatIsLeftAloneKeepsOnlyTheValuesThatHooksRead(t *testing.T) {
	onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
		clients, reads := redistest.Clients(servers), new(atomic.Int64)
		for _, client := range clients {
			client.AddHook(&prefixHook{prefix: tenantOf})
		}
		ctx := &reusedContext{of("acme:"), reads}
		h, err := newLocker(t, distlock.Config{}, clients...).Acquire(ctx, "k")
		require.NoError(t, err)
		time.Sleep(100 * time.Millisecond)
		dropped, before := weak.Make(ctx), reads.Load()
		restartAll(servers...)
		time.Sleep(3 * time.Second)
		require.Equal(t, h.Token(), servers[0].Do("GET", "acme:k"))
		require.Equal(t, before, reads.Load())
		runtime.GC()
		require.Nil(t, dropped.Value())
		require.NoError(t, h.Release(of("acme:")))
	})
}

func TestWithoutPipelinesALeaseIsRestoredForItsTenant(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		s := redistest.Start(t)
		client := s.Client()
		client.AddHook(&prefixHook{prefix: tenantOf})
		h, err := newLocker(t, distlock.Config{NoPipelining: true}, client).Acquire(of("acme:"), "k")
		require.NoError(t, err)
		restartAll(s)
		time.Sleep(time.Second)
		require.Equal(t, h.Token(), s.Do("GET", "acme:k"))
	})
}

func TestTheContextOfACallIsNotReadOnceItsLeaseHasEnded(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		client, reads := redistest.Start(t).Client(), new(atomic.Int64)
		client.AddHook(&prefixHook{prefix: tenantOf})
		h, err := newLocker(t, distlock.Config{}, client).Acquire(of("acme:"), "other")
		require.NoError(t, err)
		time.Sleep(200 * time.Millisecond)
		// The tick of this Locker comes at 700 ms, and waits for the poll at 1 s, when the first Locker has no lease.
		require.NoError(t, newLocker(t, distlock.Config{}, client).Do(&reusedContext{of("acme:"), reads}, "k", func(context.Context) error {
			time.Sleep(600 * time.Millisecond)
			return h.Release(of("acme:"))
		}))
		before := reads.Load()
		time.Sleep(time.Second)
		require.Equal(t, before, reads.Load())
	})
}

func TestTheWatchWritesTheMarkerAlthoughItsFirstTryHasFailed(t *testing.T) {
	for name, answer := range map[string]string{"an error": "-OOM command not allowed when used memory > 'maxmemory'.\r\n", "no answer": ""} {
		redistest.RunVirtual(t, name, func(t *testing.T) {
			s, date := redistest.Start(t), fmt.Sprint(scripts.Date.EvalOn("k").Command(nil, false)[1])
			failsUntil := time.Now().Add(3 * time.Second)
			addr := redistest.NewFilter(t, s.Addr(), func(request []string, forward func([]string) string) string {
				if len(request) > 1 && request[1] == date && time.Now().Before(failsUntil) {
					return answer
				}
				return cmp.Or(forward(request), redistest.Break)
			})
			l := newLocker(t, distlock.Config{TTL: time.Hour}, redistest.NewClient(t, addr))
			require.NoError(t, second(l.Acquire(background, "jobs:k")))
			restartAll(s)
			time.Sleep(15 * time.Second)
			require.Equal(t, []any{"{0}:distlock:promotion"}, s.Do("KEYS", "*:distlock:promotion"))
		})
	}
}

func TestATickWhoseLeasesHaveEndedDelaysNoPoll(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		s := redistest.Start(t)
		client := s.Client()
		for _, work := range []time.Duration{900 * time.Millisecond, 700 * time.Millisecond} { // The second tick waits for the poll at 1 s.
			l := newLocker(t, distlock.Config{}, client)
			go func() {
				_ = l.Do(background, fmt.Sprint(work), func(context.Context) error { time.Sleep(work); return nil })
			}()
			time.Sleep(260 * time.Millisecond)
		}
		h, err := newLocker(t, distlock.Config{}, client).Acquire(background, "k")
		require.NoError(t, err)
		time.Sleep(470 * time.Millisecond)
		restartAll(s)
		time.Sleep(100 * time.Millisecond)
		require.Equal(t, h.Token(), s.Do("GET", "k"))
	})
}
