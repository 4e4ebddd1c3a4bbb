package timeouts_test

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

type (
	tenantKey struct{}
	traceKey  struct{}
)

// of returns a context with a tenant, which is also the prefix of its keys. "" stands for a caller without one.
func of(tenant string) context.Context {
	if tenant == "" {
		return background
	}
	return context.WithValue(background, tenantKey{}, tenant)
}

func tenantOf(ctx context.Context) string {
	tenant, _ := ctx.Value(tenantKey{}).(string)
	return tenant
}

// A prefixHook puts a prefix before the keys of each script, and counts the scripts and the calls that carry them.
type prefixHook struct {
	redistest.IdleHook
	prefix         func(context.Context) string
	calls, scripts atomic.Int64
}

func (h *prefixHook) rename(ctx context.Context, cmds ...redis.Cmder) {
	// Callers that come a nanosecond after the first one must find a Locker that knows nothing yet. A login must not sleep:
	// go-redis may hold a mutex, and virtual time stands still while Close waits for that.
	if strings.HasPrefix(cmds[0].Name(), "eval") {
		time.Sleep(time.Microsecond)
	}
	h.calls.Add(1)
	for _, cmd := range cmds {
		if args := cmd.Args(); strings.HasPrefix(cmd.Name(), "eval") {
			h.scripts.Add(1)
			keys, _ := strconv.Atoi(fmt.Sprint(args[2]))
			for i := range keys {
				args[3+i] = fmt.Sprint(h.prefix(ctx), args[3+i])
			}
		}
	}
}

func (h *prefixHook) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		h.rename(ctx, cmd)
		return next(ctx, cmd)
	}
}

func (h *prefixHook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		h.rename(ctx, cmds...)
		return next(ctx, cmds)
	}
}

// lockerBehind returns a Locker with an empty Config, whose clients have the hook and are 2 ms away from their servers.
func lockerBehind(t *testing.T, hook *prefixHook, servers []*redistest.Server) *distlock.Locker {
	var clients []redis.UniversalClient
	for _, s := range servers {
		client := redistest.NewLink(t, s.Addr(), 2*time.Millisecond).Client()
		client.AddHook(hook)
		clients = append(clients, client)
	}
	return newLocker(t, distlock.Config{}, clients...)
}

// onTenants runs a test with each order of callers with and without a tenant.
func onTenants(t *testing.T, test func(t *testing.T, servers []*redistest.Server, open func() *distlock.Locker, a, b string)) {
	for _, pair := range [][2]string{{"a:", "b:"}, {"", "b:"}, {"a:", ""}} {
		t.Run(fmt.Sprintf("%q and %q", pair[0], pair[1]), func(t *testing.T) {
			onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
				open := func() *distlock.Locker { return lockerBehind(t, &prefixHook{prefix: tenantOf}, servers) }
				test(t, servers, open, pair[0], pair[1])
			})
		})
	}
}

// together runs n calls at once, and requires that they succeed.
func together(t *testing.T, n int, call func(i int) error) {
	t.Helper()
	var calls errgroup.Group
	for i := range n {
		calls.Go(func() error { return call(i) })
	}
	require.NoError(t, calls.Wait())
}

// requireLocks requires that the servers have exactly these keys, apart from their companions.
func requireLocks(t *testing.T, servers []*redistest.Server, want ...string) {
	t.Helper()
	time.Sleep(100 * time.Millisecond) // for the slowest node
	for _, s := range servers {
		var locks []string
		for _, key := range s.Client().Keys(background, "*").Val() {
			if !strings.Contains(key, "{") && !strings.Contains(key, "distlock") {
				locks = append(locks, key)
			}
		}
		require.ElementsMatch(t, want, locks)
	}
}

