package timeouts_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

func TestAHolderThatIsCutOffHasItsGrace(t *testing.T) {
	const grace = 2 * time.Second
	withGrace := distlock.WithGrace(grace)
	type work = func(context.Context) error
	recipes := map[string]func(ctx context.Context, l *distlock.Locker, key string, fn work) error{
		"Do": func(ctx context.Context, l *distlock.Locker, key string, fn work) error {
			return l.Do(ctx, key, fn, withGrace)
		},
		"reader": func(ctx context.Context, l *distlock.Locker, key string, fn work) error {
			return l.Do(ctx, key, fn, withGrace, distlock.WithShared())
		},
		"Once": func(ctx context.Context, l *distlock.Locker, key string, fn work) error {
			return second(l.Once(ctx, key, time.Hour, fn, withGrace))
		},
		"Lead": func(ctx context.Context, l *distlock.Locker, key string, fn work) error {
			return l.Lead(ctx, key, fn, withGrace)
		},
		"DoAll": func(ctx context.Context, l *distlock.Locker, key string, fn work) error {
			keys := []string{key, key + " too"}
			return l.DoAll(ctx, keys, func(ctx context.Context, _ *distlock.Group) error { return fn(ctx) }, withGrace)
		},
	}
	onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
		cfg := distlock.Config{TTL: 2 * grace, MaxRetries: distlock.RetryForever}
		next := newLocker(t, cfg, redistest.Clients(servers)...)
		var all sync.WaitGroup
		for key, run := range recipes {
			var proxies []*redistest.Proxy
			var clients []redis.UniversalClient
			for _, s := range servers {
				p := redistest.NewProxy(t, s.Addr())
				proxies, clients = append(proxies, p), append(clients, p.Client())
			}
			holder := newLocker(t, cfg, clients...)
			all.Go(func() {
				ctx, stop := context.WithTimeout(background, testTimeout)
				defer stop()
				err := run(ctx, holder, key, func(ctx context.Context) error {
					defer stop() // ends Lead
					for _, p := range proxies {
						p.HoldAll()
						defer p.Heal()
					}
					ended := make(chan time.Time, 1)
					context.AfterFunc(ctx, func() { ended <- time.Now() })
					assert.NoError(t, second(next.WaitForLock(background, key, testTimeout)), key)
					assert.GreaterOrEqual(t, time.Since(<-ended), grace, key)
					return context.Cause(ctx)
				})
				assert.ErrorIs(t, err, distlock.ErrLost, key)
			})
		}
		all.Wait()
	})
}
