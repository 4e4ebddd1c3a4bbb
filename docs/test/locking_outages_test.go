package docs_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/single"
)

func impatientLocker(client *redis.Client) (*distlock.Locker, error) {
	locker, err := single.New(client, distlock.Config{KeyPrefix: "myapp:", NodeTimeout: 50 * time.Millisecond})
	return locker, err
}

func refreshEvenWithoutRedis(ctx context.Context, locker *distlock.Locker, refresh func(context.Context) error) error {
	ran, err := locker.TryDo(ctx, "cache", refresh)
	isOutage := errors.Is(err, distlock.ErrUnavailable) && !errors.Is(err, distlock.ErrClosed) && ctx.Err() == nil
	if !ran && isOutage {
		return refresh(ctx) // without the lock, so other processes may be doing the same
	}
	return err
}

func TestWorkGoesOnWhileRedisIsUnavailable(t *testing.T) {
	server := miniredis.RunT(t)
	server.SetError("LOADING Redis is loading the dataset in memory")
	client := redis.NewClient(&redis.Options{Addr: server.Addr()})
	defer client.Close()
	locker, err := impatientLocker(client)
	require.NoError(t, err)
	defer locker.Close()
	runs := 0
	require.NoError(t, refreshEvenWithoutRedis(t.Context(), locker, func(context.Context) error { runs++; return nil }))
	require.Equal(t, 1, runs)
}

func TestNeitherAHeldLockNorAnErrorOfTheWorkCountsAsAnOutage(t *testing.T) {
	locker, runs := newLocker(t, distlock.Config{}), 0
	refresh := func(context.Context) error { runs++; return distlock.ErrUnavailable }
	require.ErrorIs(t, refreshEvenWithoutRedis(t.Context(), locker, refresh), distlock.ErrUnavailable)
	_, err := locker.Acquire(t.Context(), "cache")
	require.NoError(t, err)
	require.NoError(t, refreshEvenWithoutRedis(t.Context(), locker, refresh))
	require.Equal(t, 1, runs)
}

func TestAClosedClientDoesNotCountAsAnOutage(t *testing.T) {
	client := redis.NewClient(&redis.Options{Addr: miniredis.RunT(t).Addr()})
	locker, err := impatientLocker(client)
	require.NoError(t, err)
	defer locker.Close()
	require.NoError(t, client.Close())
	err = refreshEvenWithoutRedis(t.Context(), locker, func(context.Context) error { return nil })
	require.ErrorIs(t, err, distlock.ErrClosed)
}
