package queue_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/queue"
	"github.com/lilith/distlock/internal/retry"
)

func TestAFollowerPlansAgainWithWhatHasHappenedSinceItJoined(t *testing.T) {
	withTable(t, func(t *testing.T, tb *table) {
		head := tb.join("head")
		head.gets(queue.Attempt, 0)
		time.Sleep(time.Second)
		head.fails(retry.Unanswered, "")

		joined, follower := clock.Now(), tb.join("follower")
		follower.WakeAfter(time.Second)
		head.gets(queue.Attempt, 100*ms)
		time.Sleep(30 * ms)
		head.fails(retry.Held, "")
		tb.Wake("k")
		head.gets(queue.Attempt, 0)
		asked := clock.Now()

		require.Equal(t, asked, follower.gets(queue.Planning, 870*ms).UnansweredSince)
		require.Equal(t, retry.Queue{
			Place: retry.Follower, Cause: retry.Held, BudgetStart: joined.Add(100 * ms), Attempts: 1, Busy: 900 * ms, AskedAt: asked,
		}, follower.Facts())
		follower.givesUp()
		head.givesUp()
	})
}

func TestTheHeadLearnsOfTheNewestFollowerThatNeedsAttempts(t *testing.T) {
	withTable(t, func(t *testing.T, tb *table) {
		head, older := tb.join("head"), tb.join("older")
		head.gets(queue.Attempt, 0)
		head.fails(retry.Held, "")
		newer := tb.join("newer")
		head.failsAgain(retry.Held, "")
		notified := tb.join("notified", func(c *queue.Caller) { c.CanSkipEarlyRetries = true })
		head.gets(queue.Attempt, 100*ms)
		head.failed(retry.Held, "")
		require.Equal(t, 2, head.Facts().NewcomerFailures)
		cancelAll(older, newer, notified)
		head.givesUp()
	})
}

// crowd returns a head whose attempt has failed, and followers whose waits end after a second.
func (tb *table) crowd(n int) (head *caller, followers []*caller) {
	head = tb.join("head")
	head.gets(queue.Attempt, 0)
	head.fails(retry.Held, "")
	for range n {
		followers = append(followers, tb.join("follower", func(c *queue.Caller) { c.Until = clock.Now().Add(time.Second) }))
	}
	return head, followers
}

func TestFromTheThirdWaitThatRunsOutFollowersShareARecentResult(t *testing.T) {
	for age, shares := range map[time.Duration]bool{799 * ms: true, 800 * ms: false} {
		withTable(t, func(t *testing.T, tb *table) {
			head, followers := tb.crowd(4)
			time.Sleep(time.Second - age)
			head.failsAgain(retry.Held, "")
			time.Sleep(age)
			for i, f := range followers {
				require.Equal(t, shares && i >= 2, f.Facts().SkipsLastTry)
				f.givesUp()
			}
			cancelAll(head)
		})
	}
}

func TestAHangUsesUpNoRetriesOfAFollowerHoweverItEnds(t *testing.T) {
	for name, c := range map[string]struct {
		permits int
		ends    func(head *caller)
	}{
		"in a timeout":      {1, func(head *caller) { head.failed(retry.Unanswered, ""); head.givesUp() }},
		"in a refusal":      {1, func(head *caller) { head.failed(retry.Held, ""); head.givesUp() }},
		"in a grant":        {1, func(head *caller) { head.succeeds() }},
		"in a permit":       {2, func(head *caller) { head.succeeds() }},
		"in a cancellation": {1, func(head *caller) { head.givesUp() }},
	} {
		withTable(t, func(t *testing.T, tb *table) {
			mode := func(caller *queue.Caller) { caller.Mode.Permits = c.permits }
			head := tb.join("head", mode)
			head.gets(queue.Attempt, 0)
			time.Sleep(time.Second)
			follower := tb.join("follower", mode)
			before := follower.Facts().BudgetStart
			time.Sleep(3 * time.Second)
			c.ends(head)
			require.Equal(t, 3*time.Second-400*ms, follower.Facts().BudgetStart.Sub(before), name)
			follower.givesUp()
		})
	}
}
