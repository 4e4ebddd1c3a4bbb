package timeouts_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// A program counts the locks that it holds. A lease that is lost and then released, or whose release is repeated,
// counts once.
func TestTheCountOfHeldLocksReturnsToZero(t *testing.T) {
	onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
		var held atomic.Int64
		l := newLocker(t, distlock.Config{NodeTimeout: time.Second, Trace: &distlock.Trace{
			Acquired: func(distlock.Event) { held.Add(1) },
			Ended:    func(distlock.Event) { held.Add(-1) },
		}}, redistest.Clients(servers)...)
		lost, err := l.WaitForLock(background, "lost", testTimeout, distlock.WithTTL(2*time.Second))
		require.NoError(t, err)
		require.EqualValues(t, 1, held.Load())
		<-lost.Done()
		require.Eventually(t, func() bool { return held.Load() == 0 }, testTimeout, time.Millisecond)
		require.ErrorIs(t, lost.Release(background), distlock.ErrLost)
		require.Zero(t, held.Load(), "after the release of a lost lease")

		repeated, err := l.WaitForLock(background, "repeated", testTimeout)
		require.NoError(t, err)
		for _, s := range servers {
			s.Freeze()
		}
		require.ErrorIs(t, repeated.Release(background), distlock.ErrUnavailable)
		for _, s := range servers {
			s.Thaw()
		}
		require.Eventually(t, func() bool { return repeated.Release(background) == nil }, testTimeout, 10*time.Millisecond)
		require.Zero(t, held.Load(), "after a repeated release")
	})
}
