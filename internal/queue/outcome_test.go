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
		require.Equal(t, "done by another owner", stopped.givesUp().Result)

		head.failsAgain(retry.Rejected, "no permission")
		plain.gets(queue.Over, 0)
		last, attempts, _ := plain.GiveUp()
		require.Equal(t, "no permission", last.Result)
		require.Equal(t, 3, attempts)
		cancelAll(head)
	})
}

func TestASuccessThatWasAskedForBeforeACallerJoinedIsNotItsResult(t *testing.T) {
	withTable(t, func(t *testing.T, tb *table) {
		head := tb.join("head")
		head.gets(queue.Attempt, 0)
		asked := clock.Now()
		time.Sleep(ms) // the answer is on its way
		late := tb.join("late")
		head.Fail(queue.Failure[string]{Cause: retry.Completed, Start: asked, Result: "done"})
		head.WakeAfter(time.Hour)
		late.cancel()
		late.gets(queue.Over, 0)
		require.Equal(t, queue.Failure[string]{Cause: retry.Held}, late.givesUp())
		cancelAll(head)
	})
}

func TestASuccessStopsOnlyTheFollowersThatJoinedBeforeItWasAskedFor(t *testing.T) {
	withTable(t, func(t *testing.T, tb *table) {
		once := func(c *queue.Caller) { c.Stop.OnCompleted = true }
		head, early := tb.join("head"), tb.join("early", once)
		head.gets(queue.Attempt, 0)
		asked := clock.Now()
		time.Sleep(ms) // The answer is on its way, and the period of the success may end meanwhile.
		late := tb.join("late", once)
		head.Fail(queue.Failure[string]{Cause: retry.Completed, Start: asked, Result: "done"})
		head.WakeAfter(time.Hour)

		early.gets(queue.Over, 0)
		require.Equal(t, "done", early.givesUp().Result)
		late.sleeps()
		cancelAll(late, head)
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
		require.Equal(t, queue.Failure[string]{Cause: retry.Held}, follower.givesUp())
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
		_, _, announcement := head.GiveUp()
		require.Empty(t, announcement)
		require.Equal(t, 1, tb.subscriptions)

		require.Equal(t, "token", next.gets(queue.Attempt, 0).Announcement)
		next.fails(retry.Held, "")
		require.Equal(t, 1, tb.subscriptions)
		next.cancel()
		next.gets(queue.Over, 0)
		_, _, announcement = next.GiveUp()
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
		head.givesUp()
		next.cancel()
		next.gets(queue.Over, 0)
		require.Zero(t, next.givesUp())
	})
}
