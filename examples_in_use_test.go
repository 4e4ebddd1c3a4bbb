package distlock_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/memory"
	"github.com/lilith/distlock/single"
)

// Users copy the functions of the longer examples, so this file tries them with several processes.

// lockerOn returns the Locker of another process.
func lockerOn(t *testing.T, server *memory.Server) *distlock.Locker {
	t.Helper()
	locker, err := server.Locker(distlock.Config{})
	require.NoError(t, err)
	return locker
}

func lockerAt(t *testing.T, addr string) (*distlock.Locker, *redis.Client) {
	t.Helper()
	client := redistest.NewClient(t, addr)
	locker, err := single.New(client, distlock.Config{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = locker.Close() })
	return locker, client
}

func workFiveSeconds(ctx context.Context) error {
	time.Sleep(5 * time.Second)
	return ctx.Err()
}

func TestBackgroundWorkGivesWayAfterItsStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		began, result := time.Now(), make(chan error, 1)
		go func() {
			result <- inBackground(t.Context(), lockerOn(t, &server), func(ctx context.Context) (bool, error) {
				return false, workFiveSeconds(ctx)
			})
		}()
		time.Sleep(time.Minute + time.Second)
		require.NoError(t, urgently(t.Context(), lockerOn(t, &server), func(context.Context) error {
			require.InDelta(t, 65, time.Since(began).Seconds(), 1, "the steps take five seconds")
			return nil
		}))
		require.ErrorIs(t, <-result, errGaveWay)
		require.NoError(t, inBackground(t.Context(), lockerOn(t, &server), func(context.Context) (bool, error) { return true, nil }))
	})
}

func TestTheLastChangeOfABurstIsBuiltWithFewRuns(t *testing.T) {
	for changes := range int32(30) {
		synctest.Test(t, func(t *testing.T) {
			var server memory.Server
			var version, built, runs atomic.Int32
			var callers sync.WaitGroup
			for range changes {
				version.Add(1)
				locker := lockerOn(t, &server)
				callers.Go(func() {
					assert.NoError(t, afterAChange(t.Context(), locker, func(ctx context.Context) error {
						runs.Add(1)
						defer built.Store(version.Load())
						return workFiveSeconds(ctx)
					}))
				})
				time.Sleep(500 * time.Millisecond)
			}
			callers.Wait()
			require.Equal(t, changes, built.Load())
			require.LessOrEqual(t, runs.Load(), 2+changes/10, "a run takes as long as ten changes")
		})
	}
}

func TestAJobIsQueuedAgainOnlyOnceItIsDoneOrFreed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		ctx, queue := t.Context(), map[string]distlock.Info{}
		add := func(id string) bool {
			isQueued, err := enqueue(ctx, lockerOn(t, &server), id, func(_ context.Context, info distlock.Info) error {
				queue[id] = info
				return nil
			})
			require.NoError(t, err)
			return isQueued
		}
		errQueue := errors.New("the queue is down")
		_, err := enqueue(ctx, lockerOn(t, &server), "a", func(context.Context, distlock.Info) error { return errQueue })
		require.ErrorIs(t, err, errQueue)
		require.True(t, add("a"))
		require.True(t, add("b"))
		time.Sleep(50 * time.Minute)
		require.False(t, add("a"))
		require.NoError(t, runJob(ctx, lockerOn(t, &server), queue["a"], func(context.Context) error {
			require.False(t, add("a"))
			return nil
		}))
		require.True(t, add("a"))

		require.NoError(t, freeJobs(ctx, lockerOn(t, &server), func(e distlock.Entry) bool { return e.Key == "job:b" }))
		require.False(t, add("a"))
		require.True(t, add("b"))
	})
}

func TestCallersThatNeedSeveralPermitsNeitherDeadlockNorShareOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		var inUse [8]atomic.Bool
		var callers sync.WaitGroup
		for _, need := range []int{5, 5, 8, 1, 3, 5, 2, 7} {
			locker, err := server.Locker(distlock.Config{TTL: time.Second})
			require.NoError(t, err)
			callers.Go(func() {
				assert.NoError(t, withGPUs(t.Context(), locker, need, func(_ context.Context, permits []int) error {
					assert.Len(t, permits, need)
					for _, permit := range permits {
						assert.False(t, inUse[permit].Swap(true))
					}
					time.Sleep(3 * time.Second)
					for _, permit := range permits {
						inUse[permit].Store(false)
					}
					return nil
				}))
			})
		}
		callers.Wait()
	})
}

func TestWorkWithSeveralPermitsStopsWhenOneIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		locker, err := server.Locker(distlock.Config{})
		require.NoError(t, err)
		require.ErrorIs(t, withGPUs(t.Context(), locker, 8, func(ctx context.Context, _ []int) error {
			server.Delete("gpu") // permit 0
			<-ctx.Done()
			return nil
		}), distlock.ErrLost)
	})
}

func TestAWriterThatBecomesAReaderReadsItsOwnWrite(t *testing.T) {
	servers, _ := redistest.Minis(t, 1)
	var catalog atomic.Int64
	var writers sync.WaitGroup
	for writer := range int64(4) {
		locker, _ := lockerAt(t, servers[0].Addr())
		rebuild := func(ctx context.Context) error { catalog.Store(writer); return ctx.Err() }
		search := func(ctx context.Context) error {
			status, err := locker.Inspect(ctx, "catalog")
			assert.Positive(t, status.Readers)
			assert.Equal(t, writer, catalog.Load())
			return err
		}
		writers.Go(func() {
			for range 3 {
				assert.NoError(t, rebuildThenSearch(t.Context(), locker, rebuild, search))
			}
		})
	}
	writers.Wait()
}

func TestManyCallersFillACacheOnce(t *testing.T) {
	servers, _ := redistest.Minis(t, 1)
	var loads atomic.Int32
	load := func(ctx context.Context) (string, error) {
		loads.Add(1)
		time.Sleep(100 * time.Millisecond)
		return "prices", ctx.Err()
	}
	var get func() error
	var callers errgroup.Group
	for range 4 {
		locker, client := lockerAt(t, servers[0].Addr())
		get = func() error {
			value, err := cached(t.Context(), locker, client, "catalog", load)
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

	servers[0].Del("catalog")
	require.NoError(t, errors.Join(get(), get()))
	require.EqualValues(t, 2, loads.Load(), "an entry that is deleted within the period is filled again")
}
