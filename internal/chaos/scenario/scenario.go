// Package scenario has the named scenarios of a chaos run. Each aims one kind of fault at the moment
// that matters, such as the restart of a node that a holder needs for its majority.
//
// A scenario is a schedule that one goroutine plays on nodes of its own. Its actors are Lockers with
// the user's settings. Each reaches the nodes through proxies of its own, so a fault can hit one actor
// alone. A play ends in one of three ways:
//
//   - with an outcome. A violation rests on facts that no delay can cause, such as two handles that
//     are held at once.
//   - missed, if the schedule could not be kept, as when a lease expired too soon on a busy machine.
//     The scenario is then played again.
//   - with something that came too late. That is a violation only if it recurs on a calm machine.
//
// A scenario that has missed its moment four times has derailed, which makes the run inconclusive.
// A scripted scenario shows one case, and leaves the others to aimed-faults. The simulation has no
// scenarios.
//
// Scenarios begin once the pause of their new nodes is over. The polling for restarts is no part of
// a schedule, and does not use up a fault that hits a number of requests or replies. A master that
// was once promoted would pause for each new prefix, and so for each play. So on existing servers,
// a play first writes the marker of that promotion with an old date.
//
// The actors use lock recovery, so the guards are tested only as remedies, unless the user has set
// one. The scenario client-clock emulates a wrong clock by shifting the hint for the fencing token,
// which is all that the wall clock decides.
package scenario

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/internal/chaos/server"
	"github.com/lilith/distlock/internal/transport"
)

// A scenario is a named schedule. play describes its fault first, and then ends the play.
type scenario struct {
	name string
	play func(*stage)
}

var catalogue = []scenario{
	{"minority-down", minorityDown},
	{"majority-down", majorityDown},
	{"holder-killed", holderKilled},
	{"holder-cut-off", holderCutOff},
	{"holder-paused", holderPaused},
	{"restart-without-data", restartWithoutData},
	{"rolling-restart", rollingRestart},
	{Failover, failover},
	{"clock-jump", clockJump},
	{"client-clock", clientClock},
	{"replies-lost", repliesLost},
	{"replies-late", repliesLate},
	{"network-split", networkSplit},
	{"key-deleted", keyDeleted},
	{"extension", extension},
	{"permits", permits},
	{"readers", readers},
	{"once", once},
	{"tokens", tokens},
	{"lease-moved", leaseMoved},
	{Aimed, aimedFaults},
}

// Failover is the only scenario whose node has replicas.
const Failover = "failover"

// Aimed is the only scenario that Setup.Seed draws. It keeps the processors busy, so no other is played beside it.
const Aimed = "aimed-faults"

// Names returns the names of all scenarios, in the order of a report.
func Names() []string {
	names := make([]string, len(catalogue))
	for i, sc := range catalogue {
		names[i] = sc.name
	}
	return names
}

// Validate returns an error that lists all names if one of names is unknown.
func Validate(names []string) error {
	all := Names()
	for _, name := range names {
		if !slices.Contains(all, name) {
			return fmt.Errorf("chaos: unknown scenario %q; the scenarios are %s", transport.WithoutLogin(name), strings.Join(all, ", "))
		}
	}
	return nil
}

// A Node is a Redis server. chaos.Node describes the methods.
type Node interface {
	Crash(ctx context.Context) error
	Freeze(ctx context.Context) error
	Thaw(ctx context.Context) error
	JumpClock(ctx context.Context, by time.Duration) error
	Do(ctx context.Context, args ...any) (any, error)
}

// A Cluster is the nodes of one play.
type Cluster struct {
	Nodes   []Node
	Logins  []server.Login                                           // of each node
	Restart func(ctx context.Context, node int, withData bool) error // starts a node that has crashed
	Close   func() error

	// Direct connects to a server past its node's proxy, so that the faults of Node miss the connection.
	Direct func(ctx context.Context, node int) (net.Conn, error)
	isLent bool // to a trial, whose actors connect so

	// Follow makes a node a replica of master and waits for its data. A node that follows itself is a master.
	// Only the nodes of Setup.StartReplicated have it.
	Follow func(ctx context.Context, replica, master int) error
}

// A Setup says which scenarios are played, where and how.
type Setup struct {
	Names     []string
	Seed      uint64
	Nodes     int
	Existing  bool            // the servers are the user's, so proxies imitate their faults
	Embedded  bool            // the servers are miniredis, and the play's own
	NoReaders bool            // the servers forbid shared leases
	Config    distlock.Config // with its defaults
	UsersTTL  time.Duration   // Config.TTL if the user has chosen it, otherwise 0
	Obstacle  string          // if not "", why no scenario can be played

	// Start returns the nodes for a play, whose keys have the given prefix.
	Start func(prefix string) (*Cluster, error)

	// StartFewer, if not nil, returns three nodes for [Aimed], which then plays more trials in its time.
	StartFewer func(prefix string) (*Cluster, error)

	NeededTrials int // of [Aimed]; if 0, by the number of nodes

	// StartReplicated returns n nodes for [Failover], whose actors have MinReplicas and FailoverGuard. It is nil
	// if the nodes have no replicas.
	StartReplicated func(n int) (*Cluster, error)
	MinReplicas     int
	FailoverGuard   time.Duration

	Dial server.Dialer // makes the clients of each actor

	// Ended, if not nil, is called with each result, from several goroutines.
	Ended func(Result)
}

