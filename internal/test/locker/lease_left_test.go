package locker_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/test/tier"
)

// The Store for Redis ranks these requests by LeaseLeft. A wrong value would fail no call at once, only in overload.
func TestEachRequestOnWhichALeaseDependsTellsTheRestOfThatLease(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{NoPipelining: true})
		_, err := l.Once(background, "job", time.Hour, func(ctx context.Context) error {
			time.Sleep(11 * time.Second) // for a renewal
			require.NoError(t, distlock.FromContext(ctx).Extend(ctx, 0))
			defer time.Sleep(2 * time.Second)
			return l.Do(ctx, "job", succeed, distlock.WithReentry())
		})
		require.NoError(t, err)
		info, err := acquire(t, l).Detach()
		require.NoError(t, err)
		h, err := l.Resume(background, info)
		require.NoError(t, err)
		require.NoError(t, h.Release(background))

		type told struct {
			op          string
			leaseLeft   time.Duration
			isAutomatic bool
		}
		var got []told
		for _, c := range store.calls {
			fact := told{op: c.op}
			switch req := c.req.(type) {
			case backend.InspectRequest:
				fact.leaseLeft = req.LeaseLeft
			case backend.ExtendRequest:
				fact.leaseLeft, fact.isAutomatic = req.LeaseLeft, req.IsAutomatic
			case backend.CompleteRequest:
				fact.leaseLeft = req.LeaseLeft
			default:
				continue
			}
			require.Equal(t, fact.leaseLeft/2, c.MajorityTimeout, c.op)
			fact.leaseLeft = fact.leaseLeft.Round(time.Second)
			got = append(got, fact)
		}
		require.Equal(t, []told{
			{"inspect", 25 * time.Second, false},
			{"extend", 16 * time.Second, true},
			{"extend", 22 * time.Second, false},
			{"extend", 30 * time.Second, false},   // of the nested call
			{"complete", 28 * time.Second, false}, // with the grace
			{"extend", 30 * time.Second, false},   // of Resume
		}, got)
	})
}
