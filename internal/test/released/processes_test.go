//go:build integration

package released_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/released/worker"
)

// The new process is the test itself, which saves a build.
func TestProcessesOfTheLastReleaseAndOfThisVersionExcludeEachOther(t *testing.T) {
	t.Parallel()
	program, err := worker.Build(worker.Release, buildDir)
	require.NoError(t, err)
	for _, kind := range []string{oneNode, quorum} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			d := startDeployment(t, kind)
			for name, test := range map[string]func(*testing.T, *deployment, *worker.Process, *distlock.Locker){
				"a lock": testLock, "readers": testReaders, "permits": testPermits, "a job": testJob,
			} {
				t.Run(name, func(t *testing.T) { test(t, d, worker.Start(t, program, d.addrs), d.locker(t, patient)) })
			}
		})
	}
}

func testLock(t *testing.T, d *deployment, old *worker.Process, l *distlock.Locker) {
	first := old.Acquire("lock", time.Hour, testTimeout)
	d.await(t, 1, "EXISTS", "lock")
	_, err := l.TryAcquire(t.Context(), "lock")
	require.ErrorIs(t, err, distlock.ErrHeld)
	old.RequireAnswer("ok", "extend", "lock")
	old.RequireAnswer("ok", "release", "lock")
	d.await(t, 0, "EXISTS", "lock")

	second, err := l.WaitForLock(t.Context(), "lock", testTimeout)
	require.NoError(t, err)
	require.Greater(t, second.FencingToken(), first.Fence)
	d.await(t, 1, "EXISTS", "lock")
	old.RequireAnswer("held", "acquire", "lock", time.Hour, 0)
	require.NoError(t, second.Extend(t.Context(), 0))
	require.NoError(t, second.Release(t.Context()))
	require.Greater(t, old.Acquire("lock", time.Hour, testTimeout).Fence, second.FencingToken())
}

// testReaders has a reader and a writer of each version keep out those of the other.
func testReaders(t *testing.T, d *deployment, old *worker.Process, l *distlock.Locker) {
	old.Acquire("old-reader", time.Hour, testTimeout, "shared")
	old.Acquire("old-writer", time.Hour, testTimeout)
	_, err := l.WaitForLock(t.Context(), "new-reader", testTimeout, distlock.WithShared())
	require.NoError(t, err)
	_, err = l.WaitForLock(t.Context(), "new-writer", testTimeout)
	require.NoError(t, err)
	d.await(t, 4, "EXISTS", "old-reader", "old-writer", "new-reader", "new-writer")

	_, err = l.TryAcquire(t.Context(), "old-reader")
	require.ErrorIs(t, err, distlock.ErrHeld)
	_, err = l.TryAcquire(t.Context(), "old-writer", distlock.WithShared())
	require.ErrorIs(t, err, distlock.ErrHeld)
	old.RequireAnswer("held", "acquire", "new-reader", time.Hour, 0)
	old.RequireAnswer("held", "acquire", "new-writer", time.Hour, 0, "shared")
}

// testPermits has the versions take turns at three permits, so that each must respect a numbered permit of the other.
func testPermits(t *testing.T, d *deployment, old *worker.Process, l *distlock.Locker) {
	old.Acquire("pool", time.Hour, testTimeout, "permits=1")
	d.await(t, 1, "EXISTS", "pool")
	_, err := l.WaitForLock(t.Context(), "pool", testTimeout, distlock.WithPermits(2))
	require.NoError(t, err)
	d.await(t, 1, "EXISTS", "{pool}:distlock:permit:1")
	old.RequireAnswer("held", "acquire", "pool", time.Hour, 0, "permits=2")

	old.Acquire("pool", time.Hour, testTimeout, "permits=3")
	d.await(t, 1, "EXISTS", "{pool}:distlock:permit:2")
	_, err = l.TryAcquire(t.Context(), "pool", distlock.WithPermits(3))
	require.ErrorIs(t, err, distlock.ErrHeld)
}

// testJob has each version skip a job that the other has completed.
func testJob(t *testing.T, d *deployment, old *worker.Process, l *distlock.Locker) {
	once := func(key string) bool {
		ran, err := l.Once(t.Context(), key, time.Hour, func(context.Context) error { return nil })
		require.NoError(t, err)
		return ran
	}
	old.RequireAnswer("running", "once", "old-job", time.Hour)
	old.RequireAnswer("ok", "succeed")
	require.True(t, once("new-job"))
	d.await(t, 2, "EXISTS", "old-job", "new-job")
	// A node on which the completion overtakes the grant gets the key by a repair, but no record of the success.
	for _, record := range []string{"{old-job}:success", "{new-job}:success"} {
		var copies int64
		for _, n := range d.nodes {
			copies += n.Exists(t.Context(), record).Val()
		}
		require.Greater(t, copies, int64(len(d.nodes)/2), record)
	}

	require.False(t, once("old-job"))
	old.RequireAnswer("ok skipped", "once", "new-job", time.Hour)
}
