package check_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/check"
)

func TestWorkingLockHasNoViolations(t *testing.T) {
	for seed := range uint64(30) {
		h := workingHistory(rand.New(rand.NewPCG(seed, 1)), 3, 100)
		v := check.Invariants(h, limits)
		require.Empty(t, v.Violations, "seed %d", seed)
		require.Zero(t, v.Overlaps)
		require.Zero(t, v.LostUpdates)
		require.Positive(t, v.StaleWrites)
	}
}

// A mutation makes one operation of a history wrong. apply returns false if it does not apply to
// operation i. One of the invariants in want must be violated.
type mutation struct {
	name  string
	want  []string
	apply func(h *history.History, i int) bool
}

// next returns the next operation of a kind on the key of operation i, or nil.
func next(h *history.History, i int, kind history.OpKind) *history.Op {
	for j := i + 1; j < len(h.Ops); j++ {
		if h.Ops[j].Kind == kind && h.Ops[j].Key == h.Ops[i].Key {
			return &h.Ops[j]
		}
	}
	return nil
}

var mutations = []mutation{
	{"the next fencing token is not larger", []string{"I2"}, func(h *history.History, i int) bool {
		o := next(h, i, history.OpAcquire)
		if h.Ops[i].Kind != history.OpAcquire || o == nil {
			return false
		}
		o.Fencing = h.Ops[i].Fencing
		return true
	}},
	{"the lease overlaps the next one", []string{"I1"}, func(h *history.History, i int) bool {
		a, b := &h.Ops[i], next(h, i, history.OpAcquire)
		if a.Kind != history.OpAcquire || b == nil {
			return false
		}
		h.Ops = slices.DeleteFunc(h.Ops, func(o history.Op) bool {
			return o.Token == a.Token && (o.Kind == history.OpRelease || o.Kind == history.OpSignal)
		})
		for j := range h.Ops {
			if o := &h.Ops[j]; o.Kind == history.OpAcquire && o.Token == h.Ops[i].Token {
				o.TTL, o.Until = time.Hour, o.End+time.Hour-3*ms
			}
		}
		return true
	}},
	{"a stale write is accepted", []string{"I3"}, func(h *history.History, i int) bool {
		if h.Ops[i].Outcome != history.Stale {
			return false
		}
		h.Ops[i].Outcome = history.Done
		return true
	}},
	{"a release is late", []string{"I5", "I8"}, func(h *history.History, i int) bool {
		h.Ops[i].Start += time.Second
		h.Ops[i].End += time.Second
		return h.Ops[i].Kind == history.OpRelease
	}},
	{"an extension begins after the end", []string{"I6"}, func(h *history.History, i int) bool {
		o := &h.Ops[i]
		o.Start, o.End, o.Until = o.Start+time.Hour, o.End+time.Hour, o.Until+time.Hour
		return o.Kind == history.OpExtend
	}},
	{"an extension lasts too long", []string{"I7"}, func(h *history.History, i int) bool {
		h.Ops[i].Until += 4 * ms
		return h.Ops[i].Kind == history.OpExtend
	}},
	{"an operation takes too long", []string{"I8"}, func(h *history.History, i int) bool {
		o := &h.Ops[i]
		o.End += o.Bound
		return o.Bound > 0
	}},
	{"a signal is late", []string{"I10"}, func(h *history.History, i int) bool {
		o := &h.Ops[i]
		o.End = o.Until + 1
		return o.Kind == history.OpSignal
	}},
	{"an undocumented error", []string{"I12"}, func(h *history.History, i int) bool {
		h.Ops[i].Outcome, h.Ops[i].Err = history.Failed, "EOF"
		return h.Ops[i].Kind == history.OpRelease
	}},
	{"a duplicate owner token", []string{"I2"}, func(h *history.History, i int) bool {
		o := next(h, i, history.OpAcquire)
		if h.Ops[i].Kind != history.OpAcquire || o == nil {
			return false
		}
		o.Token = h.Ops[i].Token
		return true
	}},
}

func TestOneWrongOperationIsFound(t *testing.T) {
	for _, m := range mutations {
		t.Run(m.name, func(t *testing.T) {
			found := 0
			for seed := range uint64(8) {
				r := rand.New(rand.NewPCG(seed, 2))
				h := workingHistory(r, 2, 60)
				for range 50 {
					i := r.IntN(len(h.Ops))
					wrong := *h
					wrong.Ops = slices.Clone(h.Ops)
					if !m.apply(&wrong, i) {
						continue
					}
					found++
					got := violatedInvariants(check.Invariants(&wrong, limits))
					require.True(t, slices.ContainsFunc(m.want, func(i string) bool { return slices.Contains(got, i) }),
						"seed %d, operation %d: %+v: %v", seed, i, h.Ops[i], got)
				}
			}
			require.Greater(t, found, 10)
		})
	}
}

func TestOrderOfRecordsDoesNotMatter(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 3))
	h := workingHistory(r, 2, 60)
	for i := range h.Ops {
		if h.Ops[i].Kind == history.OpAcquire && i%3 == 0 {
			h.Ops[i].Until += 50 * ms
		}
	}
	want := check.Invariants(h, limits)
	require.NotEmpty(t, want.Violations)
	r.Shuffle(len(h.Ops), func(i, j int) { h.Ops[i], h.Ops[j] = h.Ops[j], h.Ops[i] })
	require.Equal(t, want, check.Invariants(h, limits))
}

func BenchmarkCheck(b *testing.B) {
	for _, leases := range []int{1_700, 17_000, 34_000} {
		h := workingHistory(rand.New(rand.NewPCG(1, 1)), 1, leases)
		b.Run(fmt.Sprintf("ops=%d", len(h.Ops)), func(b *testing.B) {
			for b.Loop() {
				check.Invariants(h, limits)
			}
		})
	}
}
