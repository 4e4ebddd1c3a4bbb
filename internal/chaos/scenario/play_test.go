package scenario

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/report"
)

func TestWhatABusyMachineCanCauseIsNoViolation(t *testing.T) {
	pass := func(s *stage) { s.pass("well") }
	miss := func(s *stage) { s.miss("too soon") }
	late := func(s *stage) { s.late("I10", time.Second, "too late") }
	busy := func(s *stage) { s.stalls.Note(100 * time.Millisecond); late(s) }
	distant := func(s *stage) { s.roundTrip = 100 * time.Millisecond; late(s) }
	for name, c := range map[string]struct {
		plays   []func(*stage)
		outcome report.Outcome
		result  string
	}{
		"missed, then kept":         {[]func(*stage){miss, miss, pass}, report.Passed, "well (with 2 times the TTL"},
		"always missed":             {[]func(*stage){miss, miss, miss, miss}, report.NotRun, "the scenario missed its timing: too soon"},
		"late once":                 {[]func(*stage){late, pass}, report.Passed, "well"},
		"late twice":                {[]func(*stage){busy, late, miss, late}, report.Broken, "too late"},
		"late on a busy machine":    {[]func(*stage){busy, busy, late, busy}, report.NotRun, "too slow to judge: too late"},
		"late with distant servers": {[]func(*stage){distant, distant, distant, distant}, report.NotRun, "too slow to judge"},
	} {
		synctest.Test(t, func(t *testing.T) {
			played := 0
			r := scenario{name, func(s *stage) { played++; c.plays[played-1](s) }}.run(t.Context(), &Setup{})
			require.Len(t, c.plays, played, name)
			require.Equal(t, c.outcome, r.Outcome, name)
			require.Contains(t, r.Result, c.result, name)
			require.Equal(t, c.outcome == report.NotRun, r.Derailed, name)
			require.Equal(t, c.outcome == report.Broken, r.Violation != nil, name)
		})
	}
}

func TestAnInterruptedScenarioIsNotRunAndStartsNoNodes(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	never := func(int) (*Cluster, error) { panic("started") }
	results := Run(ctx, 3, Setup{Names: Names(), Nodes: 3, StartReplicated: never})[0] // Start is nil
	require.Len(t, results, len(catalogue))
	for _, r := range results {
		require.Equal(t, report.NotRun, r.Outcome)
		require.Equal(t, "the run was interrupted", r.Result)
		require.False(t, r.Derailed)
		require.NotEmpty(t, r.Fault, r.Name)
	}
}

func TestTooFewTrialsDerailTheScenarioAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		starts := 0
		setup := &Setup{Nodes: 63, Embedded: true, Start: func(string) (*Cluster, error) {
			if starts++; starts > 1 { // the only lane gets no nodes
				return nil, context.Canceled
			}
			return &Cluster{Close: func() error { return nil }}, nil
		}}
		r := scenario{Aimed, aimedFaults}.run(t.Context(), setup)
		require.Equal(t, report.NotRun, r.Outcome)
		require.True(t, r.Derailed)
		require.Contains(t, r.Result, "only 0 trials kept their schedule, and 20 are needed")
		require.Equal(t, 2, starts, "it is not played again")
	})
}

func TestTheResultOfTheTrialsSaysHowManyWereHitAndHowManyDoNotCount(t *testing.T) {
	resultOf := func(isHit bool) Result {
		trials := tally{needed: 2}
		for i, end := range []ending{decided, decided, tooLate} {
			play := &stage{end: end}
			play.result.Outcome = report.Passed
			play.wasHit.Store(isHit && i > 0)
			trials.add(i, play)
		}
		return scenario{Aimed, func(s *stage) { s.concludeTrials(&trials) }}.run(t.Context(), &Setup{Nodes: 3})
	}
	require.Equal(t, report.NotRun, resultOf(false).Outcome)
	require.Contains(t, resultOf(true).Result, "a fault hit a request in 1 of them; 1 more had no verdict")
}

func TestTrialsGoOnUntilThereAreEnoughOrTheOvertimeEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		trials := tally{ends: time.Now(), needed: 2}
		begins := func() bool { _, ok := trials.next(); return ok }
		time.Sleep(time.Second)
		require.Equal(t, []bool{true, true, false}, []bool{begins(), begins(), begins()})
		trials.add(1, &stage{end: missed})
		require.True(t, begins(), "a trial that was missed is replaced")
		trials.add(2, &stage{end: missed})
		time.Sleep(overtime)
		require.False(t, begins())
	})
}

func TestAPlayEndsAlthoughTheLibraryNeverStopsItsJob(t *testing.T) {
	neverCancels := func(ctx context.Context, _ *distlock.Locker, _ string, work func(context.Context) error, _ ...distlock.Option) error {
		return work(context.WithoutCancel(ctx))
	}
	synctest.Test(t, func(t *testing.T) {
		r := scenario{"job", func(s *stage) {
			(&actor{s: s}).begin(neverCancels, "k")
			s.violated("I10", "the work was not told to stop")
		}}.run(t.Context(), &Setup{})
		require.Equal(t, report.Broken, r.Outcome)
	})
}
