package docs_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/memory"
	"github.com/lilith/distlock/redlock"
)

func TestTheShortCallsOfTheREADMERunTheirWorkInOneProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		ctx := t.Context()
		tryDo := func(locker *distlock.Locker, ship func(context.Context) error) bool {
			ran, err := locker.TryDo(ctx, "order:42", ship) // false and nil if another process has the lock
			require.NoError(t, err)
			return ran
		}
		require.True(t, tryDo(lockerOn(t, &server), func(context.Context) error {
			require.False(t, tryDo(lockerOn(t, &server), process))
			return nil
		}))

		for _, isFirst := range []bool{true, false} {
			locker, report := lockerOn(t, &server), process
			ran, err := locker.Once(ctx, "nightly-report", 12*time.Hour, report, distlock.WithWait(time.Hour))
			require.NoError(t, err)
			require.Equal(t, isFirst, ran)
		}

		locker, dispatch := lockerOn(t, &server), func(context.Context) error {
			_, err := lockerOn(t, &server).TryAcquire(ctx, "dispatcher")
			return err
		}
		err := locker.Lead(ctx, "dispatcher", dispatch) // until ctx is cancelled or dispatch returns
		require.ErrorIs(t, err, distlock.ErrHeld)
	})
}

func TestTheQuorumOfTheREADMELocksWithoutOneOfItsServers(t *testing.T) {
	servers, clients := redistest.Minis(t, 3)
	a, b, c := clients[0], clients[1], clients[2]
	locker, err := redlock.New([]redis.UniversalClient{a, b, c}, distlock.Config{KeyPrefix: "myapp:"})
	require.NoError(t, err)
	defer locker.Close()
	servers[0].SetError("LOADING Redis is loading the dataset in memory")
	require.NoError(t, locker.Do(t.Context(), "export", func(context.Context) error {
		require.True(t, servers[1].Exists("myapp:export") && servers[2].Exists("myapp:export"))
		return nil
	}))
}
