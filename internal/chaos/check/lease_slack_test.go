package check_test

import (
	"testing"
	"time"

	"github.com/lilith/distlock/chaos/history"
)

func TestSlackDoesNotExcuseAGrantThatOutlastsItsKeys(t *testing.T) {
	a := acquired("c1", "a", 10*ms, 1) // The TTL is 100 ms.
	until := func(end int) history.Op {
		return with(a, func(o *history.Op) { o.Until = time.Duration(end) * ms })
	}
	l := limits
	l.Slack = 250 * ms
	run(t, l, []testCase{
		{"within its TTL", "", historyOf(a)},
		{"for three times its TTL", "I7", historyOf(until(310))},
		{"without its grace", "I7", historyOf(with(a, func(o *history.Op) { o.Grace = 40 * ms }))},
		{"with an end that was read after a renewal", "", historyOf(until(147), extended("c1", 50*ms))},
	})
}
