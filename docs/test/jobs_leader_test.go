package docs_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/memory"
)

func leadInBatches(ctx context.Context, locker *distlock.Locker, batch func(context.Context) error) error {
	return locker.Lead(ctx, "dispatcher", func(ctx context.Context) error {
		held, cancel := distlock.FromContext(ctx).Context(context.WithoutCancel(ctx)) // cancelled only if the lease is lost
		defer cancel()
		for ctx.Err() == nil { // no new batch after a shutdown
			if err := batch(held); err != nil {
				return err
			}
		}
		return context.Cause(ctx)
	})
}

func TestABatchOutlastsAShutdownButNotItsLease(t *testing.T) {
	for _, want := range []error{nil, distlock.ErrLost} {
		synctest.Test(t, func(t *testing.T) {
			var server memory.Server
			ctx, shutDown := context.WithCancel(t.Context())
			defer shutDown()
			batches := 0
			err := leadInBatches(ctx, lockerOn(t, &server), func(held context.Context) error {
				batches++
				shutDown()
				if want != nil {
					server.Delete("dispatcher")
				}
				pause(held, time.Hour)
				require.ErrorIs(t, context.Cause(held), want)
				return nil
			})
			require.ErrorIs(t, err, context.Canceled)
			require.Equal(t, 1, batches)
			_, err = lockerOn(t, &server).TryAcquire(t.Context(), "dispatcher")
			require.NoError(t, err)
		})
	}
}
