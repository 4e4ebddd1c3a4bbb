package docs_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/memory"
	"github.com/lilith/distlock/single"
)

// export is work of a second, which stops when its context ends.
func export(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(time.Second):
		return nil
	}
}

func TestTheExportStopsWhenItsLockIsDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		locker, err := server.Locker(distlock.Config{TTL: 300 * time.Millisecond})
		require.NoError(t, err)

		err = locker.Do(t.Context(), "export", func(ctx context.Context) error {
			server.Delete("export")
			return export(ctx)
		})
		require.ErrorIs(t, err, distlock.ErrLost)
	})
}

func TestTheExportStopsWhenItsLeaseEnds(t *testing.T) {
	server := miniredis.RunT(t)
	client := redis.NewClient(&redis.Options{Addr: server.Addr()})
	defer client.Close()
	locker, err := single.New(client, distlock.Config{TTL: 300 * time.Millisecond})
	require.NoError(t, err)
	defer locker.Close()

	err = locker.Do(t.Context(), "export", func(ctx context.Context) error {
		server.FastForward(time.Minute) // the key expires
		return export(ctx)
	})
	require.ErrorIs(t, err, distlock.ErrLost)
}
