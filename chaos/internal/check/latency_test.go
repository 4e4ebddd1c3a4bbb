package check_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos"
)

// timedOp returns an operation on key k.
func timedOp(kind chaos.OpKind, client string, start, took time.Duration, outcome chaos.Outcome) chaos.Op {
	return chaos.Op{Kind: kind, Client: client, Key: "k", Start: start, End: start + took, Outcome: outcome, Token: client}
}

func TestLatencies(t *testing.T) {
	h := &chaos.History{Injections: []chaos.Injection{
		{Row: chaos.SlowNode, Node: "node-1", Start: time.Second, End: 2 * time.Second},
		{Row: chaos.ClientPause, Client: "c2", End: time.Second},
	}}
	for i := range 100 {
		h.Ops = append(h.Ops, timedOp(chaos.OpAcquire, "c1", time.Duration(i)*ms, time.Duration(i+1)*ms, chaos.Held))
	}
	h.Ops = append(h.Ops,
		timedOp(chaos.OpAcquire, "c1", 990*ms, 10*ms, chaos.Done),
		timedOp(chaos.OpAcquire, "c2", 0, 20*ms, chaos.Done),
		timedOp(chaos.OpAcquire, "c1", 0, time.Second, chaos.Unknown),
		timedOp(chaos.OpRelease, "c1", 2001*ms, 3*ms, chaos.Done),
	)
	require.Equal(t, []chaos.Latency{
		{Kind: chaos.OpAcquire, Count: 100, P50: 50 * ms, P90: 90 * ms, P99: 99 * ms, Max: 100 * ms},
		{Kind: chaos.OpAcquire, Faulty: true, Count: 2, P50: 10 * ms, P90: 20 * ms, P99: 20 * ms, Max: 20 * ms},
		{Kind: chaos.OpRelease, Count: 1, P50: 3 * ms, P90: 3 * ms, P99: 3 * ms, Max: 3 * ms},
	}, chaos.Latencies(h))
	require.Empty(t, chaos.Latencies(&chaos.History{}))
}

func TestLatenciesLeaveOutWaitsAndWork(t *testing.T) {
	h := &chaos.History{Ops: []chaos.Op{
		{Kind: chaos.OpAcquire, End: ms, Outcome: chaos.Done, Attempts: 1},
		{Kind: chaos.OpAcquire, End: time.Second, Outcome: chaos.Done, Attempts: 2},
		{Kind: chaos.OpAcquire, End: time.Second, Outcome: chaos.Done, Attempts: 1, Waited: true},
		{Kind: chaos.OpAcquire, End: time.Second, Outcome: chaos.Done, Attempts: 1, Resumed: true},
		{Kind: chaos.OpOnce, End: time.Second, Outcome: chaos.Done},
		{Kind: chaos.OpRun, End: time.Second, Outcome: chaos.Done},
		{Kind: chaos.OpDetach, Outcome: chaos.Done},
	}}
	require.Equal(t, []chaos.Latency{{Kind: chaos.OpAcquire, Count: 1, P50: ms, P90: ms, P99: ms, Max: ms}}, chaos.Latencies(h))
}

func TestCountsHaveEachKindOfLease(t *testing.T) {
	require.Equal(t, map[string]int{
		"ops": 6, "acquired": 4, "shared leases": 1, "permits": 1, "group leases": 1, "resumed": 1, "leases with grace": 1,
		"refused": 1, "lost": 1,
	}, chaos.Counts(&chaos.History{Ops: []chaos.Op{
		{Kind: chaos.OpAcquire, Outcome: chaos.Done, Shared: true},
		{Kind: chaos.OpAcquire, Outcome: chaos.Held, Shared: true},
		{Kind: chaos.OpAcquire, Outcome: chaos.Done, Permits: 2},
		{Kind: chaos.OpAcquire, Outcome: chaos.Done, Grouped: true, Grace: ms},
		{Kind: chaos.OpAcquire, Outcome: chaos.Done, Resumed: true},
		{Kind: chaos.OpAcquire, Outcome: chaos.Lost, Resumed: true},
	}}))
}

func TestCounts(t *testing.T) {
	require.Equal(t, map[string]int{
		"ops": 10, "acquired": 1, "refused": 1, "unavailable": 1, "renewed": 1, "lost": 1, "signals": 1,
		"released": 1, "stale writes refused": 1, "opens": 1, "lost updates": 1,
		"faults": 2, "fault frozen": 1, "fault crash": 1, "faults failed": 1,
	}, chaos.Counts(&chaos.History{
		Ops: []chaos.Op{
			timedOp(chaos.OpAcquire, "c1", 10*ms, ms, chaos.Done),
			timedOp(chaos.OpAcquire, "c2", 10*ms, ms, chaos.Held), timedOp(chaos.OpAcquire, "c2", 10*ms, ms, chaos.Unavailable),
			timedOp(chaos.OpRenew, "c1", 20*ms, ms, chaos.Done), timedOp(chaos.OpRenew, "c1", 30*ms, ms, chaos.Lost),
			timedOp(chaos.OpRelease, "c1", 40*ms, ms, chaos.Lost), timedOp(chaos.OpSignal, "c1", 40*ms, ms, chaos.Lost),
			timedOp(chaos.OpRelease, "c2", 40*ms, ms, chaos.Done),
			timedOp(chaos.OpOpen, "c2", 40*ms, ms, chaos.Done), timedOp(chaos.OpWrite, "c1", 40*ms, ms, chaos.Stale),
		},
		Injections: []chaos.Injection{{Row: chaos.NodeFrozen}, {Row: chaos.NodeCrash}, {Row: chaos.SlowNode, Err: "refused"}},
		Erased:     []chaos.Erasure{{Key: "k", Value: 1, By: 2}},
	}))
}
