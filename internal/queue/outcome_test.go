package queue_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/queue"
	"github.com/lilith/distlock/internal/retry"
)

func TestAFailureEndsTheWaitsOfTheFollowersThatItStops(t *testing.T) {
	withTable(t, func(t *testing.T, tb *table) {
		head := tb.join("head")
		stopped := tb.join("once", func(c *queue.Caller) { c.Stop.OnCompleted = true })
		plain := tb.join("plain")
		head.gets(queue.Attempt, 0)
		head.fails(retry.Completed, "done by another owner")
		stopped.gets(queue.Over, 0)
		plain.sleeps()

		head.gets(queue.Attempt, 100*ms)
		head.fails(retry.Held, "a later result")
		require.Equal(t, "done by another owner", stopped.givesUp().Last.Result)

		head.gets(queue.Attempt, 200*ms)
		head.fails(retry.Rejected, "no permission")
		plain.gets(queue.Over, 0)
		p := plain.givesUp()
		require.Equal(t, "no permission", p.Last.Result)
		require.Equal(t, 3, p.Attempts)
		cancelAll(head)
	})
}

func TestASuccessThatWasAskedForBeforeACallerJoinedIsNotItsResult(t *testing.T) {
	withTable(t, func(t *testing.T, tb *table) {
		head := tb.join("head")
		head.gets(queue.Attempt, 0)
		head.failed(retry.Completed, "done")
		time.Sleep(ms) // the answer is on its way
		late := tb.join("late")
		head.Retry(head.progress, time.Hour, func() func() { return nil })
		late.cancel()
		late.gets(queue.Over, 0)
		require.Equal(t, queue.Failure[string]{Cause: retry.Held}, late.givesUp().Last)
		cancelAll(head)
	})
}

func TestAFollowerOfAHolderLearnsThatTheLockIsHeld(t *testing.T) {
	withTable(t, func(t *testing.T, tb *table) {
		head, follower := tb.join("head"), tb.join("follower")
		head.gets(queue.Attempt, 0)
		head.fails(retry.Unanswered, "an outage")
		head.gets(queue.Attempt, 100*ms)
		head.succeeds()
		follower.cancel()
		follower.gets(queue.Over, 0)
		require.Equal(t, queue.Failure[string]{Cause: retry.Held}, follower.givesUp().Last)
	})
}

func TestTheNextHeadTriesAtOnceAndInheritsSubscriptionAndAnnouncement(t *testing.T) {
	withTable(t, func(t *testing.T, tb *table) {
		head, next := tb.join("head"), tb.join("next")
		head.gets(queue.Attempt, 0)
		head.Announce("token")
		head.fails(retry.Held, "")
		head.gets(queue.Attempt, 100*ms)
		head.failed(retry.Held, "")
		_, announcement := head.GiveUp(head.progress)
		require.Empty(t, announcement)
		require.Equal(t, 1, tb.subscriptions)

		require.Equal(t, "token", next.gets(queue.Attempt, 0).Announcement)
		next.fails(retry.Held, "")
		require.Equal(t, 1, tb.subscriptions)
		next.cancel()
		next.gets(queue.Over, 0)
		_, announcement = next.GiveUp(next.progress)
		require.Equal(t, "token", announcement)
	})
}

func TestAHeadThatGetsTheLockMustWithdrawTheAnnouncement(t *testing.T) {
	withTable(t, func(t *testing.T, tb *table) {
		head, next := tb.join("head"), tb.join("next")
		head.gets(queue.Attempt, 0)
		head.Announce("token")
		require.Equal(t, "token", head.Succeed(clock.Now(), nil))
		require.Empty(t, next.gets(queue.Attempt, 100*ms).Announcement)
		next.succeeds()
	})
}

func TestAnAttemptThatTheContextCutShortIsNotShared(t *testing.T) {
	withTable(t, func(t *testing.T, tb *table) {
		head, next := tb.join("head"), tb.join("next")
		head.gets(queue.Attempt, 0)
		head.cancel()
		head.failed(retry.Unanswered, "cancelled")
		head.givesUp()
		next.cancel()
		next.gets(queue.Over, 0)
		require.Zero(t, next.givesUp())
	})
}

func TestAFollowerWaitsAsLongAsItsOwnRetriesWouldTake(t *testing.T) {
	withTable(t, func(_ *testing.T, tb *table) {
		head, follower := tb.join("head"), tb.join("follower", retries(3))
		for range 50 { // wake-ups cause attempts, which do not use up the budget
			head.gets(queue.Attempt, 0)
			head.fails(retry.Held, "")
			follower.sleeps()
			tb.Wake("k")
		}
		head.gets(queue.Attempt, 0)
		time.Sleep(30 * ms) // the time of attempts is added
		head.fails(retry.Held, "")
		follower.gets(queue.Over, (100+100+200+400)*ms) // the first backoff stands for its first attempt
		follower.givesUp()
		cancelAll(head)
	})
}

func TestAFollowerDoesNotGiveUpWithoutAResult(t *testing.T) {
	withTable(t, func(t *testing.T, tb *table) {
		head, follower := tb.join("head"), tb.join("follower", retries(1))
		head.gets(queue.Attempt, 0)
		follower.sleeps()
		time.Sleep(time.Minute + 50*ms)
		follower.sleeps()
		head.fails(retry.Unanswered, "timeout")
		follower.gets(queue.Over, 50*ms)
		require.Equal(t, "timeout", follower.givesUp().Last.Result)
		cancelAll(head)
	})
}

func TestAHeadWhoseAttemptsCameEarlyTriesOnceMoreWhenItsBudgetEnds(t *testing.T) {
	withTable(t, func(t *testing.T, tb *table) {
		head := tb.join("head", retries(2))
		head.gets(queue.Attempt, 0)
		time.Sleep(10 * ms)
		require.False(t, head.MayGiveUp(false))
		head.progress.OutOfTries = true
		head.fails(retry.Held, "")
		head.gets(queue.Attempt, 300*ms)
		require.True(t, head.MayGiveUp(false))
		head.givesUp()
	})
}
