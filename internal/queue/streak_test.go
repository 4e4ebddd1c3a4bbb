package queue_test

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/queue"
	"github.com/lilith/distlock/internal/retry"
)

// hold waits for pause, holds the lock for a second, and releases it while other processes wait.
func (tb *table) hold(pause time.Duration) {
	tb.t.Helper()
	c := tb.join("")
	c.gets(queue.Attempt, pause)
	c.succeeds()
	time.Sleep(time.Second)
	tb.Released("k", true, 0)
}

func TestPausesDoubleUntilAnotherProcessHasTheLock(t *testing.T) {
	withTable(t, func(_ *testing.T, tb *table) {
		for _, pause := range []time.Duration{0, 0, 5, 10, 20, 40, 80, 100, 100} {
			tb.hold(pause * ms)
		}
		c := tb.join("")
		c.gets(queue.Attempt, 100*ms)
		c.fails(retry.Held, "")
		cancelAll(c)
		for _, pause := range []time.Duration{0, 0, 5} {
			tb.hold(pause * ms)
		}
	})
}

func TestReadersAndCallersWithANearDeadlineDoNotPause(t *testing.T) {
	withTable(t, func(t *testing.T, tb *table) {
		tb.hold(0)
		tb.hold(0)
		require.True(t, tb.HasWaiters("k"), "other processes have their turn")
		ctx, cancel := context.WithTimeout(t.Context(), 5*ms)
		defer cancel()
		for _, change := range []func(*queue.Caller){reader, func(c *queue.Caller) { c.Context = ctx }} {
			c := tb.join("", change)
			c.gets(queue.Attempt, 0)
			c.succeeds()
		}
	})
}

func TestTimeInWhichTheLockWasFreePostponesThePause(t *testing.T) {
	withTable(t, func(t *testing.T, tb *table) {
		tb.Released("k", true, 0)
		for range 100 {
			time.Sleep(ms)
			tb.Acquired("k", clock.Now())
			time.Sleep(4 * ms)
			tb.Released("k", true, 0)
			require.False(t, tb.HasWaiters("k"))
		}
	})
}

func TestOnlyKeysThatOthersWaitForHaveStreaksAndTheirNumberIsBounded(t *testing.T) {
	withTable(t, func(t *testing.T, tb *table) {
		tb.Released("k", false, 0)
		require.Zero(t, tb.Streaks())
		for i := range 5000 {
			tb.Released(strconv.Itoa(i), true, 0)
			require.Equal(t, i%1024+1, tb.Streaks())
		}
	})
}

// The numbers are those of the example at streak.
func TestShortLeasesPauseAfterFourTimesTheLengthOfThePause(t *testing.T) {
	withTable(t, func(t *testing.T, tb *table) {
		tb.Released("k", true, 0)
		for _, step := range []struct{ leases, pause int }{{2, 5}, {4, 10}, {8, 20}, {16, 40}, {32, 80}, {40, 100}, {40, 100}} {
			for range step.leases {
				require.False(t, tb.HasWaiters("k"))
				tb.Acquired("k", clock.Now())
				time.Sleep(10 * ms)
				tb.Released("k", true, 0)
			}
			time.Sleep(time.Duration(step.pause)*ms - time.Nanosecond)
			require.True(t, tb.HasWaiters("k"))
			time.Sleep(time.Nanosecond)
		}
	})
}
