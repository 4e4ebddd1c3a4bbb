package quorum_test

import (
	"context"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// A fakeServer is a hook that answers each command with 1 when the function returns.
type fakeServer func(ctx context.Context)

func (s fakeServer) DialHook(next redis.DialHook) redis.DialHook { return next }

func (s fakeServer) ProcessHook(redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		s(ctx)
		cmd.(interface{ SetVal(any) }).SetVal(int64(1))
		return nil
	}
}

func (s fakeServer) ProcessPipelineHook(redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	process := s.ProcessHook(nil)
	return func(ctx context.Context, cmds []redis.Cmder) error {
		for _, cmd := range cmds {
			_ = process(ctx, cmd)
		}
		return nil
	}
}

func newFakeClient(t *testing.T, s fakeServer) redis.UniversalClient { return clientWithHook(t, s) }

// clientWithHook returns a client whose commands are all answered by a hook.
func clientWithHook(t *testing.T, h redis.Hook) redis.UniversalClient {
	c := redis.NewClient(&redis.Options{
		Addr: redistest.ClosedAddr(t), MaxRetries: -1, ContextTimeoutEnabled: true,
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
	})
	c.AddHook(h)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func TestRequestsOutliveTheCallersContext(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		quick := func(context.Context) {}
		cancelled, late := make(chan struct{}), make(chan error, 2)
		slow := func(ctx context.Context) {
			<-cancelled
			late <- ctx.Err()
		}
		l := newLocker(t, []redis.UniversalClient{newFakeClient(t, quick), newFakeClient(t, quick), newFakeClient(t, slow)},
			distlock.Config{NodeTimeout: 20 * time.Second})
		ctx, cancel := context.WithCancel(background)
		h, err := l.TryAcquire(ctx, "k")
		require.NoError(t, err)
		cancel()
		close(cancelled)
		require.NoError(t, <-late, "the request in flight is not cancelled")
		require.NoError(t, h.Release(ctx))
		require.NoError(t, l.Close())
	})
}
