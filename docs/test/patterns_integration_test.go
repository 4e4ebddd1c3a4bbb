//go:build integration

package docs_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

func cached(ctx context.Context, locker *distlock.Locker, client *redis.Client, key string, load loader) (value string, err error) {
	loaded := false
	fill := func(ctx context.Context) (err error) {
		if value, err = load(ctx); err != nil {
			return err
		}
		loaded = true
		return client.Set(ctx, key, value, time.Hour).Err()
	}
	if value, err = client.Get(ctx, key).Result(); !errors.Is(err, redis.Nil) {
		return value, err
	}
	_, err = locker.Once(ctx, "fill:"+key, 10*time.Second, fill, distlock.WithWait(time.Minute), distlock.WithMaxHold(time.Minute))
	if loaded { // the value is good, even if Redis has failed since
		return value, nil
	}
	if err != nil {
		return "", err
	}
	if value, err = client.Get(ctx, key).Result(); errors.Is(err, redis.Nil) {
		err = fill(ctx) // the entry was deleted within the period, so other callers may be loading it too
	}
	return value, err
}

type loader func(context.Context) (string, error)

func TestManyCallersFillACacheOnce(t *testing.T) {
	server := redistest.Start(t)
	var loads atomic.Int32
	load := func(ctx context.Context) (string, error) {
		loads.Add(1)
		pause(ctx, 100*time.Millisecond)
		return "prices", ctx.Err()
	}
	var get func() error
	var callers errgroup.Group
	for range 4 {
		locker, client, err := newSingle(server.Addr(), "")
		require.NoError(t, err)
		defer client.Close()
		defer locker.Close()
		get = func() error {
			value, err := cached(t.Context(), locker, client.(*redis.Client), "catalog", load)
			if err == nil && value != "prices" {
				return errors.New("the value is " + value)
			}
			return err
		}
		for range 25 {
			callers.Go(get)
		}
	}
	require.NoError(t, callers.Wait())
	require.EqualValues(t, 1, loads.Load())

	server.Do("DEL", "catalog")
	require.NoError(t, errors.Join(get(), get()))
	require.EqualValues(t, 2, loads.Load(), "an entry that is deleted within the period is filled again")
}
