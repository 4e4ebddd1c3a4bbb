package sim_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/sim"
)

// A faultRow says what clients see of a fault, and under which name the history shows it.
type faultRow struct {
	fault       chaos.Fault
	recordedAs  history.Row
	effect      effect
	unsupported nodeKind // These kinds of node must refuse the fault.
}

var pair = chaos.SetOf(1, 2)

// faultTable has a row for each form of each fault. Aim a new fault at node 1, at pair or at
// client 1, because node 0 and client 0 must stay unharmed. The effects are in fault_effect_test.go.
//
// The table also runs on real nodes. It is in this package because no other can reach simulated ones.
var faultTable = []faultRow{
	{chaos.Crash{Node: 1}, history.NodeCrash, refusesConnections, none},
	{chaos.PowerCut{Nodes: pair}, history.NodeCrash, refusesConnections, none},
	{chaos.Forget{Node: 1}, history.CrashMemoryLost, restartsEmpty, existing},
	{chaos.PowerCut{Nodes: pair, With: chaos.Empty}, history.CrashMemoryLost, restartsEmpty, existing},
	{chaos.StayDown{Node: 1, Down: brief}, history.DelayedRestart, refusesConnections, none},
	{chaos.StayDown{Node: 1, Down: brief, With: chaos.Empty}, history.DelayedRestart, restartsEmpty, existing},
	{chaos.GoBack{Node: 1}, history.OlderData, restartsFromSnapshot, existing},
	{chaos.Freeze{Node: 1}, history.NodeFrozen, postponesRequests, none},

	{chaos.Slow{Node: 1, By: brief}, history.SlowNode, delaysReplies(brief), none},
	{chaos.Cut{Node: 1, Way: chaos.BothWays}, history.Partition, dropsRequests, none},
	{chaos.Cut{Node: 1, Way: chaos.ToNode}, history.Partition, dropsRequests, none},
	{chaos.Cut{Node: 1, Way: chaos.FromNode}, history.Partition, dropsReplies, none},
	{chaos.Cut{Node: 1, Way: chaos.WithReset}, history.Partition, refusesConnections, none},
	{chaos.Partitioned{Nodes: pair, Way: chaos.BothWays}, history.Partition, dropsRequests, none},
	{chaos.Partitioned{Nodes: pair, Way: chaos.ToNode}, history.Partition, dropsRequests, none},
	{chaos.Partitioned{Nodes: pair, Way: chaos.FromNode}, history.Partition, dropsReplies, none},
	{chaos.Partitioned{Nodes: pair, Way: chaos.WithReset}, history.Partition, refusesConnections, none},
	{chaos.LoseReplies{Node: 1, Count: 9}, history.ReplyLost, resetsAfter(""), none},
	{chaos.CutReplies{Node: 1, Count: 9}, history.ResetMidReply, resetsAfter("+"), none},
	{chaos.Deaden{Node: 1}, history.HalfOpen, silencesOpenConnections, none},

	{chaos.JumpClock{Node: 1, By: jump}, history.ClockForward, agesKeys(jump), none},
	{chaos.JumpClock{Node: 1, By: -jump}, history.ClockBackward, agesKeys(-jump), none},
	{chaos.JumpClocks{Nodes: pair, By: jump}, history.ClockForward, agesKeys(jump), none},
	{chaos.JumpClocks{Nodes: pair, By: -jump}, history.ClockBackward, agesKeys(-jump), none},
	{chaos.SkewClock{Node: 1, Rate: 4}, history.ClockRate, runsClock(fast), none},
	{chaos.SkewClock{Node: 1, Rate: 0.5}, history.ClockRate, runsClock(slow), none},

	{chaos.FlushAll{Node: 1}, history.KeysLost, deletes(heldLock, counter, foreignKey), prefixed},
	{chaos.DeleteLock{Node: 1}, history.KeysLost, deletes(heldLock), none},
	{chaos.Evict{Node: 1, Pick: 1}, history.KeysLost, deletes(counter), none},
	{chaos.Usurp{Node: 1}, history.WrongType, changesTypeOf(freeLock), none},
	{chaos.Usurp{Node: 1, Overwrite: true}, history.WrongType, changesTypeOf(heldLock), none},

	{chaos.FlushScripts{Node: 1}, history.NoScript, forgetsScripts, none},
	{chaos.Suffer{Node: 1, From: chaos.IsReadOnly}, history.ReadOnly, failsWith("READONLY"), none},
	{chaos.Suffer{Node: 1, From: chaos.IsLoading}, history.Loading, failsWith("LOADING"), none},
	{chaos.Suffer{Node: 1, From: chaos.IsFull}, history.OutOfMemory, failsWith("OOM"), none},
	{chaos.Suffer{Node: 1, From: chaos.HasMisconf}, history.Misconf, failsWith("MISCONF"), none},
	{chaos.Suffer{Node: 1, From: chaos.WantsPassword}, history.AuthFailure, failsWith("NOAUTH"), none},
	{chaos.Suffer{Node: 1, From: chaos.ForbidsScripts}, history.AuthFailure, failsWith("NOPERM"), none},
	{chaos.Suffer{Node: 1, From: chaos.BadCertificate}, history.TLSFailure, failsWith("certificate"), simulated},

	{chaos.Pause{Client: 1}, history.ClientPause, pausesClient, none},
	{chaos.Kill{Client: 1}, history.HolderCrash, replacesClient, none},
	{sim.Isolate{Client: 1}, history.Partition, isolatesClient, ^simulated},
	{sim.Suspend{For: jump}, history.ClientPause, agesKeysEverywhere(jump), ^simulated},
}

