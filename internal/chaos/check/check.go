package check

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/invariant"
)

// Invariants checks a history against the invariants. chaos.Check has the contract.
func Invariants(h *history.History, l history.Limits) history.Verdict {
	return newChecker(h, l).check()
}

func (c *checker) check() history.Verdict {
	c.checkOverlaps()
	c.checkGraces()
	c.checkPermits()
	c.checkTokens()
	c.checkStale()
	c.checkErasures()
	c.checkLeases()
	c.checkBounds()
	c.checkSignals()
	c.checkLife()
	c.checkLevels()
	c.checkFailures()
	c.checkRefusals()
	c.checkSightings()
	c.checkOnce()
	return c.conclude()
}

// A checker checks one history. It indexes the operations and collects the findings.
type checker struct {
	scope
	l       history.Limits
	longest time.Duration // the longest TTL
	keys    []*keyHistory // sorted by name
	locks   []*lockHistory
	leases  map[string]*lease
	votes   map[string][]*history.Vote // by token
	tokens  map[string][]string        // those with votes, by key
	found   history.Verdict

	faults  *faultIndex
	breaks  *faultIndex // injections that may excuse an overlap
	clocks  *faultIndex // injections that change a node's clock
	pauses  clientFaults
	crashes clientFaults

	nodeClocks map[string]nodeClock
	began      time.Duration // the start of the first operation
}

func newChecker(h *history.History, l history.Limits) *checker {
	h = withEffectiveFaults(h)
	c := &checker{
		scope: scopeOf(h), l: l, longest: wholeMillis(l.LongestTTL),
		leases:  make(map[string]*lease),
		pauses:  clientFaultsOf(h, history.ClientPause),
		crashes: clientFaultsOf(h, history.HolderCrash),

		nodeClocks: nodeClocksOf(h), began: Forever,
	}
	for i := range h.Ops {
		c.began = min(c.began, h.Ops[i].Start)
		if h.Ops[i].Outcome == history.Done {
			c.longest = max(c.longest, wholeMillis(h.Ops[i].TTL))
		}
	}
	guarded := l.Guarded && (l.Guard == 0 || l.Guard >= c.longest)
	c.breaks = indexFaults(h, func(in *history.Injection) bool {
		noticed := guarded && in.Breaks == history.KeptMemory && IsRestart(in)
		return in.Breaks != "" && !noticed
	})
	c.clocks = indexFaults(h, func(in *history.Injection) bool { return in.Row.Traits().MovesClock })
	c.faults = indexFaults(h, func(*history.Injection) bool { return true })
	c.indexOps()
	c.indexVotes()
	return c
}

// clientFaults has the faults of one row for each client. Those under "" act on all clients.
type clientFaults map[string]*faultIndex

func clientFaultsOf(h *history.History, row history.Row) clientFaults {
	return indexByClient(h, func(in *history.Injection) bool { return in.Row == row })
}

func (f clientFaults) during(client string, from, to time.Duration) bool {
	return f[client].during(from, to) != nil || f[""].during(from, to) != nil
}

// paused reports whether the client was paused at any time in [from, to]. What it did then may have
// taken any time.
func (c *checker) paused(client string, from, to time.Duration) bool {
	return c.pauses.during(client, from-c.l.Slack, to+c.l.Slack)
}

// violated records a violation by the clients of ops.
func (c *checker) violated(invariant, key string, at time.Duration, ops []*history.Op, format string, args ...any) {
	v := history.Violation{Invariant: invariant, Key: key, At: at, Text: fmt.Sprintf(format, args...)}
	for _, o := range ops {
		if o.Client != "" && !slices.Contains(v.Clients, o.Client) {
			v.Clients = append(v.Clients, o.Client)
		}
	}
	c.found.Violations = append(c.found.Violations, v)
}

func (c *checker) demonstrated(a history.Assumption, at time.Duration, format string, args ...any) {
	c.found.Demonstrations = append(c.found.Demonstrations, history.Demonstration{
		Assumption: a, At: at, Text: fmt.Sprintf(format, args...),
	})
}

// Maximum numbers of findings in a Verdict.
const (
	maxViolations     = 100 // for each invariant
	MaxDemonstrations = 20  // for each assumption
)

// conclude sorts the findings and limits their number.
func (c *checker) conclude() history.Verdict {
	v := c.found
	slices.SortFunc(v.Violations, func(a, b history.Violation) int {
		return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.Invariant, b.Invariant),
			cmp.Compare(a.Key, b.Key), cmp.Compare(a.Text, b.Text))
	})
	slices.SortFunc(v.Demonstrations, func(a, b history.Demonstration) int {
		return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.Assumption, b.Assumption), cmp.Compare(a.Text, b.Text))
	})
	seen := make(map[string]int)
	last := make(map[string]time.Duration)
	v.Violations = slices.DeleteFunc(v.Violations, func(x history.Violation) bool {
		seen[x.Invariant]++
		last[x.Invariant] = x.At
		return seen[x.Invariant] > maxViolations
	})
	for _, each := range invariant.All {
		name := each.Number
		if more := seen[name] - maxViolations; more > 0 {
			v.Violations = append(v.Violations, history.Violation{
				Invariant: name, At: last[name], Text: fmt.Sprintf("and %d more times", more),
			})
		}
	}
	shown := make(map[history.Assumption]int)
	v.Demonstrations = slices.DeleteFunc(v.Demonstrations, func(x history.Demonstration) bool {
		shown[x.Assumption]++
		return shown[x.Assumption] > MaxDemonstrations
	})
	return v
}

// wholeMillis rounds up to milliseconds, as the library does with each TTL.
func wholeMillis(d time.Duration) time.Duration {
	return (d + time.Millisecond - 1).Truncate(time.Millisecond)
}

// formatTime rounds a time for the text of a violation.
func formatTime(d time.Duration) time.Duration { return d.Round(time.Microsecond) }

// Forever is later than any time in a history. Sums with it do not overflow.
const Forever = time.Duration(1 << 61)
