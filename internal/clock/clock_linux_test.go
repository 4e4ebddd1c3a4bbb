package clock_test

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/clock"
)

func TestRealTimeDoesNotCountInABubbleNorVirtualTimeOutside(t *testing.T) {
	outside := clock.Now()
	synctest.Test(t, func(t *testing.T) {
		start := clock.Now()
		for range 3 {
			_ = syscall.Nanosleep(&syscall.Timespec{Nsec: 5e6}, nil) // a signal may end it early
		}
		time.Sleep(24 * time.Hour)
		require.Equal(t, 24*time.Hour, clock.Since(start))
	})
	require.Less(t, clock.Since(outside), time.Hour)
}
