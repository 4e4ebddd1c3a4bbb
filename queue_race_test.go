package distlock_test

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
)

// TestAWaiterThatJoinsDuringAReleaseGetsTheLock makes many releases and failed first attempts
// at the same time. Virtual time advances only if all callers sleep, so any wait is a missed release.
func TestAWaiterThatJoinsDuringAReleaseGetsTheLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		l, _ := newLocker(t, distlock.Config{MaxRetries: distlock.RetryForever})
		var all sync.WaitGroup
		for range 8 {
			all.Go(func() {
				for range 2000 {
					h, err := l.Acquire(background, "k")
					if err == nil {
						runtime.Gosched() // lets others join, also on one processor
						err = h.Release(background)
					}
					if err != nil {
						t.Error(err)
						return
					}
				}
			})
		}
		all.Wait()
		require.Zero(t, time.Since(began), "a waiter slept while the lock was free")
		require.Zero(t, distlock.Waiting(l))
	})
}
