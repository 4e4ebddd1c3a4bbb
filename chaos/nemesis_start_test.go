package chaos_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
)

// A passiveWorld has nodes that accept the default faults, without a network.
type passiveWorld struct{}

type passiveNode struct {
	chaos.Node
	name string
}

func (passiveWorld) Clients() []chaos.Client { return nil }
func (passiveWorld) Nodes() []chaos.Node {
	return []chaos.Node{passiveNode{name: "0"}, passiveNode{name: "1"}, passiveNode{name: "2"}}
}

func (n passiveNode) Name() string                                { return n.name }
func (passiveNode) Crash(context.Context) error                   { return nil }
func (passiveNode) Start(context.Context, chaos.Memory) error     { return nil }
func (passiveNode) Freeze(context.Context) error                  { return nil }
func (passiveNode) Thaw(context.Context) error                    { return nil }
func (passiveNode) Trouble(context.Context, chaos.Trouble) error  { return nil }
func (passiveNode) Suffer(context.Context, chaos.Condition) error { return nil }
func (passiveNode) Do(context.Context, ...any) (any, error)       { return nil, nil }

// faultsOf returns the faults of a minute in which work under a lease of a second begins at 10 s.
func faultsOf(t *testing.T, o chaos.NemesisOptions) (faults []history.Injection) {
	synctest.Test(t, func(t *testing.T) {
		recorder := chaos.NewRecorder()
		stop := chaos.StartNemesis(t, passiveWorld{}, recorder, o)
		time.Sleep(9900 * ms)
		recorder.Op(history.Op{Kind: history.OpAcquire, Outcome: history.Done, TTL: time.Second})
		time.Sleep(95 * ms)
		recorder.Section("a", "k")
		time.Sleep(50 * time.Second)
		stop()
		time.Sleep(time.Minute)
		faults = recorder.History().Injections
	})
	return faults
}

func TestANemesisRunsFromTheFirstLeaseUntilItIsStopped(t *testing.T) {
	faults := faultsOf(t, chaos.NemesisOptions{Seed: 1})
	require.Equal(t, "partition (refusing) of nodes 0, 1, 2", faults[0].Fault)
	require.Equal(t, 10*time.Second, faults[0].Start)
	require.Equal(t, 11*time.Second, faults[0].End)
	require.GreaterOrEqual(t, faults[1].Start, 13*time.Second)
	require.Greater(t, faults[len(faults)-1].Start, 55*time.Second)
	for _, in := range faults {
		require.Empty(t, in.Breaks, in.Fault)
		require.LessOrEqual(t, in.End, time.Minute)
	}
}

func TestTheOptionsOfANemesisChooseItsFaults(t *testing.T) {
	t.Setenv("DISTLOCK_SEED", "7")
	seven := faultsOf(t, chaos.NemesisOptions{})
	require.Equal(t, seven, faultsOf(t, chaos.NemesisOptions{Seed: 7}))
	require.NotEqual(t, seven, faultsOf(t, chaos.NemesisOptions{Seed: 8}))
	require.Equal(t, 15*time.Second, faultsOf(t, chaos.NemesisOptions{TTL: 5 * time.Second})[0].End)
	kinds, err := chaos.KindsOf("slow")
	require.NoError(t, err)
	for _, in := range faultsOf(t, chaos.NemesisOptions{Kinds: kinds}) {
		require.Equal(t, history.SlowNode, in.Row)
	}
}

func TestATestThatEndsBeforeTheFirstFaultFails(t *testing.T) {
	failure := failureOf(t, func(t testing.TB, r *chaos.Recorder) {
		chaos.StartNemesis(t, passiveWorld{}, r, chaos.NemesisOptions{})()
	}, chaos.NewRecorder())
	require.Contains(t, failure, "no fault was injected")
}

func TestATestFailsIfItEndsBeforeAClientCouldTakeOver(t *testing.T) {
	for name, c := range map[string]struct {
		program func(s *stage)
		want    string
	}{
		"in the outage":     {func(s *stage) { s.do("a", 5*time.Second) }, "shorten the TTL of 10s"},
		"just after it":     {func(s *stage) { s.do("a", 15*time.Second) }, "shorten the TTL of 10s"},
		"after a take-over": {func(s *stage) { s.do("a", 15*time.Second); s.do("b", ms) }, "^$"},
		"after a lease of another key": {func(s *stage) {
			s.do("a", 15*time.Second)
			_, _ = s.locker("a").TryAcquire(s.t.Context(), "other")
		}, "shorten the TTL of 10s"},
		"after time for one": {func(s *stage) { s.do("a", 35*time.Second) }, "^$"},
	} {
		onStage(t, func(t *testing.T, s *stage) {
			require.Regexp(t, c.want, failureOf(t, func(t testing.TB, r *chaos.Recorder) {
				defer chaos.StartNemesis(t, passiveWorld{}, r, chaos.NemesisOptions{})()
				c.program(s)
			}, s.Recorder), name)
		})
	}
}
