package model_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos/internal/model"
	"github.com/lilith/distlock/internal/test/redistest"
)

func TestEachSafeguardIsNeeded(t *testing.T) {
	redistest.Slow(t)
	for _, w := range model.Variants() {
		t.Run(w.Name, func(t *testing.T) {
			if raceEnabled {
				w.Shown.MaxStates = 5000
			}
			start := time.Now()
			r, err := model.Explore(t.Context(), w.Shown)
			require.NoError(t, err)
			if raceEnabled && r.Violation == nil {
				t.Skip("the sample for the race detector has no violation")
			}
			require.NotNil(t, r.Violation, "without %v: %s", w.Variant, w.Removes)
			t.Logf("%s: %v in %v", w.Removes, r, time.Since(start).Round(time.Millisecond))

			whole := w.Shown
			whole.Variant, whole.Only = 0, ""
			if w.Variant == model.RepairGuard {
				whole.MaxStates = r.States // up to the violation; a full exploration takes long
				explore(t, whole)
				return
			}
			exhaust(t, whole)
		})
	}
}

func TestRandomWalksDetectMissingSafeguards(t *testing.T) {
	// Walks share only the steps with explorations. They do not use canonical states.
	for _, w := range model.Variants() {
		t.Run(w.Name, func(t *testing.T) {
			if w.Variant == model.AcceptCounter && raceEnabled {
				t.Skip("needs 800,000 steps: too many for the race detector")
			}
			if w.Variant == model.RepairGuard {
				t.Skip("needs 22 steps in one order: too unlikely for a walk")
			}
			w.Shown.Only = ""
			r, err := model.Walk(w.Shown, 1, 5_000_000)
			require.NoError(t, err)
			require.NotNil(t, r.Violation)
			t.Logf("%s after %d steps, %d of them since the last restart", r.Violation.Property, r.Steps, len(r.Violation.Trace))
		})
	}
}

func TestEverySafeguardHasAName(t *testing.T) {
	var all model.Variant
	for _, w := range model.Variants() {
		require.Equal(t, w.Variant, w.Shown.Variant)
		require.NotContains(t, w.Variant.String(), "+")
		require.Zero(t, all&w.Variant, "%v is listed twice", w.Variant)
		all |= w.Variant
	}
	require.Equal(t, len(model.Variants()), len(model.VariantNames), "%v", all)
	require.Equal(t, "none", model.Variant(0).String())
	require.Equal(t, "AcceptOwner+AcceptCounter", (model.AcceptOwner | model.AcceptCounter).String())
}

func TestATraceDescribesTheShortestViolation(t *testing.T) {
	r, err := model.Explore(t.Context(), model.Config{
		Nodes: 3, Clients: 2, Attempts: 2, FreeExpiry: true, Variant: model.HintAndAccept,
	})
	require.NoError(t, err)
	require.Equal(t, model.UniqueTokens, r.Violation.Property)
	require.Equal(t, []string{
		"1 begins, hint 0",
		"1 acquires at A: C=1",
		"2 begins, hint 0",
		"2 acquires at B: C=1",
		"the key of 1 at A expires",
		"2 acquires at A: C=2",
		"2 wins with token 2",
		"the key of 2 at B expires",
		"1 acquires at B: C=2",
		"1 wins with token 2 — breaks: unique tokens",
	}, r.Violation.Trace)

	again, err := model.Explore(t.Context(), model.Config{
		Nodes: 3, Clients: 2, Attempts: 2, FreeExpiry: true, Variant: model.HintAndAccept,
	})
	require.NoError(t, err)
	require.Equal(t, r, again)
}
