package explore

import (
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/lilith/distlock/internal/test/tier"
)

func TestMain(m *testing.M) {
	runtime.GOMAXPROCS(1) // goroutines then run in the same order each time, with rare exceptions
	debug.SetGCPercent(1600)
	slog.SetDefault(slog.New(slog.DiscardHandler)) // The default logs would bury the report of a failure.
	goleak.VerifyTestMain(m)
}

// A plan has the faults of one run, in the order of their steps.
type plan []planned

type planned struct {
	step  int
	fault *fault
}

func (p planned) String() string { return fmt.Sprint(p.step, ":", p.fault.name) }

const noFaults = "no-faults"

func (p plan) String() string {
	if len(p) == 0 {
		return noFaults
	}
	var words []string
	for _, f := range p {
		words = append(words, f.String())
	}
	return strings.Join(words, ",")
}

// try runs the program under a plan, and ends the test if that breaks a rule.
func (p *program) try(t *testing.T, faults plan) *world {
	w := &world{program: p, plan: faults}
	synctest.Test(t, func(*testing.T) { w.run() })
	if w.hasLoadedScripts { // a plan must mean the same whatever has run before
		return p.try(t, faults)
	}
	if w.violation != "" {
		t.Fatalf("%s\n%s\nto repeat it: DISTLOCK_PLAN='%v' go test ./internal/test/explore -run 'OnePlan/^%s$'",
			w.violation, w.history(), faults, p.name)
	}
	return w
}

func (w *world) history() string {
	var lines []string
	for _, line := range w.log {
		lines = append(lines, line())
	}
	return strings.Join(lines, "\n")
}

// longerPlans returns the plans that add one fault to that of w, which has run: at its last step or later.
func (w *world) longerPlans() (plans []plan) {
	for number, fitting := range w.choices {
		if last := len(w.plan) - 1; last >= 0 && number < w.plan[last].step {
			continue
		} else if last >= 0 && number == w.plan[last].step {
			fitting = fitting[slices.Index(fitting, w.plan[last].fault)+1:]
		}
		for _, f := range fitting {
			plans = append(plans, append(slices.Clip(w.plan), planned{number, f}))
		}
	}
	return plans
}

func programNamed(name string) *program {
	return programs[slices.IndexFunc(programs, func(p *program) bool { return p.name == name })]
}

func forEachProgram(t *testing.T, test func(*testing.T, *program)) {
	for _, p := range programs {
		t.Run(p.name, func(t *testing.T) { test(t, p) })
	}
}

// All plans take two minutes, so the default tier tries a share of them. The strides are primes, or
// they could skip the same faults at each step.
func TestEverySingleFault(t *testing.T) {
	stride := 1
	switch {
	case tier.Race: // the race detector is slow, and needs no more
		stride = 23
	case !tier.Integration:
		stride = 7
	}
	forEachProgram(t, func(t *testing.T, p *program) {
		w := p.try(t, nil)
		require.NotEmpty(t, w.holders, "no work has run")
		plans := w.longerPlans()
		for i := 0; i < len(plans); i += stride {
			p.try(t, plans[i])
		}
		t.Logf("%d steps, %d plans", len(w.choices), len(plans))
	})
}

func TestPairsOfFaults(t *testing.T) {
	every, _ := strconv.Atoi(os.Getenv("DISTLOCK_PAIRS"))
	if every <= 0 {
		t.Skip("needs a share: DISTLOCK_PAIRS=1 tries every pair, and DISTLOCK_PAIRS=N every Nth")
	}
	forEachProgram(t, func(t *testing.T, p *program) {
		var pairs []plan
		for _, faults := range p.try(t, nil).longerPlans() { // all single faults first, as their plans are shorter
			pairs = append(pairs, p.try(t, faults).longerPlans()...)
		}
		for i := int(tier.Seed(t) % uint64(every)); i < len(pairs); i += every {
			p.try(t, pairs[i])
		}
		t.Logf("%d of %d pairs", len(pairs)/every, len(pairs))
	})
}

// These plans reach cases that no single fault does, and most find a planted bug. If the steps of a program change, its bug
// survives. TestPairsOfFaults then prints the new plan when it runs with the bug.
func TestKnownPairs(t *testing.T) {
	for name, text := range map[string]string{
		"counters-just-ahead":         "0:breaks-and-runs-soon,3:key-deleted-and-late",
		"promotion-without-renewal":   "0:old-master-serves-for-a-while,7:request-reaches-the-old-master",
		"sentinels-and-a-rare-caller": "0:lagging-replica-promoted,4:old-master-is-cut-off",
		"sentinels-after-close":       "1:lagging-replica-promoted,4:replica-comes-over-late",
		"outage-once":                 "0:shutdown-after-the-reply,6:short-loading",
		"once":                        "12:restart-empty,18:key-taken-by-a-rival",
		"success-and-a-restart":       "4:snapshot-without-the-last-grant,44:process-stalls",
		"once-after-a-failure":        "13:restart-empty,18:failover-to-replica-0",
	} {
		t.Run(name, func(t *testing.T) {
			programNamed(name).try(t, parsePlan(t, text))
		})
	}
}

func TestOnePlan(t *testing.T) {
	text, isSet := os.LookupEnv("DISTLOCK_PLAN")
	if !isSet {
		t.Skip("repeats a failure, which prints its DISTLOCK_PLAN")
	}
	parsed := parsePlan(t, text)
	forEachProgram(t, func(t *testing.T, p *program) { t.Log("\n" + p.try(t, parsed).history()) })
}

func parsePlan(t *testing.T, text string) plan {
	t.Helper()
	var parsed plan
	for word := range strings.FieldsFuncSeq(strings.TrimPrefix(text, noFaults), func(r rune) bool { return r == ',' }) {
		number, name, _ := strings.Cut(word, ":")
		step, err := strconv.Atoi(number)
		i := slices.IndexFunc(faults, func(f *fault) bool { return f.name == name })
		require.True(t, err == nil && i >= 0, "%q is not the number of a step, a colon and the name of a fault", word)
		parsed = append(parsed, planned{step, faults[i]})
	}
	return parsed
}
