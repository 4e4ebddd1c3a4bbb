//go:build integration

package situations_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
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

// A prefixHook puts a prefix before each key of a script.
type prefixHook struct {
	prefix     func(context.Context) string
	nonStrings atomic.Int64 // keys of another type
}

func (h *prefixHook) rewrite(ctx context.Context, cmds ...redis.Cmder) {
	for _, cmd := range cmds {
		if !strings.HasPrefix(cmd.Name(), "eval") {
			continue
		}
		n, _ := strconv.Atoi(fmt.Sprint(cmd.Args()[2]))
		keys := cmd.Args()[3 : 3+n]
		for i, key := range keys {
			if _, ok := key.(string); !ok {
				h.nonStrings.Add(1)
			}
			keys[i] = fmt.Sprint(h.prefix(ctx), key)
		}
	}
}

func (*prefixHook) DialHook(next redis.DialHook) redis.DialHook { return next }

func (h *prefixHook) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		h.rewrite(ctx, cmd)
		return next(ctx, cmd)
	}
}

func (h *prefixHook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		h.rewrite(ctx, cmds...)
		return next(ctx, cmds)
	}
}

func TestEachOperationWorksBehindAPrefixHook(t *testing.T) {
	onKinds(t, commonKinds, func(t *testing.T, d *deployment) {
		// The hash tag keeps a lock and its companion keys in one slot of a Cluster.
		hook := &prefixHook{prefix: func(context.Context) string { return "{staging}:" }}
		requireEachOperation(t, d, patientConfig(), hook)
		require.Zero(t, hook.nonStrings.Load(), "keys that are not strings")
		for _, key := range d.masters[0].Do("KEYS", "*").([]any) {
			require.Equal(t, 1, strings.Count(key.(string), "{staging}:"), key)
		}
	})
}

// The request that waits for replicas bypasses the hooks of a Cluster or a Ring.
func TestMinReplicasWorksBehindAPrefixHook(t *testing.T) {
	inParallel(t, []string{"plain", "Cluster", "Ring"}, func(t *testing.T, kind string) {
		d, cfg := startDeployment(t, kind, true), replicatedConfig(5*time.Second)
		hook := &prefixHook{prefix: func(context.Context) string { return "{staging}:" }}
		requireEachOperation(t, d, cfg, hook)

		h := mustLock(t, d.locker(t, cfg, clientOptions{}, hook), "long job")
		const period = 20 * time.Millisecond
		time.Sleep(2 * period) // then only a companion key has the success
		require.NoError(t, h.Complete(background, period))
	})
}

func TestReentryIsForTheKeyThatTheHookMakesOfTheContext(t *testing.T) {
	type tenantKey struct{}
	of := func(ctx context.Context, tenant string) context.Context {
		return context.WithValue(ctx, tenantKey{}, tenant)
	}
	onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
		clients, cfg := redistest.Clients(servers), patientConfig()
		for _, c := range clients {
			c.AddHook(&prefixHook{prefix: func(ctx context.Context) string { return fmt.Sprint(ctx.Value(tenantKey{})) }})
		}
		cfg.NoPipelining = true
		l := newLocker(t, cfg, clients...)
		for key, kind := range map[string]distlock.Option{
			"plain": distlock.WithPermits(1), "permit": distlock.WithPermits(2), "reader": distlock.WithShared(),
		} {
			mustReenter := func(ctx context.Context, want bool) {
				require.NoError(t, l.Do(ctx, key, func(inner context.Context) error {
					require.Equal(t, want, distlock.FromContext(inner) == distlock.FromContext(ctx), key)
					return nil
				}, kind, distlock.WithReentry()))
			}
			if key != "plain" { // another holder, whom an inspection could not tell from the caller
				require.NoError(t, second(l.Acquire(of(background, "buyer:"), key, kind)))
				require.NoError(t, second(l.Acquire(of(background, "seller:"), key, kind)))
			}
			require.NoError(t, l.Do(of(background, "seller:"), key, func(ctx context.Context) error {
				mustReenter(ctx, true)
				mustReenter(of(ctx, "buyer:"), false)
				return nil
			}, kind))
		}
	})
}

func TestNoPipeliningGivesHooksEachCallersContext(t *testing.T) { requireEachCallersTenant(t, true) }

func TestAHookThatNamesKeysByTheContextNeedsNoSetting(t *testing.T) {
	requireEachCallersTenant(t, false)
}

// AutoPipeliners are left out because they merge the requests of several callers themselves.
func requireEachCallersTenant(t *testing.T, noPipelining bool) {
	type tenantKey struct{}
	onKinds(t, slices.Concat(topologies, []string{"plain+value"}), func(t *testing.T, d *deployment) {
		hook := &prefixHook{prefix: func(ctx context.Context) string { return fmt.Sprint(ctx.Value(tenantKey{})) }}
		cfg := patientConfig()
		cfg.NoPipelining = noPipelining
		l := d.locker(t, cfg, clientOptions{Dialer: d.atDistance(t, 4*time.Millisecond)}, hook)
		const tenants = 20
		var calls errgroup.Group
		for i := range tenants {
			calls.Go(func() error {
				ctx := context.WithValue(boundedContext(t), tenantKey{}, fmt.Sprintf("{%d}:", i))
				h, err := l.TryAcquire(ctx, fmt.Sprint("order:", i))
				if err != nil {
					return err
				}
				return errors.Join(h.Extend(ctx, 0), h.Release(ctx), second(l.Once(ctx, h.Key(), time.Hour, noWork)))
			})
		}
		require.NoError(t, calls.Wait())
		for i := range tenants {
			require.Positive(t, copies(fmt.Sprintf("{%d}:order:%[1]d", i), d.masters...), "tenant %d", i)
		}
	})
}
