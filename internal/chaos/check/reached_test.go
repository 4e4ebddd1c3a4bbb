package check_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/check"
)

func TestAFaultCountsOnlyForOperationsThatHaveMetIt(t *testing.T) {
	a, during := acquired("c1", "a", 100*ms, 1), extended("c1", 120*ms)
	write := op(history.OpWrite, "c1", "a", 120*ms, history.Done)
	slow := func(node string) history.Injection {
		return history.Injection{Row: history.SlowNode, Node: node, Start: 115 * ms, End: 125 * ms}
	}
	waited := with(acquired("c1", "b", 300*ms, 2), func(o *history.Op) { o.Start, o.Attempts = 0, 3 })
	for name, c := range map[string]struct {
		h    *history.History
		want string // the only column with a count
	}{
		"its node":     {historyOf(a, during, slow("x")), "extend"},
		"another node": {historyOf(a, during, slow("y")), ""},
		"a node that was down": {
			historyOf(a, during, slow("x"), changed(slow("x"), func(in *history.Injection) { in.Row = history.NodeCrash })), "",
		},
		"the node of its client's other Locker": {historyOf(a, votes(a, history.Done, "z"), during, slow("x")), ""},
		"another time":                          {historyOf(a, extended("c1", 150*ms), slow("x")), ""},
		"a fault that failed":                   {historyOf(a, during, changed(slow("x"), func(in *history.Injection) { in.Err = "no" })), ""},
		"its key":                               {historyOf(a, during, deleted("k", "x")), "extend"},
		"its counter":                           {historyOf(a, during, deleted("{k}:fence", "x")), "extend"},
		"another key":                           {historyOf(a, during, deleted("{k2}:fence", "x")), ""},
		"the first to miss a deleted key":       {historyOf(a, extended("c1", 150*ms), released(160*ms), deleted("k", "x")), "extend"},
		"a write during a fault of a node":      {historyOf(a, write, slow("x")), ""},
		"a write during its client's pause":     {historyOf(a, write, paused("c1", 115*ms, 125*ms)), "fence"},
		"another client's pause":                {historyOf(a, write, paused("c2", 115*ms, 125*ms)), ""},
		"a second release":                      {historyOf(a, released(105*ms), released(120*ms), slow("x")), ""},
		"a call between its attempts":           {historyOf(waited, slow("x")), "wait"},
	} {
		c.h.Nodes = map[string][]string{"c1": {"x"}}
		got := ""
		for column, n := range check.Reached(c.h)[c.h.Injections[0].Row] {
			got += strings.Repeat(history.Column(column).String(), n)
		}
		require.Equal(t, c.want, got, name)
	}
}
