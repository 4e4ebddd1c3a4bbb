package docs_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/memory"
)

// consume reports whether the message may be acknowledged. If not, the queue must deliver it again later.
func consume(ctx context.Context, locker *distlock.Locker, id string, handle func(context.Context) error) (ack bool, err error) {
	_, err = locker.Once(ctx, "message:"+id, time.Hour, func(ctx context.Context) error {
		err := handle(ctx)
		ack = err == nil // even if Redis fails to record the success
		return err
	}, distlock.WithWait(0), distlock.WithMaxHold(5*time.Minute))
	return ack || err == nil, err
}

func TestAMessageIsAcknowledgedOnlyOnceItHasBeenHandled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		deliver := func(id string, handle func(context.Context) error, wantAck bool, wantErr error) {
			t.Helper()
			locker, err := server.Locker(distlock.Config{})
			require.NoError(t, err)
			ack, err := consume(t.Context(), locker, id, handle)
			require.ErrorIs(t, err, wantErr)
			require.Equal(t, wantAck, ack)
		}
		errHandler := errors.New("the handler has failed")
		failing := func(context.Context) error { return errHandler }

		deliver("a", failing, false, errHandler)
		deliver("a", func(context.Context) error {
			deliver("a", failing, false, distlock.ErrHeld)
			return nil
		}, true, nil)
		time.Sleep(59 * time.Minute)
		deliver("a", failing, true, nil)

		deliver("hangs", func(ctx context.Context) error {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-time.After(6 * time.Minute):
				return nil
			}
		}, false, distlock.ErrLost)

		deliver("b", func(context.Context) error { server.SetDown(true); return nil }, true, distlock.ErrUnavailable)
		deliver("c", failing, false, distlock.ErrUnavailable)
	})
}
