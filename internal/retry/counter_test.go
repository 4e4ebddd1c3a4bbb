package retry_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/retry"
)

// failed returns an attempt that begins and fails now.
func failed(cause retry.Cause) retry.Attempt {
	return retry.Attempt{Cause: cause, Start: clock.Now(), NodeTimeout: 200 * ms}
}

func TestEachFailureLengthensTheDelay(t *testing.T) {
	var c retry.Counter
	for i, cause := range []retry.Cause{retry.Held, retry.Unanswered, retry.Rejected, retry.Completed} {
		a := failed(cause)
		require.True(t, c.Record(a))
		require.Equal(t, i+1, c.Failures)
		require.Equal(t, backoff.Delay(i+1), c.Delay(backoff, a))
		a.Jitter = mostJitter
		require.Equal(t, backoff.Delay(i+1)/2, c.Delay(backoff, a))
	}
}

func TestAFailedHandOverDoesNotCount(t *testing.T) {
	var c retry.Counter
	a := failed(retry.Held)
	a.Unchosen = true
	require.False(t, c.Record(a))
	require.Zero(t, c.Failures)
}

func TestTheDelayEndsJustAfterTheOwnersLease(t *testing.T) {
	var c retry.Counter
	a := failed(retry.Held)
	c.Record(a)
	a.Remaining = 20 * ms
	require.Equal(t, 21*ms, c.Delay(backoff, a))
	a.Jitter = mostJitter
	require.Equal(t, 22*ms, c.Delay(backoff, a))
	a.Remaining = time.Hour
	require.Equal(t, 50*ms, c.Delay(backoff, a))
}

// splitUntilItCounts records a split vote every millisecond, and returns after how long one counts.
func splitUntilItCounts(c *retry.Counter, nodeTimeout time.Duration) time.Duration {
	for began := time.Now(); ; time.Sleep(ms) {
		a := failed(retry.Split)
		a.NodeTimeout = nodeTimeout
		if c.Record(a) {
			return time.Since(began)
		}
	}
}

func TestSplitVotesCountOnlyAfterTheWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		require.Equal(t, 199*ms, splitUntilItCounts(new(retry.Counter), 200*ms))
		require.Equal(t, 499*ms, splitUntilItCounts(new(retry.Counter), time.Hour))
	})
}

func TestAnotherResultOrTheOwnersExpiryOpensANewWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c retry.Counter
		splitUntilItCounts(&c, 200*ms)
		require.Zero(t, splitUntilItCounts(&c, 200*ms))
		c.Record(failed(retry.Held))
		require.Equal(t, 199*ms, splitUntilItCounts(&c, 200*ms))

		a := failed(retry.Split)
		a.Remaining = 10 * ms
		require.Equal(t, 11*ms, c.Delay(backoff, a))
		require.Equal(t, 199*ms, splitUntilItCounts(&c, 200*ms))
	})
}

func TestPausesAfterSplitVotesGrowAndStayInTheWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c retry.Counter
		var pauses []time.Duration
		for {
			a := failed(retry.Split)
			a.Jitter = mostJitter
			if c.Record(a) {
				break
			}
			pause := c.Delay(backoff, a)
			pauses = append(pauses, pause)
			time.Sleep(pause)
		}
		require.Equal(t, []time.Duration{ms, 4 * ms, 20 * ms, 100 * ms, 74 * ms}, pauses)
	})
}

func TestACallSharesTheOutageOfItsQueueUntilItHasOneOfItsOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c retry.Counter
		queueAsks := clock.Now()
		time.Sleep(time.Second)
		called := clock.Now()
		c.Share(queueAsks, called)
		time.Sleep(5 * time.Second)
		c.Share(0, called)
		require.Zero(t, c.Outage())
		c.Share(queueAsks, called)
		require.Equal(t, 5*time.Second, c.Outage())

		c.Record(failed(retry.Unanswered))
		time.Sleep(time.Second)
		c.Share(0, called)
		require.Equal(t, 6*time.Second, c.Outage())

		c.Record(failed(retry.Held))
		require.Zero(t, c.Outage())
	})
}