func TestEachRequestOfABurstReachesItsOwnTenant(t *testing.T) {
	onTenants(t, func(t *testing.T, servers []*redistest.Server, open func() *distlock.Locker, a, b string) {
		const n = 40
		l, handles, want := open(), make([]*distlock.Handle, n), make([]string, n)
		tenant := func(i int) string { return []string{a, b}[i%2] }
		together(t, n, func(i int) (err error) {
			want[i] = fmt.Sprint(tenant(i), "order:", i)
			handles[i], err = l.TryAcquire(of(tenant(i)), fmt.Sprint("order:", i), distlock.WithAutoExtend())
			return err
		})
		requireLocks(t, servers, want...)
		for _, s := range servers {
			for _, key := range s.Client().Keys(background, "*order:*").Val() { // the fencing counters too
				_, number, _ := strings.Cut(key, "order:")
				i, _ := strconv.Atoi(strings.Split(number, "}")[0])
				require.True(t, strings.HasPrefix(strings.Replace(key, "{", "", 1), want[i]), key)
			}
		}

		time.Sleep(time.Minute) // renewals
		servers[0].Kill()
		servers[0].Restart()
		time.Sleep(time.Minute) // restorations
		requireLocks(t, servers, want...)

		other := open()
		together(t, n, func(i int) error {
			if isLocked, err := other.IsLocked(of(tenant(i)), handles[i].Key()); !isLocked {
				return errors.Join(errors.New("not locked"), err)
			}
			return nil
		})
		together(t, n, func(i int) error { return handles[i].Release(of(tenant(i))) })
		requireLocks(t, servers)
	})
}

func TestATenantThatArrivesAfterManyOtherCallsGetsItsOwnLocks(t *testing.T) {
	onTenants(t, func(t *testing.T, servers []*redistest.Server, open func() *distlock.Locker, a, b string) {
		l := open()
		together(t, 100, func(i int) error { return l.Do(of(a), fmt.Sprint("earlier:", i), idle) })
		want := make([]string, 40)
		together(t, len(want), func(i int) error {
			tenant := a
			if i == len(want)/2 {
				tenant = b
			}
			want[i] = fmt.Sprint(tenant, "order:", i)
			return second(l.TryAcquire(of(tenant), fmt.Sprint("order:", i)))
		})
		requireLocks(t, servers, want...)
	})
}

func TestTenantsWithOneKeyDoNotWaitForEachOther(t *testing.T) {
	for name, isHeld := range map[string]bool{"the first is refused": true, "the first is granted": false} {
		t.Run(name, func(t *testing.T) {
			onTenants(t, func(t *testing.T, servers []*redistest.Server, open func() *distlock.Locker, a, b string) {
				if isHeld {
					require.NoError(t, second(open().Acquire(of(a), "k")))
				}
				l := open()
				together(t, 2, func(i int) error {
					if i == 0 {
						_, _ = l.WaitForLock(of(a), "k", time.Second)
						return nil
					}
					time.Sleep(time.Nanosecond) // The first caller has joined the queue, and has no answer yet.
					ctx, cancel := context.WithTimeout(of(b), 40*time.Millisecond)
					defer cancel()
					return second(l.Acquire(ctx, "k"))
				})
				requireLocks(t, servers, a+"k", b+"k")
			})
		})
	}
}

func TestOnceDoesNotSkipAJobThatAnotherTenantHasDone(t *testing.T) {
	onTenants(t, func(t *testing.T, _ []*redistest.Server, open func() *distlock.Locker, a, b string) {
		running, err := open().Acquire(of(a), "job")
		require.NoError(t, err)
		l, ran := open(), make([]bool, 2)
		together(t, 3, func(i int) (err error) {
			if i == 2 {
				time.Sleep(time.Second)
				return running.Complete(of(a), time.Hour)
			}
			time.Sleep(time.Duration(i)) // The second caller joins the queue before the first has its answer.
			ran[i], err = l.Once(of([]string{a, b}[i]), "job", time.Hour, idle)
			return err
		})
		require.Equal(t, []bool{false, true}, ran)
	})
}

func TestALockIsNotHandedOverToAnotherTenant(t *testing.T) {
	onTenants(t, func(t *testing.T, servers []*redistest.Server, open func() *distlock.Locker, a, b string) {
		require.NoError(t, second(open().Acquire(of(b), "k")))
		l := open()
		h, err := l.Acquire(of(a), "k")
		require.NoError(t, err)
		together(t, 2, func(i int) error {
			if i == 0 {
				time.Sleep(20 * time.Millisecond)
				return h.Release(of(a))
			}
			if _, err := l.WaitForLock(of(b), "k", time.Second); !errors.Is(err, distlock.ErrHeld) {
				return errors.Join(errors.New("the waiter was not refused"), err)
			}
			return nil
		})
		requireLocks(t, servers, b+"k")
	})
}

