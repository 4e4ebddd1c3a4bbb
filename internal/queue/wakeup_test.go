package queue_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/queue"
	"github.com/lilith/distlock/internal/retry"
)

func TestAReportOfAFreeLockCountsAfterAReleaseOrIfItWasHeld(t *testing.T) {
	for _, c := range []struct {
		cause    retry.Cause
		released bool
		wait     time.Duration
	}{
		{retry.Held, false, 0},
		{retry.Completed, false, 0},
		{retry.Split, true, 0},
		{retry.Split, false, time.Hour},
		{retry.Unanswered, false, time.Hour},
	} {
		withTable(t, func(_ *testing.T, tb *table) {
			head := tb.join("head")
			head.gets(queue.Attempt, 0)
			head.fails(c.cause, "")
			head.sleeps()
			tb.Notified("k", c.released)
			head.gets(queue.Attempt, c.wait)
			head.succeeds()
		})
	}
}

func TestAReleaseEndsTheSleepOfTheHeadAndIsNotMissedDuringAnAttempt(t *testing.T) {
	withTable(t, func(_ *testing.T, tb *table) {
		head := tb.join("head")
		head.gets(queue.Attempt, 0)
		tb.Released("k", false, 0)
		head.fails(retry.Held, "")
		head.gets(queue.Attempt, 0)
		head.fails(retry.Held, "")
		head.sleeps()
		tb.Released("k", false, 0)
		head.gets(queue.Attempt, 0)
		head.succeeds()
	})
}

func TestOnlyTheFourOldestOfSeparateCallersAreWoken(t *testing.T) {
	withTable(t, func(_ *testing.T, tb *table) {
		tb.SameKeys = func(_, _ context.Context) bool { return false }
		var callers []*caller
		for range 6 {
			c := tb.join("")
			c.gets(queue.Attempt, 0)
			c.fails(retry.Held, "")
			callers = append(callers, c)
		}
		tb.Wake("k")
		for _, c := range callers[:4] {
			c.gets(queue.Attempt, 0)
			c.succeeds()
		}
		for _, c := range callers[4:] {
			c.sleeps()
		}
		cancelAll(callers[4:]...)
	})
}

func TestAHeadSleepsUntilTheResultOfItsHandOver(t *testing.T) {
	withTable(t, func(t *testing.T, tb *table) {
		head := tb.join("head")
		head.gets(queue.Attempt, 0)
		head.fails(retry.Held, "")
		call, _ := tb.Head("k")
		require.Equal(t, "head", call)
		require.True(t, head.BeginHandOver(func() {}))
		require.False(t, head.BeginHandOver(func() {}), "a second holder")
		time.AfterFunc(time.Hour, func() { head.FinishHandOver() })
		head.gets(queue.HandedOver, time.Hour)
		head.givesUp()
	})
}

func TestAHeadLeavesAHandOverWhenItsContextEnds(t *testing.T) {
	withTable(t, func(t *testing.T, tb *table) {
		head, follower := tb.join("head"), tb.join("follower")
		head.gets(queue.Attempt, 0)
		head.fails(retry.Held, "")
		require.True(t, head.BeginHandOver(func() {}))
		time.AfterFunc(time.Second, head.cancel)
		head.gets(queue.Over, time.Second)
		head.givesUp()
		require.False(t, head.FinishHandOver(), "the holder must release the grant")
		follower.gets(queue.Attempt, 0)
		follower.givesUp()
	})
}

func TestOnlyTheWaitingHeadOfTheOnlyQueueGetsAHandOver(t *testing.T) {
	withTable(t, func(t *testing.T, tb *table) {
		head, follower := tb.join("head"), tb.join("follower")
		head.gets(queue.Attempt, 0)
		require.False(t, head.BeginHandOver(func() {}), "it asks for itself")
		head.fails(retry.Held, "")
		require.False(t, follower.BeginHandOver(func() {}))

		other := tb.join("other", reader)
		other.gets(queue.Attempt, 0)
		other.fails(retry.Held, "")
		require.False(t, head.BeginHandOver(func() {}), "a reader waits too")
		require.False(t, other.BeginHandOver(func() {}), "a writer waits too")
		cancelAll(other)

		head.cancel()
		require.False(t, head.BeginHandOver(func() {}), "its context has ended")
		cancelAll(head, follower)
		require.False(t, follower.BeginHandOver(func() {}), "it has left")
	})
}
