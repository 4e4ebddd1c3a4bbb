package check_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/check"
)

const ms = time.Millisecond

// limits are for leases of 100 ms and no delays.
var limits = history.Limits{LongestTTL: 100 * ms}

// acquired returns an acquisition of k for 100 ms that took 1 ms.
func acquired(client, token string, at time.Duration, fencing int64) history.Op {
	return history.Op{
		Client: client, Kind: history.OpAcquire, Key: "k", Start: at - ms, End: at, Outcome: history.Done,
		Token: token, Fencing: fencing, TTL: 100 * ms, Until: at + 96*ms, Attempts: 1,
	}
}

// handedOver returns an acquisition with token b by another worker of c1, which waited from time 0 and
// got the lock by a hand-over at 50 ms.
func handedOver(fencing int64) history.Op {
	o := acquired("c1", "b", 50*ms, fencing)
	o.Start, o.Worker, o.Attempts = 0, 2, 5
	return o
}

// op returns an operation of 1 ms on a lease.
func op(kind history.OpKind, client, token string, at time.Duration, outcome history.Outcome) history.Op {
	return history.Op{
		Client: client, Kind: kind, Key: "k", Start: at, End: at + ms, Outcome: outcome, Token: token,
	}
}

// extended returns an extension of lease a.
func extended(client string, at time.Duration) history.Op {
	o := op(history.OpExtend, client, "a", at, history.Done)
	o.TTL, o.Until = 100*ms, at+97*ms
	return o
}

// released returns a release of lease a by c1.
func released(at time.Duration) history.Op {
	return op(history.OpRelease, "c1", "a", at, history.Done)
}

func faultOf(row history.Row, breaks history.Assumption, start, end time.Duration) history.Injection {
	return history.Injection{Row: row, Fault: row.String(), Node: "node-1", Breaks: breaks, Start: start, End: end}
}

func paused(client string, start, end time.Duration) history.Injection {
	return history.Injection{Row: history.ClientPause, Fault: "pause", Client: client, Start: start, End: end}
}

func historyOf(parts ...any) *history.History {
	h := &history.History{Elapsed: time.Hour}
	for _, p := range parts {
		switch p := p.(type) {
		case history.Op:
			h.Ops = append(h.Ops, p)
		case history.Injection:
			h.Injections = append(h.Injections, p)
		case []history.Vote:
			h.Votes = append(h.Votes, p...)
		case history.Sighting:
			h.Sightings = append(h.Sightings, p)
		case history.Level:
			h.Levels = append(h.Levels, p)
		case history.Erasure:
			h.Erased = append(h.Erased, p)
		default:
			panic(fmt.Sprintf("unexpected type %T", p))
		}
	}
	return h
}

func with(o history.Op, change func(*history.Op)) history.Op {
	change(&o)
	return o
}

// violatedInvariants returns the names of the violated invariants, without duplicates.
func violatedInvariants(v history.Verdict) []string {
	var names []string
	seen := make(map[string]bool)
	for _, x := range v.Violations {
		if !seen[x.Invariant] {
			seen[x.Invariant] = true
			names = append(names, x.Invariant)
		}
	}
	return names
}

type testCase struct {
	name string
	want string // the violated invariant, or ""
	h    *history.History
}

// run checks that each history has exactly the expected violation.
func run(t *testing.T, l history.Limits, cases []testCase) {
	t.Helper()
	for _, tt := range cases {
		t.Run(tt.name, func(t *testing.T) {
			v := check.Invariants(tt.h, l)
			if tt.want == "" {
				require.Empty(t, v.Violations)
				return
			}
			require.Equal(t, []string{tt.want}, violatedInvariants(v), "%+v", v.Violations)
			require.Len(t, v.Violations, 1)
			require.NotContains(t, v.Violations[0].Text, "%!")
			require.Equal(t, v, check.Invariants(tt.h, l), "the result must be deterministic")
		})
	}
}

func TestEmptyHistoryHasNoViolations(t *testing.T) {
	require.Equal(t, history.Verdict{}, check.Invariants(&history.History{}, history.Limits{}))
}

func TestViolationsAreSortedAndLimited(t *testing.T) {
	h := historyOf()
	for i := range 150 {
		h.Ops = append(h.Ops, with(acquired("c", fmt.Sprint(i), time.Duration(1000-i)*time.Second, int64(1000-i)),
			func(o *history.Op) {
				o.Bound, o.Start = ms, o.End-2*ms
			}))
	}
	v := check.Invariants(h, limits)
	require.Len(t, v.Violations, 101)
	require.Equal(t, 851*time.Second, v.Violations[0].At)
	require.Equal(t, "and 50 more times", v.Violations[100].Text)
	require.Equal(t, []string{"I8"}, violatedInvariants(v))
}
