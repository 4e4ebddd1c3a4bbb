package docs_test

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/memory"
)

var errGaveWay = errors.New("gave way to urgent work")

func inBackground(ctx context.Context, locker *distlock.Locker, step func(context.Context) (done bool, err error)) error {
	return locker.Do(ctx, "index", func(ctx context.Context) error {
		for ctx.Err() == nil {
			if wanted, _ := locker.IsLocked(ctx, "index:wanted"); wanted { // after an error, the work goes on
				return errGaveWay
			}
			if done, err := step(ctx); done || err != nil {
				return err
			}
		}
		return context.Cause(ctx)
	}, distlock.WithWait(time.Minute))
}

func urgently(ctx context.Context, locker *distlock.Locker, work func(context.Context) error) error {
	return locker.Do(ctx, "index:wanted", func(ctx context.Context) error {
		return locker.Do(ctx, "index", work, distlock.WithWait(time.Minute))
	}, distlock.WithWait(time.Minute))
}

func TestBackgroundWorkGivesWayAfterItsStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		began, result := time.Now(), make(chan error, 1)
		go func() {
			result <- inBackground(t.Context(), lockerOn(t, &server), func(ctx context.Context) (bool, error) {
				return false, process(ctx)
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

func afterAChange(ctx context.Context, locker *distlock.Locker, rebuild func(context.Context) error) error {
	_, err := locker.TryDo(ctx, "site:pending", func(pending context.Context) error {
		return locker.Do(ctx, "site", func(ctx context.Context) error {
			return errors.Join(distlock.FromContext(pending).Release(ctx), rebuild(ctx))
		}, distlock.WithWait(time.Hour))
	})
	return err // nil after a skip, because the pending run will see this change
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
						return process(ctx)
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

func TestWithoutRedisARestartRepeatsAJobAndFencingTokensGoOnRising(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var fences []int64
		for range 2 {
			locker, err := memory.New(distlock.Config{})
			require.NoError(t, err)
			for _, want := range []bool{true, false} {
				ran, err := locker.Once(t.Context(), "report", time.Hour, func(ctx context.Context) error {
					fences = append(fences, distlock.FromContext(ctx).FencingToken())
					return process(ctx)
				})
				require.NoError(t, err)
				require.Equal(t, want, ran)
			}
			require.NoError(t, locker.Close())
		}
		require.Less(t, fences[0], fences[1])
	})
}

// enqueue returns false and nil if the job is queued or running already.
func enqueue(ctx context.Context, locker *distlock.Locker, id string, push func(context.Context, distlock.Info) error) (bool, error) {
	return locker.TryDo(ctx, "job:"+id, func(ctx context.Context) error {
		handle := distlock.FromContext(ctx)
		if err := push(ctx, handle.Info()); err != nil {
			return err
		}
		_, err := handle.Detach() // so that TryDo leaves the key
		return err
	}, distlock.WithTTL(time.Hour)) // longer than a job waits in the queue
}

// freeJobs releases the locks of the jobs for which isGone is true. Such a job must be neither queued nor running.
func freeJobs(ctx context.Context, locker *distlock.Locker, isGone func(distlock.Entry) bool) error {
	entries, err := locker.List(ctx, "job:")
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if !isGone(entry) {
			continue
		}
		handle, err := locker.Resume(ctx, distlock.Info{Key: entry.Key, Token: entry.Token})
		if err == nil {
			err = handle.Release(ctx)
		}
		if err != nil && !errors.Is(err, distlock.ErrLost) { // ErrLost means that this lease has ended meanwhile
			return err
		}
	}
	return nil
}

func TestAJobIsQueuedAgainOnlyOnceItIsDoneOrFreed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		ctx, queue := t.Context(), map[string][]byte{}
		add := func(id string) bool {
			isQueued, err := enqueue(ctx, lockerOn(t, &server), id, func(_ context.Context, info distlock.Info) (err error) {
				queue[id], err = json.Marshal(info)
				return err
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
		require.NoError(t, resume(ctx, lockerOn(t, &server), queue["a"], func(context.Context) error {
			require.False(t, add("a"))
			return nil
		}))
		require.True(t, add("a"))

		require.NoError(t, freeJobs(ctx, lockerOn(t, &server), func(e distlock.Entry) bool { return e.Key == "job:b" }))
		require.False(t, add("a"))
		require.True(t, add("b"))
	})
}