func TestACallDoesNotReenterTheLockOfAnotherTenant(t *testing.T) {
	onTenants(t, func(t *testing.T, _ []*redistest.Server, open func() *distlock.Locker, a, b string) {
		l := open()
		require.NoError(t, l.Do(of(a), "k", func(outer context.Context) error {
			for _, tenant := range []string{a, b, a} {
				require.NoError(t, l.Do(context.WithValue(outer, tenantKey{}, tenant), "k", func(inner context.Context) error {
					require.Equal(t, tenant == a, distlock.FromContext(inner) == distlock.FromContext(outer), tenant)
					return nil
				}, distlock.WithReentry()))
			}
			return nil
		}))
	})
}

func TestATenantDoesNotTakeTheResultOfAnotherTenantsRunoff(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		servers := redistest.StartN(t, 3)
		for i, s := range servers[:2] {
			for _, key := range []string{"a:k", "b:k"} {
				s.Do("SET", key, fmt.Sprint("rival ", i), "PX", map[string]int{"a:k": 60_000, "b:k": 30}[key])
			}
		}
		l := lockerBehind(t, &prefixHook{prefix: tenantOf}, servers)
		together(t, 2, func(i int) error {
			if i == 0 {
				_, _ = l.TryAcquire(of("a:"), "k")
				return nil
			}
			time.Sleep(10 * time.Millisecond)
			return second(l.TryAcquire(of("b:"), "k"))
		})
	})
}

func TestCallersOfOneTenantDoNotMakeTheirValueHarmless(t *testing.T) {
	onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
		ofSession := func(ctx context.Context) string { return *ctx.Value(tenantKey{}).(*string) }
		l := lockerBehind(t, &prefixHook{prefix: ofSession}, servers)
		session := func(tenant string) context.Context { return context.WithValue(background, tenantKey{}, &tenant) }
		together(t, 100, func(i int) error { return l.Do(session("a:"), fmt.Sprint("earlier:", i), idle) })
		want := make([]string, 40)
		together(t, len(want), func(i int) error {
			tenant := []string{"a:", "b:"}[i%2]
			want[i] = fmt.Sprint(tenant, "order:", i)
			return second(l.TryAcquire(session(tenant), fmt.Sprint("order:", i)))
		})
		requireLocks(t, servers, want...)
	})
}

func TestTenantsLeaveTheProgramAThirdOfThePoolInAStall(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		server := redistest.Start(t)
		client := redistest.Connect(t, &redis.Options{Addr: server.Addr(), PoolSize: 12})
		client.AddHook(&prefixHook{prefix: tenantOf})
		l := newLocker(t, distlock.Config{}, client)
		burst := func(i int) error { return l.Do(of(fmt.Sprint(i, ":")), "k", idle) }
		together(t, 50, burst)
		server.Freeze()
		var calls errgroup.Group
		for i := range 50 {
			calls.Go(func() error { return burst(i) })
		}
		time.Sleep(50 * time.Millisecond)
		stats := client.PoolStats()
		server.Thaw()
		require.NoError(t, calls.Wait())
		require.LessOrEqual(t, int(stats.TotalConns-stats.IdleConns+stats.PendingRequests), 8)
	})
}

// A span is like one of OpenTelemetry, and cannot be compared either.
type span struct{ ids []int }

func (span) IsRecording() bool { return true }

