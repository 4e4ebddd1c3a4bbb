package locker_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
)

// The Store for Redis ranks these requests by LeaseLeft. Without it, it would take their TTL, and no call would fail at once.
func TestEachRequestOnWhichALeaseDependsTellsTheRestOfThatLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{NoPipelining: true})
		_, err := l.Once(background, "job", time.Hour, func(ctx context.Context) error {
			time.Sleep(11 * time.Second) // for a renewal
			require.NoError(t, distlock.FromContext(ctx).Extend(ctx, 0))
			return l.Do(ctx, "job", succeed, distlock.WithReentry())
		})
		require.NoError(t, err)
		info, err := acquire(t, l).Detach()
		require.NoError(t, err)
		h, err := l.Resume(background, info)
		require.NoError(t, err)
		require.NoError(t, h.Release(background))

		var ops []string
		for _, c := range store.calls {
			if c.op == "acquire" || c.op == "release" {
				continue
			}
			ops = append(ops, c.op)
			require.Positive(t, c.req.Patience, ops)
			require.Equal(t, c.req.Patience, c.req.Private.LeaseLeft/2, ops)
			require.Equal(t, len(ops) == 2, c.req.Private.IsAutomatic, ops)
		}
		require.Equal(t, []string{"inspect", "extend", "extend", "extend", "complete", "extend"}, ops)
	})
}
