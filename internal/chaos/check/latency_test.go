package check_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/check"
)

// timedOp returns an operation on key k.
func timedOp(kind history.OpKind, client string, start, took time.Duration, outcome history.Outcome) history.Op {
	return history.Op{Kind: kind, Client: client, Key: "k", Start: start, End: start + took, Outcome: outcome, Token: client}
}

func TestLatencies(t *testing.T) {
	h := &history.History{Injections: []history.Injection{
		{Row: history.SlowNode, Node: "node-1", Start: time.Second, End: 2 * time.Second},
		{Row: history.ClientPause, Client: "c2", End: time.Second},
	}}
	for i := range 100 {
		h.Ops = append(h.Ops, timedOp(history.OpAcquire, "c1", time.Duration(i)*ms, time.Duration(i+1)*ms, history.Held))
	}
	h.Ops = append(h.Ops,
		timedOp(history.OpAcquire, "c1", 990*ms, 10*ms, history.Done),
		timedOp(history.OpAcquire, "c2", 0, 20*ms, history.Done),
		timedOp(history.OpAcquire, "c1", 0, time.Second, history.Unknown),
		timedOp(history.OpRelease, "c1", 2001*ms, 3*ms, history.Done),
	)
	require.Equal(t, []history.Latency{
		{Kind: history.OpAcquire, Count: 100, P50: 50 * ms, P90: 90 * ms, P99: 99 * ms, Max: 100 * ms},
		{Kind: history.OpAcquire, Faulty: true, Count: 2, P50: 10 * ms, P90: 20 * ms, P99: 20 * ms, Max: 20 * ms},
		{Kind: history.OpRelease, Count: 1, P50: 3 * ms, P90: 3 * ms, P99: 3 * ms, Max: 3 * ms},
	}, check.Latencies(h))
	require.Empty(t, check.Latencies(&history.History{}))
}

func TestLatenciesLeaveOutWaitsAndWork(t *testing.T) {
	h := &history.History{Ops: []history.Op{
		{Kind: history.OpAcquire, End: ms, Outcome: history.Done, Attempts: 1},
		{Kind: history.OpAcquire, End: time.Second, Outcome: history.Done, Attempts: 2},
		{Kind: history.OpAcquire, End: time.Second, Outcome: history.Done, Attempts: 1, Waited: true},
		{Kind: history.OpAcquire, End: time.Second, Outcome: history.Done, Attempts: 1, Resumed: true},
		{Kind: history.OpOnce, End: time.Second, Outcome: history.Done},
		{Kind: history.OpRun, End: time.Second, Outcome: history.Done},
		{Kind: history.OpDetach, Outcome: history.Done},
	}}
	require.Equal(t, []history.Latency{{Kind: history.OpAcquire, Count: 1, P50: ms, P90: ms, P99: ms, Max: ms}}, check.Latencies(h))
}

func TestCountsHaveEachKindOfLease(t *testing.T) {
	require.Equal(t, map[string]int{
		"ops": 6, "acquired": 4, "shared leases": 1, "permits": 1, "group leases": 1, "resumed": 1, "leases with grace": 1,
		"refused": 1, "lost": 1,
	}, check.Counts(&history.History{Ops: []history.Op{
		{Kind: history.OpAcquire, Outcome: history.Done, Shared: true},
		{Kind: history.OpAcquire, Outcome: history.Held, Shared: true},
		{Kind: history.OpAcquire, Outcome: history.Done, Permits: 2},
		{Kind: history.OpAcquire, Outcome: history.Done, Grouped: true, Grace: ms},
		{Kind: history.OpAcquire, Outcome: history.Done, Resumed: true},
		{Kind: history.OpAcquire, Outcome: history.Lost, Resumed: true},
	}}))
}

func TestCounts(t *testing.T) {
	require.Equal(t, map[string]int{
		"ops": 10, "acquired": 1, "refused": 1, "unavailable": 1, "renewed": 1, "lost": 1, "signals": 1,
		"released": 1, "stale writes refused": 1, "opens": 1, "lost updates": 1,
		"faults": 2, "fault frozen": 1, "fault crash": 1, "faults failed": 1,
	}, check.Counts(&history.History{
		Ops: []history.Op{
			timedOp(history.OpAcquire, "c1", 10*ms, ms, history.Done),
			timedOp(history.OpAcquire, "c2", 10*ms, ms, history.Held), timedOp(history.OpAcquire, "c2", 10*ms, ms,
				history.Unavailable),
			timedOp(history.OpRenew, "c1", 20*ms, ms, history.Done), timedOp(history.OpRenew, "c1", 30*ms, ms, history.Lost),
			timedOp(history.OpRelease, "c1", 40*ms, ms, history.Lost), timedOp(history.OpSignal, "c1", 40*ms, ms, history.Lost),
			timedOp(history.OpRelease, "c2", 40*ms, ms, history.Done),
			timedOp(history.OpOpen, "c2", 40*ms, ms, history.Done), timedOp(history.OpWrite, "c1", 40*ms, ms, history.Stale),
		},
		Injections: []history.Injection{
			{Row: history.NodeFrozen},
			{Row: history.NodeCrash},
			{Row: history.SlowNode, Err: "refused"},
		},
		Erased: []history.Erasure{{Key: "k", Value: 1, By: 2}},
	}))
}
