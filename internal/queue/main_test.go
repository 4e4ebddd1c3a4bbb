package queue_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/queue"
	"github.com/lilith/distlock/internal/retry"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m)
}

const ms = time.Millisecond

// A table has calls that are names, and results that are texts.
type table struct {
	queue.Table[string, string]
	t             *testing.T
	close         func()
	subscriptions int // that have not been ended
}

// withTable runs test on virtual time, with a backoff from 100 ms to 10 s. The test must make all its
// callers leave.
func withTable(t *testing.T, test func(t *testing.T, tb *table)) {
	synctest.Test(t, func(t *testing.T) {
		open, cancel := context.WithCancel(context.Background())
		tb := &table{t: t, close: cancel}
		tb.Backoff, tb.Open = retry.Backoff{First: 100 * ms, Max: 10 * time.Second}, open
		test(t, tb)
		require.Zero(t, tb.Queues())
		require.Zero(t, tb.subscriptions)
	})
}

// A caller plays the goroutine of a call, one step at a time.
type caller struct {
	queue.Waiter[string, string]
	tb     *table
	cancel context.CancelFunc
	turns  chan queue.Turn // not nil while Next runs
}

// join adds a caller for a plain lock on "k", unless changes say otherwise. A follower plans to wait for ever.
func (tb *table) join(name string, changes ...func(*queue.Caller)) *caller {
	ctx, cancel := context.WithCancel(tb.t.Context())
	spec := queue.Caller{
		Context: ctx, Key: "k", Mode: queue.Mode{Permits: 1}, TTL: time.Minute,
		Limit: &retry.Limit{NodeTimeout: 200 * ms, Until: retry.Never, MaxHang: retry.Forever},
	}
	for _, change := range changes {
		change(&spec)
	}
	spec.SetDeadline(spec.Context)
	c := &caller{tb: tb, cancel: cancel}
	tb.Join(&c.Waiter, name, spec)
	if c.IsPlanning() {
		c.WakeAfter(retry.Forever)
	}
	return c
}

func reader(c *queue.Caller) { c.Mode.Shared = true }

func permits(c *queue.Caller) { c.Mode.Permits = 5 }

// sleeps calls Next in the background, and requires that it blocks for now.
func (c *caller) sleeps() {
	c.tb.t.Helper()
	c.callNext()
	synctest.Wait()
	require.Empty(c.tb.t, c.turns, "it is the caller's turn")
}

func (c *caller) callNext() {
	if c.turns == nil {
		turns := make(chan queue.Turn, 1)
		c.turns = turns
		go func() { turns <- c.Next() }()
	}
}

// gets requires that the caller's next turn has the given state, and comes after d.
func (c *caller) gets(state queue.State, d time.Duration) queue.Turn {
	c.tb.t.Helper()
	began := time.Now()
	c.callNext()
	turn := <-c.turns
	c.turns = nil
	require.Equal(c.tb.t, state, turn.State)
	require.Equal(c.tb.t, d, time.Since(began))
	return turn
}

// failed reports a failed attempt of the head, which has not planned yet.
func (c *caller) failed(cause retry.Cause, result string) {
	c.Fail(queue.Failure[string]{Cause: cause, Start: clock.Now(), Result: result})
}

// fails reports a failed attempt of the head, which subscribes and plans to try again in an hour.
func (c *caller) fails(cause retry.Cause, result string) {
	c.failed(cause, result)
	c.tb.subscriptions++
	c.KeepSubscription(func() { c.tb.subscriptions-- })
	c.WakeAfter(time.Hour)
}

// failsAgain wakes the head, whose attempt then fails.
func (c *caller) failsAgain(cause retry.Cause, result string) {
	c.tb.t.Helper()
	c.tb.Wake("k")
	c.gets(queue.Attempt, 0)
	c.fails(cause, result)
}

func (c *caller) succeeds(spare ...int) { c.Succeed(clock.Now(), spare) }

func (c *caller) givesUp() queue.Failure[string] {
	last, _, _ := c.GiveUp()
	return last
}

// cancelAll ends the waits of callers, and makes them leave.
func cancelAll(callers ...*caller) {
	for _, c := range callers {
		c.cancel()
	}
	for _, c := range callers {
		c.callNext()
		<-c.turns
		c.givesUp()
	}
}
