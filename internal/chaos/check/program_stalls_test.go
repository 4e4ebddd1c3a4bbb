package check_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/check"
	"github.com/lilith/distlock/internal/chaos/stall"
)

func TestAStallExcusesOnlyTheDelayThatItCanHaveCaused(t *testing.T) {
	first := acquired("c1", "a", 10*ms, 1) // it ends at 106 ms
	stopped := []stall.Stall{{Start: 50 * ms, End: 3000 * ms}}
	work := func(start, end time.Duration) []check.Section {
		return []check.Section{{Client: "c1", Key: "k", Start: start, End: end, Next: 2}}
	}
	signal := []history.Op{op(history.OpSignal, "c1", "a", 3000*ms, history.Lost)}
	for name, c := range map[string]struct {
		stalls   []stall.Stall
		sections []check.Section
		ops      []history.Op
		failure  string // a regular expression; "" if the test passes
	}{
		"work that stops after the stall":   {stopped, work(20*ms, 3900*ms), nil, ""},
		"work that begins after the stall":  {stopped, work(3001*ms, 3002*ms), nil, ""},
		"a signal after the stall":          {stopped, nil, signal, ""},
		"a release whose hook ran too late": {stopped, nil, []history.Op{released(3000 * ms)}, ""},
		"a late signal without a stall":     {nil, nil, signal, "signalled in time"},
		"work that goes on": {
			stopped, work(20*ms, 4100*ms), nil, "(?s)ran without the lock.*use Do.*stalled 1 time",
		},
		"two stalls in a row": {
			append([]stall.Stall{stopped[0]}, stall.Stall{Start: 3100 * ms, End: 5000 * ms}), work(20*ms, 5500*ms), nil, "",
		},
		"a stall at another time": {
			[]stall.Stall{{Start: 5000 * ms, End: 9000 * ms}}, work(20*ms, 2000*ms), nil, "ran without the lock",
		},
		"an overlap after the stall": {
			stopped,
			append(work(20*ms, 3050*ms), check.Section{Client: "c2", Key: "k", Start: 3020 * ms, End: 3030 * ms, Next: 2}),
			[]history.Op{acquired("c2", "b", 3010*ms, 2)},
			"(?s)overlap.*a stall took its time to stop.*from 50ms to 3s",
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := &history.History{Ops: append([]history.Op{first}, c.ops...), Elapsed: 10 * time.Second}
			message, ok := check.Program{History: h, Sections: c.sections, Stalls: c.stalls}.Verify()
			require.Equal(t, c.failure == "", ok, message)
			require.Regexp(t, c.failure, message)
		})
	}
}
