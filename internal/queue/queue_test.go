package queue_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/queue"
	"github.com/lilith/distlock/internal/retry"
)

func TestOnlyTheHeadAsksAndCallersAreServedInOrder(t *testing.T) {
	withTable(t, func(t *testing.T, tb *table) {
		callers := []*caller{tb.join("a"), tb.join("b"), tb.join("c"), tb.join("d")}
		require.True(t, tb.HasWaiters("k"))
		require.False(t, tb.HasWaiters("other"))
		for i, c := range callers {
			require.Equal(t, i > 0, c.gets(queue.Attempt, 0).Queued)
			c.succeeds()
			for _, later := range callers[i+1:] {
				later.sleeps()
			}
			tb.Released("k", false, 0)
		}
		require.False(t, tb.HasWaiters("k"))
	})
}

func TestOtherKeysAndModesHaveQueuesOfTheirOwn(t *testing.T) {
	withTable(t, func(_ *testing.T, tb *table) {
		other := func(c *queue.Caller) { c.Key = "other" }
		callers := []*caller{tb.join("a"), tb.join("b", reader), tb.join("c", permits), tb.join("d", other)}
		for _, i := range []int{1, 0, 3, 2} {
			callers[i].gets(queue.Attempt, 0)
			callers[i].succeeds()
		}
	})
}

func TestANewCallerShortensTheBackoffOfTheHead(t *testing.T) {
	withTable(t, func(_ *testing.T, tb *table) {
		head := tb.join("head")
		head.gets(queue.Attempt, 0)
		head.fails(retry.Held, "")
		head.sleeps()
		follower := tb.join("follower")
		head.gets(queue.Attempt, 100*ms)
		head.fails(retry.Held, "")
		cancelAll(head, follower)
	})
}

func TestTheNextHeadTriesWhenAShortLeaseOfTheLastOneExpires(t *testing.T) {
	withTable(t, func(_ *testing.T, tb *table) {
		head, next := tb.join("head", func(c *queue.Caller) { c.TTL = 20 * ms }), tb.join("next")
		head.gets(queue.Attempt, 0)
		head.succeeds()
		next.gets(queue.Attempt, 21*ms)
		next.succeeds()
	})
}

func TestTheContextOrClosedEndsAWait(t *testing.T) {
	withTable(t, func(_ *testing.T, tb *table) {
		head, cancelled, last := tb.join("head"), tb.join("cancelled"), tb.join("last")
		head.gets(queue.Attempt, 0)
		head.fails(retry.Held, "")
		time.AfterFunc(10*ms, cancelled.cancel)
		cancelled.gets(queue.Over, 10*ms)
		cancelled.givesUp()
		head.sleeps()
		last.sleeps()
		tb.close()
		for _, c := range []*caller{head, last} {
			c.gets(queue.Over, 0)
			c.givesUp()
		}
	})
}