func TestCallsShareTheirPipelinesAndQueuesUnlessTheContextNamesTheKeys(t *testing.T) {
	tracing := func(prefix string) func(context.Context) string {
		return func(ctx context.Context) string { _ = ctx.Value(traceKey{}); return prefix }
	}
	for name, c := range map[string]struct {
		prefix func(context.Context) string
		value  func(i int) any
	}{
		"a fixed prefix":            {func(context.Context) string { return "app:" }, func(i int) any { return i }},
		"a fixed prefix and spans":  {tracing("app:"), func(i int) any { return span{[]int{i}} }},
		"one tenant":                {tracing("app:"), func(int) any { return "app" }},
		"a request id in a log":     {tracing(""), func(i int) any { return i }},
		"a few labels of a metric":  {tracing(""), func(i int) any { return i % 3 }},
		"values that are not equal": {tracing(""), func(i int) any { return map[int]int{i: i} }},
	} {
		redistest.RunVirtual(t, name, func(t *testing.T) {
			hook := &prefixHook{prefix: c.prefix}
			l := lockerBehind(t, hook, redistest.StartN(t, 1))
			ctx := func(i int) context.Context { return context.WithValue(background, traceKey{}, c.value(i)) }
			const n = 64
			together(t, n, func(i int) error { return l.Do(ctx(i), fmt.Sprint("first:", i), idle) })
			hook.calls.Store(0)
			together(t, n, func(i int) error { return l.Do(ctx(n+i), fmt.Sprint("second:", i), idle) })
			require.Less(t, hook.calls.Load(), int64(n), "calls of go-redis for %d requests", 2*n)

			hook.scripts.Store(0)
			together(t, n, func(i int) error { return l.Do(ctx(2*n+i), "hot", idle, distlock.WithWait(time.Minute)) })
			require.Less(t, hook.scripts.Load(), int64(2*n), "most releases are hand-overs")
		})
	}
}

func TestTheFirstWaitersBehindAHookThatLogsARequestIDStayInAFewQueues(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		const n = 300
		hook := &prefixHook{prefix: func(ctx context.Context) string { _ = ctx.Value(traceKey{}); return "" }}
		l := lockerBehind(t, hook, redistest.StartN(t, 1))
		together(t, n, func(i int) error {
			time.Sleep(time.Duration(i) * 20 * time.Microsecond) // Some join before the first answer, and some after it.
			return second(l.Once(context.WithValue(background, traceKey{}, i), "fill", time.Minute, func(context.Context) error {
				time.Sleep(time.Second)
				return nil
			}))
		})
		require.Less(t, hook.scripts.Load(), int64(n/2))
	})
}

func TestALateTenantWithLittleTimeDoesNotWaitBehindAnother(t *testing.T) {
	onTenants(t, func(t *testing.T, _ []*redistest.Server, open func() *distlock.Locker, a, b string) {
		l := open()
		h, err := l.Acquire(of(a), "k")
		require.NoError(t, err)
		together(t, 2, func(i int) error {
			if i == 0 {
				return l.Do(of(a), "k", idle, distlock.WithWait(time.Minute))
			}
			defer h.Release(of(a))
			time.Sleep(1100 * time.Millisecond)
			ctx, cancel := context.WithTimeout(of(b), 20*time.Millisecond)
			defer cancel()
			return l.Do(ctx, "k", idle, distlock.WithWait(time.Second))
		})
	})
}

// A refusingHook fails the scripts of callers without a tenant.
type refusingHook struct{ redistest.IdleHook }

var errNoTenant = errors.New("no such tenant")

func (refusingHook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		if !strings.HasPrefix(cmds[0].Name(), "eval") || tenantOf(ctx) != "" {
			return next(ctx, cmds)
		}
		for _, cmd := range cmds {
			cmd.SetErr(errNoTenant)
		}
		return errNoTenant
	}
}

func (h refusingHook) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	alone := h.ProcessPipelineHook(func(ctx context.Context, cmds []redis.Cmder) error { return next(ctx, cmds[0]) })
	return func(ctx context.Context, cmd redis.Cmder) error { return alone(ctx, []redis.Cmder{cmd}) }
}

func TestATenantDoesNotWaitBehindACallerThatTheHookRefuses(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		client := redistest.Start(t).Client()
		client.AddHook(&prefixHook{prefix: tenantOf})
		client.AddHook(refusingHook{})
		l := newLocker(t, distlock.Config{}, client)
		together(t, 2, func(i int) error {
			time.Sleep(time.Duration(i)) // The caller without a tenant becomes the head.
			ctx, cancel := context.WithTimeout(of([]string{"", "b:"}[i]), []time.Duration{time.Minute, 5 * time.Second}[i])
			defer cancel()
			if _, err := l.Once(ctx, "k", time.Hour, idle); i == 1 {
				return err
			}
			return nil
		})
	})
}

func idle(context.Context) error { return nil }
