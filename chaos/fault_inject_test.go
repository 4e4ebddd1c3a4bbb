package chaos_test

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
)

// A bench has embedded nodes, and a recorder whose clock advances with each reading.
type bench struct {
	*chaos.Cluster
	*chaos.Recorder
	t *testing.T
}

func newBench(t *testing.T, nodes int) bench {
	var now atomic.Int64
	return bench{chaos.Embedded(t, nodes), chaos.NewRecorderAt(func() time.Duration { return time.Duration(now.Add(1)) }), t}
}

func (b bench) try(f chaos.Fault) error {
	_, err := chaos.Inject(b.t.Context(), f, b.Cluster, b.Recorder)
	return err
}

func (b bench) inject(f chaos.Fault) (heal func() error) {
	heal, err := chaos.Inject(b.t.Context(), f, b.Cluster, b.Recorder)
	require.NoError(b.t, err, "%v", f)
	return heal
}

// requireInEffect requires that the history shows these faults as in effect, and no others.
func (b bench) requireInEffect(faults ...chaos.Fault) {
	b.t.Helper()
	h, active := b.History(), []string{}
	for _, in := range h.Injections {
		if in.End == h.Elapsed {
			active = append(active, in.Fault)
		}
	}
	require.Equal(b.t, fmt.Sprint(faults), fmt.Sprint(active))
}

func TestAFaultThatWouldDoNothingIsRefused(t *testing.T) {
	t.Parallel()
	b := newBench(t, 1)
	var all sync.WaitGroup
	for _, f := range []chaos.Fault{
		chaos.LoseReplies{},
		chaos.CutReplies{Count: -1},
		chaos.Slow{},
		chaos.Slow{By: -ms},
		chaos.Deaden{},
		chaos.Suffer{},
		chaos.Partitioned{},
		chaos.PowerCut{},
		chaos.StayDown{},
		chaos.JumpClock{},
		chaos.JumpClocks{By: second},
		chaos.JumpClocks{Nodes: 1},
		chaos.SkewClock{},
		chaos.SkewClock{Rate: 1},
		chaos.DeleteLock{},
		chaos.Evict{},
		chaos.Usurp{},
	} {
		all.Go(func() { // some wait for a target first
			if b.try(f) == nil {
				t.Errorf("%v was not refused", f)
			}
		})
	}
	all.Wait()
	require.Zero(t, chaos.Counts(b.History())["faults"])
}

func TestAFaultWaitsForATargetThatIsOnItsWay(t *testing.T) {
	t.Parallel()
	for _, f := range []chaos.Fault{chaos.Deaden{}, chaos.DeleteLock{}, chaos.Evict{}, chaos.Usurp{Overwrite: true}} {
		injectBeforeRequest := func() error {
			b, sent := newBench(t, 1), make(chan time.Duration, 1)
			client := b.Dial()[0]
			time.AfterFunc(100*ms, func() {
				sent <- b.Now()
				_ = client.Set(t.Context(), "k", "token", 0) // the fault may hit this request
			})
			err := b.try(f)
			if err == nil && b.History().Injections[0].Start < <-sent {
				return fmt.Errorf("the record of %v includes the wait", f)
			}
			return errors.Join(err, b.Close())
		}
		err := injectBeforeRequest()
		for try := 0; err != nil && try < 5; try++ { // a busy machine may delay the request for too long
			err = injectBeforeRequest()
		}
		require.NoError(t, err, "%v", f)
	}
}

func TestTheHistoryShowsThatASecondFaultHasEndedTheFirst(t *testing.T) {
	t.Parallel()
	for _, pair := range [][2]chaos.Fault{
		{chaos.Slow{By: ms}, chaos.Cut{Way: chaos.WithReset}},
		{chaos.Slow{By: ms}, chaos.Partitioned{Nodes: chaos.SetOf(0, 1)}},
		{chaos.Suffer{From: chaos.IsFull}, chaos.Suffer{From: chaos.IsLoading}},
		{chaos.SkewClock{Rate: 2}, chaos.SkewClock{Rate: 0.5}},
		{chaos.Freeze{}, chaos.Freeze{}},
		{chaos.Freeze{}, chaos.Crash{}},
	} {
		b := newBench(t, 2)
		healFirst, healSecond := b.inject(pair[0]), b.inject(pair[1])
		b.requireInEffect(pair[1])
		require.NoError(t, healFirst())
		b.requireInEffect(pair[1])
		require.NoError(t, healSecond())
		b.requireInEffect()
	}
}

func TestFaultsOfDifferentPartsOfANodeLastUntilTheClusterIsHealed(t *testing.T) {
	t.Parallel()
	b := newBench(t, 2)
	faults := []chaos.Fault{
		chaos.Partitioned{Nodes: chaos.SetOf(0, 1)},
		chaos.Suffer{From: chaos.IsFull},
		chaos.SkewClock{Rate: 2},
		chaos.Freeze{},
		chaos.Crash{Node: 1},
	}
	for _, f := range faults {
		b.inject(f)
	}
	require.ErrorContains(t, b.try(chaos.Slow{By: ms}), "heal that first")
	b.requireInEffect(faults...)
	require.NoError(t, b.Heal(t.Context()))
	b.requireInEffect()
}

func TestAFaultEndsWithItsLastLostReply(t *testing.T) {
	t.Parallel()
	b := newBench(t, 1)
	b.inject(chaos.LoseReplies{Count: 1})
	b.requireInEffect(chaos.LoseReplies{Count: 1})
	_ = b.Dial()[0].Ping(t.Context())
	b.requireInEffect()
}

func TestTheHistoryHasWhatAFaultHasChanged(t *testing.T) {
	t.Parallel()
	b := newBench(t, 2)
	_, err := b.Nodes()[0].Do(t.Context(), "set", "k", "token")
	require.NoError(t, err)
	b.inject(chaos.DeleteLock{Pick: -1})
	heal := b.inject(chaos.StayDown{Node: 1, Down: time.Hour})
	require.Error(t, b.try(chaos.PowerCut{Nodes: chaos.SetOf(0, 1), With: chaos.Empty}))
	require.NoError(t, heal())

	faults := b.History().Injections
	require.Equal(t, "k", faults[0].Key)
	require.Equal(t, history.NodeCrash, faults[1].Row, "the node has not stayed down")
	require.Equal(t, []string{b.Nodes()[0].Name()}, faults[2].Changed)
}

func TestAPlannedFaultLastsAtLeastItsOwnTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		recorder, plan := chaos.NewRecorder(), []chaos.Planned{{For: ms, Fault: chaos.StayDown{Down: 10 * second}}}
		require.NoError(t, new(chaos.Nemesis).Run(t.Context(), plan, passiveWorld{}, recorder))
		require.Equal(t, 10*second, recorder.History().Injections[0].End)
	})
}

func TestTheHistoryHasTheDataWithWhichANodeHasRestarted(t *testing.T) {
	t.Parallel()
	b := newBench(t, 2)
	require.NoError(t, b.inject(chaos.GoBack{})())
	for _, f := range []chaos.Fault{&chaos.Forget{}, chaos.PowerCut{Nodes: chaos.SetOf(0, 1), With: chaos.Empty}} {
		b.inject(f)
		require.NoError(t, b.Heal(t.Context()))
	}
	require.Equal(t, map[string]int{"faults": 3, "fault memory-lost": 1, "fault crash": 2}, chaos.Counts(b.History()))
	require.Empty(t, b.History().Injections[1].Breaks)
}