// A Result is what came of a scenario.
type Result struct {
	report.Scenario
	Violation *history.Violation // nil unless the outcome is report.Broken

	remedied []*Setup // have a setting that Remedy names
	setting  string   // as the result calls it
	cost     string   // names a further setting that has helped, and what it has cost
}

// Run plays the scenarios of the setups, and returns the results of each in the order of [Names]. Those that
// have not ended when ctx does are not run. The plays that are under way have at most maxNodes nodes.
func Run(ctx context.Context, maxNodes int, setups ...Setup) [][]Result {
	results := make([][]Result, len(setups))
	room := semaphore.NewWeighted(int64(maxNodes))
	var all sync.WaitGroup
	var last []func()
	for i := range setups {
		results[i] = make([]Result, 0, len(catalogue)) // never grows, so the plays can keep pointers into it
	}
	for _, sc := range catalogue { // each on all setups before the next, so that scenarios end one by one
		for i := range setups {
			setup := &setups[i]
			if !slices.Contains(setup.Names, sc.name) {
				continue
			}
			results[i] = append(results[i], Result{})
			result := &results[i][len(results[i])-1]
			play := func() {
				*result = sc.answer(ctx, setup)
				if setup.Ended != nil {
					setup.Ended(*result)
				}
			}
			if sc.name == Aimed {
				last = append(last, play)
				continue
			}
			weight := int64(min(max(setup.Nodes, 1), maxNodes))
			_ = room.Acquire(context.WithoutCancel(ctx), weight) // the other plays end with ctx
			all.Go(func() {
				defer room.Release(weight)
				play()
			})
		}
	}
	all.Wait()
	for _, play := range last {
		play()
	}
	return results
}

// answer plays the scenario. If that asks for a setting, it also shows that the setting helps.
func (sc scenario) answer(ctx context.Context, setup *Setup) Result {
	r := sc.run(ctx, setup)
	seconds := make([]Result, len(r.remedied))
	var playing sync.WaitGroup
	for i, remedied := range r.remedied { // side by side, because each may sit out a pause
		playing.Go(func() { seconds[i] = sc.run(ctx, remedied) })
	}
	playing.Wait()
	for _, second := range seconds {
		switch second.Outcome {
		case report.Passed:
			r.cost = cmp.Or(second.cost, r.cost)
		case report.Broken:
			return second
		default:
			r.Result, r.Derailed = r.Result+"; "+r.setting+" was not tested: "+second.Result, second.Derailed
			return r
		}
	}
	if r.remedied != nil {
		r.Result += "; one holder with " + r.setting
		if r.cost != "" {
			r.Result += ", and " + r.cost
		}
	}
	return r
}

// maxPlays bounds the plays of a scenario whose moment is missed.
const maxPlays = 4

// stretch returns the factor for all times of a play; try counts from 1. A busy machine cannot keep a schedule
// of short leases, so the last two plays have longer ones. Existing servers have to keep the user's times.
func (setup *Setup) stretch(try int) time.Duration {
	const roomyTTL = 2 * time.Second
	if setup.Existing || setup.Config.TTL >= roomyTTL {
		return 1
	}
	return 1 << max(try-2, 0)
}

// run plays the scenario until a play has an outcome.
func (sc scenario) run(ctx context.Context, setup *Setup) Result {
	var s *stage
	wasLate := false
	for try := 1; try <= maxPlays && (s == nil || ctx.Err() == nil && s.end != derailed); try++ {
		s = newStage(ctx, setup, sc.name, try)
		s.perform(sc.play)
		late := s.end == tooLate && ctx.Err() == nil && s.wasCalm()
		if s.end == decided || late && wasLate {
			if times := setup.stretch(try); times > 1 {
				s.result.Result += fmt.Sprintf(" (with %d times the TTL, on a busy machine)", times)
			}
			return s.result
		}
		wasLate = wasLate || late
	}
	r := s.result.Scenario
	r.Outcome, r.Derailed = report.NotRun, ctx.Err() == nil
	r.Remedy = "repeat it on an idle machine, or with a longer TTL and NodeTimeout"
	switch {
	case ctx.Err() != nil:
		r.Result, r.Remedy = "the run was interrupted", ""
	case s.end == tooLate || s.end == derailed:
		r.Result = "the machine or the network was too slow to judge: " + r.Result
	default:
		r.Result = "the scenario missed its timing: " + r.Result
	}
	return Result{Scenario: r}
}