func TestEveryKindOfFaultHasARowInTheTable(t *testing.T) {
	for _, row := range faultTable {
		require.NotNil(t, row.effect.during, "%v has no effect to observe", row.fault)
	}
	rows, forms := map[history.Row]bool{}, map[string]bool{}
	for _, row := range faultTable {
		rows[row.recordedAs], forms[formOf(row.fault)] = true, true
	}
	for _, row := range history.Rows() {
		require.True(t, rows[row], "add a row that is recorded as %v to faultTable", row)
	}
	random := rand.New(rand.NewPCG(1, 2))
	for _, kind := range chaos.Kinds() {
		for range 1000 {
			form := formOf(kind.New(random, 5, 3, time.Second))
			require.True(t, forms[form], "add a row for %s to faultTable", form)
		}
	}
}

// formOf names the type of f and the fields that choose its effect: enumerations, flags and the
// direction of a clock. Targets, amounts and the moment of the injection make no new form.
func formOf(f chaos.Fault) string {
	form := reflect.TypeOf(f).Name()
	for field, value := range reflect.ValueOf(f).Fields() {
		switch v := value.Interface().(type) {
		case int, chaos.NodeSet, history.OpKind:
		case time.Duration:
			if v < 0 {
				form += ",back"
			}
		case float64:
			if v < 1 {
				form += ",slow"
			}
		default:
			form += fmt.Sprintf(",%s=%v", field.Name, v)
		}
	}
	return form
}

func TestEveryFaultHasItsEffectOnSimulatedNodes(t *testing.T) {
	for _, server := range []string{"twin", "miniredis"} {
		for _, row := range faultTable {
			t.Run(server+"/"+formOf(row.fault), func(t *testing.T) {
				config := sim.Config{
					Seed: 1, Nodes: row.nodes(), Miniredis: server == "miniredis",
					Clients: row.clients(), Workers: []int{2, 2}, Keys: 2, Think: think, Library: lockerConfig(t),
				}
				sim.RunStepped(t, config, func(t *testing.T, s *sim.Stepped) {
					row.check(t, world{World: s, kind: simulated, recorder: s.Recorder(), dial: s.Dial, sleep: s.Sleep})
				})
			})
		}
	}
}

// lockerConfig returns the configuration of the clients that get paused and killed.
func lockerConfig(t *testing.T) distlock.Config {
	config, err := distlock.Config{KeyPrefix: "work:", TTL: clientTTL, NoWakeups: true}.Validate()
	require.NoError(t, err)
	return config
}

func (row faultRow) nodes() int {
	if _, isWide := row.fault.(chaos.Wide); isWide {
		return 3
	}
	return 2
}

func (row faultRow) clients() int {
	if row.effect.scope == onClient {
		return 2
	}
	return 0
}

// check injects the fault into w, observes it, heals it and observes the result.
func (row faultRow) check(t *testing.T, w world) {
	var all observers
	for i := range w.Nodes() {
		all = append(all, newObserver(t, w, i))
	}
	if row.unsupported&w.kind != 0 {
		_, err := chaos.Inject(t.Context(), row.fault, w.World, w.recorder)
		require.ErrorIs(t, err, chaos.ErrUnsupported)
		all.each((*observer).requireUnharmed)
		require.Empty(t, w.recorder.History().Injections)
		return
	}
	spared, hit := all[:1], all[1:]
	if row.effect.scope == onMachine {
		spared, hit = nil, all
	}
	hit.each(row.effect.before)
	want, began := row.record(w), w.recorder.Now()
	heal, err := chaos.Inject(t.Context(), row.fault, w.World, w.recorder)
	require.NoError(t, err)
	injected := w.recorder.Now()
	hit.each(row.effect.during)
	spared.each((*observer).requireUnharmed)
	if f, ok := row.fault.(chaos.Lasting); ok {
		w.sleep(f.Lasts())
	}

	observed := w.recorder.Now()
	require.NoError(t, heal())
	healed := w.recorder.Now()
	hit.each(row.effect.after)
	hit.each(func(o *observer) { o.requireServing(row.effect.lost...) })
	spared.each((*observer).requireUnharmed)

	records := w.recorder.History().Injections
	require.Len(t, records, 1)
	got := records[0]
	require.IsNonDecreasing(t, []time.Duration{began, got.Start, injected, observed, got.End, healed})
	require.LessOrEqual(t, got.Applied, injected)
	got.Start, got.Applied, got.End = 0, 0, 0
	require.Equal(t, want, got)
}

// record returns what the history must show of the fault, without the times.
func (row faultRow) record(w world) history.Injection {
	in := history.Injection{
		Row: row.recordedAs, Fault: row.fault.String(), Breaks: row.effect.breaks, Key: row.effect.key,
	}
	_, isWide := row.fault.(chaos.Wide)
	switch {
	case isWide:
		in.Nodes = []string{w.Nodes()[1].Name(), w.Nodes()[2].Name()}
	case row.effect.scope == onNodes:
		in.Node = w.Nodes()[1].Name()
	case row.effect.scope == onClient:
		in.Client = w.Clients()[1].Name()
	}
	return in
}
