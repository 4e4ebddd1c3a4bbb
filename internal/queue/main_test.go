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
	tb       *table
	cancel   context.CancelFunc
	turns    chan queue.Turn // not nil while Next runs
	progress queue.Progress[string]
}

// join adds a caller for a plain lock on "k" with 1,000 retries, unless changes say otherwise.
func (tb *table) join(name string, changes ...func(*queue.Caller)) *caller {
	ctx, cancel := context.WithCancel(tb.t.Context())
	spec := queue.Caller{
		Context: ctx, Key: "k", Mode: queue.Mode{Permits: 1}, TTL: time.Minute,
		Limit: retry.Limit{NodeTimeout: 200 * ms, Retries: 1000, Outage: retry.Forever},
	}
	for _, change := range changes {
		change(&spec)
	}
	c := &caller{tb: tb, cancel: cancel}
	tb.Join(&c.Waiter, name, spec)
	return c
}

func reader(c *queue.Caller) { c.Mode.Shared = true }

func permits(c *queue.Caller) { c.Mode.Permits = 5 }

func retries(n int) func(*queue.Caller) { return func(c *queue.Caller) { c.Retries = n } }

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

// failed notes a failed attempt of the caller.
func (c *caller) failed(cause retry.Cause, result string) {
	c.progress.Attempts++
	c.progress.Start, c.progress.Last = clock.Now(), queue.Failure[string]{Cause: cause, Result: result}
}

// fails reports a failed attempt of the head, which asks to try again in an hour.
func (c *caller) fails(cause retry.Cause, result string) {
	c.failed(cause, result)
	c.Retry(c.progress, time.Hour, func() func() {
		c.tb.subscriptions++
		return func() { c.tb.subscriptions-- }
	})
}

func (c *caller) succeeds(spare ...int) { c.Succeed(clock.Now(), spare) }

func (c *caller) givesUp() queue.Progress[string] {
	p, _ := c.GiveUp(c.progress)
	return p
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
