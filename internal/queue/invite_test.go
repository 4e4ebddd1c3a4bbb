package queue_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/queue"
	"github.com/lilith/distlock/internal/retry"
)

func TestFollowersAreInvitedUntilACallerIsRefused(t *testing.T) {
	withTable(t, func(t *testing.T, tb *table) {
		head, early := tb.join("head", reader), tb.join("early", reader)
		head.gets(queue.Attempt, 0)
		require.False(t, early.gets(queue.Invited, 0).Queued)
		head.fails(retry.Held, "")
		early.WakeAfter(retry.Forever)
		late := tb.join("late", reader)
		early.sleeps()
		late.sleeps()

		head.gets(queue.Attempt, 100*ms)
		head.succeeds()
		for _, c := range []*caller{early, late} {
			turn := c.gets(queue.Invited, 0)
			require.True(t, turn.Overtakes, "it has waited for the same turn as the head")
			require.True(t, turn.Queued)
			c.succeeds()
		}
	})
}

func TestEachSparePermitGoesToOneFollower(t *testing.T) {
	withTable(t, func(t *testing.T, tb *table) {
		head := tb.join("head", permits)
		head.gets(queue.Attempt, 0)
		head.fails(retry.Held, "")
		a, b, c := tb.join("a", permits), tb.join("b", permits), tb.join("c", permits)
		head.gets(queue.Attempt, 100*ms)
		head.succeeds(4, 2)
		require.Equal(t, new(4), a.gets(queue.Invited, 0).Spare)
		require.Equal(t, new(2), b.gets(queue.Invited, 0).Spare)
		require.Nil(t, c.gets(queue.Attempt, 0).Spare)

		a.WakeAfter(retry.Forever)
		b.succeeds()
		c.succeeds()
		require.Nil(t, a.gets(queue.Attempt, 0).Spare)
		a.succeeds()
	})
}

func TestANestedReaderAsksForItselfAfterEachFailureOfTheHead(t *testing.T) {
	withTable(t, func(_ *testing.T, tb *table) {
		head := tb.join("head", reader)
		head.gets(queue.Attempt, 0)
		head.fails(retry.Held, "")
		nested := tb.join("nested", reader, func(c *queue.Caller) { c.Overtakes = true })
		for range 2 {
			nested.gets(queue.Invited, 0)
			nested.WakeAfter(retry.Forever)
			nested.sleeps()
			head.failsAgain(retry.Held, "")
		}
		nested.gets(queue.Invited, 0)
		nested.succeeds()
		cancelAll(head)
	})
}
