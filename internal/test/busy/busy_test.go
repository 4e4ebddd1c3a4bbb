//go:build integration && long

package busy_test

import (
	"flag"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/rig/child"
)

var fixedBurst = flag.Int("burst", 0, "the number of `calls` in a burst with a deadline; 0 sizes it to the machine")

// A situation is one case of the test.
type situation struct {
	program     program
	nodes       int
	deadline    time.Duration // of each call, from its start; 0: none
	disturbance disturbance
	setting     setting
}

const (
	noDeadline = 0

	// oneSecond is a usual deadline of a request. It leaves a call time after a disturbance.
	oneSecond = time.Second
)

// All combinations would take an hour. In this subset, each program runs on one node and on three,
// with and without deadlines, and with each disturbance.
var situations = []situation{
	{pool, 1, oneSecond, calm, defaults},
	{pool, 1, oneSecond, stops, nodeTimeout},
	{pool, 1, noDeadline, pauses, shortReadTimeout},
	{pool, 1, oneSecond, calm, noPipelining},
	{pool, 3, oneSecond, pauses, defaults},
	{pool, 3, noDeadline, stops, defaults},

	{burst, 1, oneSecond, calm, defaults},
	{burst, 1, noDeadline, calm, defaults},
	{burst, 1, noDeadline, stops, shortReadTimeout},
	{burst, 1, noDeadline, pauses, noPipelining},
	{burst, 3, oneSecond, calm, defaults},
	{burst, 3, noDeadline, pauses, nodeTimeout},

	{batch, 1, noDeadline, calm, defaults},
	{batch, 1, oneSecond, pauses, defaults},
	{batch, 3, oneSecond, calm, shortReadTimeout},
	{batch, 3, noDeadline, stops, defaults},

	{coldStart, 1, oneSecond, calm, largePool},
	{coldStart, 1, noDeadline, stops, nodeTimeout},
	{coldStart, 3, oneSecond, calm, defaults},
	{coldStart, 3, noDeadline, pauses, shortReadTimeout},

	{service, 1, oneSecond, pauses, largePool},
	{service, 1, noDeadline, calm, largePool},
	{service, 3, noDeadline, stops, defaults},
}

// name returns the name of the subtest, which needs no escaping in a pattern for -run.
func (s situation) name() string {
	nodes := map[int]string{1: "one_node", 3: "three_nodes"}
	parts := []string{s.program.name, nodes[s.nodes], "deadline"}
	if s.deadline == noDeadline {
		parts[2] = "no_deadline"
	}
	if s.disturbance != calm {
		parts = append(parts, string(s.disturbance))
	}
	if s.setting != defaults {
		parts = append(parts, s.setting.name)
	}
	return strings.Join(parts, ",")
}

const (
	// A case whose first round is worse fails only if it is worse in three of five rounds. Other
	// load on the machine can spoil a turn, but rarely the same side's turn three times.
	decidingRounds = 3

	// The library may fail this share of all calls more than the plain lock. A hiccup of the machine
	// fails the calls that are close to their deadline.
	allowedOfAll = 0.01

	// If the plain lock serves only a part of the calls, that part varies with the processor time that
	// a turn gets. So the library may also fail this share of the plain lock's served or failed calls,
	// whichever are fewer.
	allowedOfPart = 0.2
)

// allowance returns how many more calls than the plain lock the library may fail in a round.
func allowance(plain result) int {
	part := min(plain.Failed, plain.Calls-plain.Failed)
	return int(allowedOfAll*float64(plain.Calls) + allowedOfPart*float64(part))
}

func TestLibraryFailsNoMoreCallsThanAPlainLock(t *testing.T) {
	if !child.CanSuspend {
		t.Skip("this system cannot stop a process")
	}
	for _, s := range situations {
		t.Run(s.name(), func(t *testing.T) {
			if s.program.name == burst.name && s.deadline != noDeadline {
				s.program.calls = burstSize(t, s)
			}
			if !isWorse(t, s, 1) {
				return
			}
			worse, notWorse := 1, 0
			for worse < decidingRounds && notWorse < decidingRounds {
				if isWorse(t, s, worse+notWorse+1) {
					worse++
				} else {
					notWorse++
				}
			}
			require.Less(t, worse, decidingRounds,
				"the library failed more calls than the plain lock in %d of %d rounds", worse, worse+notWorse)
		})
	}
}

// burstSize returns how many calls the plain lock serves on this machine in half of their deadline. A
// larger burst may use up the process's CPU, and the library makes no promise for that.
// The flag -burst overrides the size, to measure such a burst.
func burstSize(t *testing.T, s situation) int {
	t.Helper()
	if *fixedBurst > 0 {
		return *fixedBurst
	}
	// The cost of a call depends on the size of the burst, so each turn starts from the last estimate.
	// The turns have no deadline, because a call that fails costs less.
	estimates := make([]int, 3)
	for i := range estimates {
		plain := runTurn(t, s, plainSide, noDeadline)
		perSecond := float64(plain.Calls-plain.Failed) / plain.Took.Seconds()
		estimates[i] = int(perSecond * s.deadline.Seconds() / 2)
		require.Positive(t, estimates[i], "the plain lock serves no calls%s", plain.errorNote())
		s.program.calls = estimates[i]
	}
	t.Logf("the plain lock serves %v calls in %v", estimates, s.deadline/2)
	slices.Sort(estimates)
	return estimates[len(estimates)/2]
}

// isWorse gives each lock a turn, logs the results, and reports whether the library failed more calls
// than it may. The order alternates, so that a rising or falling load does not favour one side.
func isWorse(t *testing.T, s situation, round int) bool {
	t.Helper()
	var library, plain result
	if round%2 == 1 {
		plain = runTurn(t, s, plainSide, s.deadline)
		library = runTurn(t, s, librarySide, s.deadline)
	} else {
		library = runTurn(t, s, librarySide, s.deadline)
		plain = runTurn(t, s, plainSide, s.deadline)
	}
	allowed := plain.Failed + allowance(plain)
	t.Logf("round %d: of %d calls, the plain lock failed %d in %.1f s, the library %d in %.1f s (allowed: %d)%s",
		round, plain.Calls, plain.Failed, plain.Took.Seconds(),
		library.Failed, library.Took.Seconds(), allowed, library.errorNote())
	return library.Failed > allowed
}
