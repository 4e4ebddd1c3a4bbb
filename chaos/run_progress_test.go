//go:build integration

package chaos

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/internal/chaos/check"
	"github.com/lilith/distlock/internal/chaos/client"
	"github.com/lilith/distlock/internal/chaos/scenario"
	"github.com/lilith/distlock/internal/chaos/stall"
	"github.com/lilith/distlock/internal/chaos/wait"
	"github.com/lilith/distlock/internal/chaos/workload"
)

func TestAScenarioIsLeftUntilItHasEndedOnEveryDeployment(t *testing.T) {
	count := scenarioCount{open: []string{"once", "tokens", "once"}}
	for _, step := range []struct {
		ends string
		left int
	}{{"once", 2}, {"tokens", 1}, {"once", 0}} {
		count.end(scenario.Result{Scenario: report.Scenario{Name: step.ends}})
		left, _ := count.get()
		require.Equal(t, step.left, left)
	}
}

// An idleFault does nothing, and needs no node.
type idleFault struct{ Slow }

func (idleFault) Inject(context.Context, World) (func(context.Context) error, error) {
	return nothing, nil
}

func TestARunThatLacksLeasesGoesOnWithFaults(t *testing.T) {
	t.Parallel()
	const duration = 20 * time.Second
	kind := Kind{Row: history.SlowNode, New: func(*rand.Rand, int, int, time.Duration) Fault { return idleFault{} }}
	for _, tc := range []struct {
		leaseEvery           time.Duration
		goesOn, isConclusive bool
	}{{50 * time.Millisecond, false, true}, {250 * time.Millisecond, true, true}, {time.Second, true, false}} {
		synctest.Test(t, func(t *testing.T) {
			r := &run{
				o: Options{
					Seed: 1, Nodes: 3, Clients: 2, TTL: time.Second, Duration: duration, Kinds: []Kind{kind}, epoch: time.Hour,
				},
				began: time.Now(), recorder: NewRecorder(), world: &runWorld{Cluster: &Cluster{}},
			}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			go func() {
				for wait.For(ctx, tc.leaseEvery) {
					r.recorder.Op(history.Op{Kind: history.OpAcquire, Outcome: history.Done, End: r.recorder.Now()})
				}
			}()
			require.NoError(t, r.injectFaults(ctx))
			h := r.recorder.History()
			require.Equal(t, tc.goesOn, h.Injections[len(h.Injections)-1].Start > duration, tc)
			require.Less(t, h.Elapsed, 2*duration+2*r.o.TTL, tc)
			time.Sleep(5 * duration) // these leases do not count
			require.Equal(t, tc.isConclusive, !r.lacksLeases(), tc)
		})
	}
}

func TestOnlyAnIdleMachineMustAcquireLocksInTime(t *testing.T) {
	t.Parallel()
	const within = time.Second
	for _, tc := range []struct {
		name     string
		late     time.Duration // how late threads run
		after    time.Duration // when the lock is acquired
		old      bool          // a key of an earlier epoch is acquired in time
		violated []string
	}{
		{"idle, in time", 0, within, false, nil},
		{"idle, too late", 0, within + time.Second, false, []string{"I9"}},
		{"idle, with another key in time", 0, within + time.Second, true, []string{"I9"}},
		{"busy, soon after", 10 * time.Millisecond, within + 790*time.Millisecond, false, nil},
		{"busy, much later", 10 * time.Millisecond, 20190 * time.Millisecond, false, nil},
		{"busy, not at all", 10 * time.Millisecond, 2 * maxSettleTime, false, []string{"I9"}},
		{"overloaded, not at all", 100 * time.Millisecond, 2 * maxSettleTime, false, nil},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				recorder, shared := NewRecorder(), &client.Shared{}
				shared.SetKeys(workload.Keys{Locks: []workload.Key{{Name: "new"}}})
				shared.Config.Locker.NodeTimeout = 50 * time.Millisecond
				r := &run{
					o: Options{TTL: 200 * time.Millisecond, Keys: 1}, shared: shared, recorder: recorder, stalls: &stall.Meter{},
					archive: archive{limits: history.Limits{Slack: check.UsualSlack, LiveWithin: within, Unfenced: true}},
				}
				r.stalls.Note(tc.late)
				time.Sleep(time.Second)
				healed := recorder.Now()
				recorder.Amend(func(h *history.History) { h.Healed = healed })
				if tc.old {
					recorder.Op(history.Op{
						Client: "a", Kind: history.OpAcquire, Key: "old", Start: healed, End: healed,
						Outcome: history.Done, Token: "1",
					})
				}

				ctx, cancel := context.WithCancel(t.Context())
				var trying sync.WaitGroup
				trying.Go(func() {
					try := history.Op{Client: "a", Kind: history.OpAcquire, Key: "new", Outcome: history.Unavailable}
					for try.End = healed; try.End < healed+tc.after && ctx.Err() == nil; try.End = recorder.Now() {
						r.stalls.Note(tc.late)
						recorder.Op(try)
						try.Start = try.End
						time.Sleep(10 * time.Millisecond)
					}
					try.Outcome, try.Token = history.Done, "2"
					recorder.Op(try)
				})
				r.awaitProgress(ctx)
				h := recorder.History()
				cancel()
				trying.Wait()
				r.archive.limits.Slack = r.slack()
				var violated []string
				for _, v := range Check(h, r.archive.limits).Violations {
					violated = append(violated, v.Invariant)
				}
				require.Equal(t, tc.violated, violated)
			})
		})
	}
}
