package check

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sort"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/invariant"
	"github.com/lilith/distlock/internal/chaos/phrase"
	"github.com/lilith/distlock/internal/chaos/stall"
)

// A Program is what was recorded in the test of a program.
type Program struct {
	History  *history.History
	Sections []Section     // in the order of their starts
	FirstTTL time.Duration // of the first lease
	Seed     string        // says how to repeat the faults of a nemesis; "" without one
	Asked    []history.Row // the kinds of faults that the nemesis had to choose from
	Stalls   []stall.Stall // of the test's process, in order
	Writes   Writes
	Delays   []Delay

	// IsUnobserved is set if nothing shows whether the clients use the nodes of the faults.
	IsUnobserved bool
}

// Verify returns a message for the test, and whether the test has passed. chaos.Verify has the contract.
func (p Program) Verify() (message string, ok bool) {
	v := newVerifier(p)
	overlaps := v.findOverlaps()
	failures := slices.Concat(v.brokenFences(), describeFirst(overlaps, v.describeOverlap), v.unprotectedSections(overlaps),
		v.violations(), v.missingLeases(), v.missingSections())
	hasMissedAll := len(v.met) == 0 && Counts(v.h)["faults"] > 0 && !p.IsUnobserved
	// A program that uses the nodes can miss their faults by chance, and a seed must not fail it for that.
	if len(failures) == 0 && v.seed != "" && hasMissedAll && !v.hasUsedNodes() {
		failures = []string{"nothing was tested, because " + v.whyNoneMet()}
	}
	if len(failures) > 0 {
		return v.message(append(failures, v.stalls.describe()...)), false
	}
	return v.success(p), true
}

// VerifyReleased returns whether all leases were released, and otherwise a message for the test.
func (p Program) VerifyReleased() (message string, ok bool) {
	v := newVerifier(p)
	failures := describeFirst(v.unreleased(), func(l *lease) string {
		o := l.acquire
		return fmt.Sprintf("%q acquired %q at %v and never released it: call Release, also after a loss",
			o.Client, o.Key, phrase.Time(o.End))
	})
	if len(failures) > 0 {
		return v.message(failures), false
	}
	return "", true
}

// A Section is a time in which a client worked on what a key protects.
type Section struct {
	Client, Key string
	Start, End  time.Duration // End is Forever while the section is open

	// Next is the index of the first section that began after this one had ended. The order of the
	// calls decides about overlaps, because a virtual or coarse clock may not move between them.
	Next int
}

// A section is a Section with the leases that it may have run under.
type section struct {
	Section
	leases    []*lease
	isExcused bool // it continues the work of a write that was held back
}

// verifySlack is how late the goroutines of a test may run, apart from the stalls that were measured.
const verifySlack = time.Second

// A verifier judges a Program.
type verifier struct {
	*checker
	sections []section
	seed     string
	firstTTL time.Duration
	stalls   stalls
	writes   Writes
	delays   []Delay
	met      map[history.Row]int         // faults that have met an operation
	attempts map[clientKey][]*history.Op // acquisitions with any outcome, sorted by End
	grants   map[clientKey][]*history.Op // the successful ones

	// lasting has, for each of grants, the lease that ends last of those granted so far. A client may
	// hold several permits or shared leases at once.
	lasting map[clientKey][]*lease
}

type clientKey struct{ client, key string }

func newVerifier(p Program) *verifier {
	v := &verifier{
		attempts: make(map[clientKey][]*history.Op), grants: make(map[clientKey][]*history.Op), lasting: make(map[clientKey][]*lease),
	}
	v.seed, v.firstTTL, v.stalls = p.Seed, p.FirstTTL, p.Stalls
	v.writes, v.delays = p.Writes, p.Delays
	for _, s := range p.Sections {
		v.sections = append(v.sections, section{Section: s})
	}
	h := p.History
	slices.SortStableFunc(h.Ops, func(a, b history.Op) int { return cmp.Compare(a.End, b.End) })
	limits := history.Limits{Slack: max(verifySlack, stall.Allowance(v.stalls.longest()))}
	for i := range h.Ops {
		o := &h.Ops[i]
		if o.Kind != history.OpAcquire {
			continue
		}
		id := clientKey{o.Client, o.Key}
		v.attempts[id] = append(v.attempts[id], o)
		if o.Outcome == history.Done {
			v.grants[id] = append(v.grants[id], o)
			limits.Unfenced = limits.Unfenced || o.Fencing == 0 && raisesFencing(o) // Config.NoFencing
		}
	}
	v.checker, v.met = newChecker(h, limits), Met(h)
	for id, grants := range v.grants {
		var last *lease
		for _, o := range grants {
			if l := v.leases[o.Token]; last == nil || l.end() >= last.end() {
				last = l
			}
			v.lasting[id] = append(v.lasting[id], last)
		}
	}
	v.assignLeases()
	v.excuseDelays(p.Delays)
	return v
}

func (v *verifier) describeOverlap(o overlap) string {
	first, second := v.sections[o.first], v.sections[o.second]
	cause := v.describeFaults(v.lastConfirmed(first), second.Start) + v.blameFault(first, second)
	if a, b := v.lastLease(first, first.Start), v.lastLease(second, second.Start); a != nil && b != nil {
		if mismatch := cmp.Or(prefixMismatch(a.acquire, b.acquire), v.nodeMismatch(first.Client, second.Client)); mismatch != "" {
			cause = "\n  " + mismatch
		}
	}
	return fmt.Sprintf("sections of %q overlap at %v:", first.Key, phrase.Time(second.Start)) +
		v.describeSection(first, second.Start) + v.describeSection(second, second.Start) + cause
}

// unprotectedSections describes the sections that ran without their lock, although no other section
// happened to overlap them.
func (v *verifier) unprotectedSections(overlaps []overlap) []string {
	overlapped := make(map[int]bool)
	for _, o := range overlaps {
		overlapped[o.first], overlapped[o.second] = true, true
	}
	var found []section
	for i, s := range v.sections {
		if !overlapped[i] && !s.isExcused && v.isUnprotected(s) {
			found = append(found, s)
		}
	}
	return describeFirst(found, func(s section) string {
		since := v.lastConfirmed(s)
		return fmt.Sprintf("a section of %q ran without the lock:", s.Key) +
			v.describeSection(s, Forever) + v.describeFaults(since, since+v.longest)
	})
}

// isUnprotected reports whether the records prove that a section ran without its lock. If its client
// has not asked for its key, they prove nothing: the lock may have another name.
func (v *verifier) isUnprotected(s section) bool {
	l, end := v.lastLease(s, s.Start), min(s.End, v.h.Elapsed)
	if v.failedAttempt(s) != nil && len(s.leases) == 0 && (l == nil || l.releasedBefore(s.Start)) {
		return true
	}
	if grants := v.grants[clientKey{s.Client, s.Key}]; l == nil && len(grants) > 0 {
		l = v.leases[grants[0].Token] // granted after the start
	}
	for l != nil && v.mustStopBy(l) < end { // further leases may follow without a long gap
		next := v.lastLease(s, v.mustStopBy(l))
		if next == nil || next.end() <= l.end() {
			return true
		}
		l = next
	}
	return false
}

// mustStopBy returns the latest time at which the work under l may end.
func (v *verifier) mustStopBy(l *lease) time.Duration {
	return v.stalls.afterRunning(l.end(), l.graceEnd()-l.end()+verifySlack)
}

// hasLeases reports whether the client of s ever acquired its key.
func (v *verifier) hasLeases(s section) bool { return len(v.grants[clientKey{s.Client, s.Key}]) > 0 }

// lastLease returns the lease that ends last of those that the client of s had got on the key by the
// given time, or nil.
func (v *verifier) lastLease(s section, by time.Duration) *lease {
	id := clientKey{s.Client, s.Key}
	if n := countEnded(v.grants[id], by); n > 0 {
		return v.lasting[id][n-1]
	}
	return nil
}

// failedAttempt returns the last acquisition of the client of s before the section, if it failed.
func (v *verifier) failedAttempt(s section) *history.Op {
	attempts := v.attempts[clientKey{s.Client, s.Key}]
	if n := countEnded(attempts, s.Start); n > 0 && attempts[n-1].Outcome != history.Done {
		return attempts[n-1]
	}
	return nil
}

// countEnded returns how many of ops, which are sorted by End, had ended by the given time.
func countEnded(ops []*history.Op, by time.Duration) int {
	return sort.Search(len(ops), func(i int) bool { return ops[i].End > by })
}

func (v *verifier) violations() []string {
	var mismatches []string
	violations := slices.DeleteFunc(v.check().Violations, func(x history.Violation) bool {
		if len(x.Clients) != 2 {
			return false
		}
		mismatch := v.nodeMismatch(slices.Min(x.Clients), slices.Max(x.Clients))
		text := fmt.Sprintf("leases of %q conflict: %s", x.Key, mismatch)
		if mismatch != "" && !slices.Contains(mismatches, text) {
			mismatches = append(mismatches, text)
		}
		return mismatch != ""
	})
	if len(mismatches) > 0 { // the entries that count further violations name no clients
		violations = slices.DeleteFunc(violations, func(x history.Violation) bool { return len(x.Clients) == 0 && x.Key == "" })
	}
	return append(firstN(mismatches, describedFailures), describeFirst(violations, func(x history.Violation) string {
		return fmt.Sprintf("the library has broken its guarantee %q at %v:\n  %s",
			invariant.Describe(x.Invariant), phrase.Time(x.At), phrase.Printable(x.Text)) +
			v.describeFaults(x.At-v.longest, x.At)
	})...)
}

func (v *verifier) missingLeases() []string {
	const failure = "no lease was recorded, so nothing was tested: "
	if len(v.leases) > 0 {
		return nil
	}
	for _, o := range slices.Backward(v.h.Ops) {
		if o.Kind == history.OpAcquire && o.Outcome != history.Ended {
			hint := ""
			if o.Outcome == history.Unavailable {
				hint = "\non a busy machine, lengthen TTL and NodeTimeout, or run fewer tests in parallel"
			}
			return []string{failure + "the last attempt failed with: " + phrase.Printable(o.Err) + hint}
		}
	}
	return []string{failure + "set Config.Trace to recorder.Trace(name), and run the program before Verify"}
}

// missingSections finds a test of a program whose work Verify cannot see. A test without a nemesis may
// be about the leases alone.
func (v *verifier) missingSections() []string {
	if v.seed == "" || len(v.grants) == 0 {
		return nil
	}
	workers := make(map[string]string) // a client with a section, for each key with a lease
	for id := range v.grants {
		workers[id.key] = ""
	}
	for _, s := range v.sections {
		other, leased := workers[s.Key]
		if !leased {
			continue
		}
		// A section is compared with the leases of its client, and with the sections of others.
		if v.hasLeases(s) || other != "" && other != s.Client {
			return nil
		}
		workers[s.Key] = s.Client
	}
	example := slices.MinFunc(slices.Collect(maps.Keys(v.grants)), func(a, b clientKey) int {
		return cmp.Or(cmp.Compare(a.key, b.key), cmp.Compare(a.client, b.client))
	})
	return []string{fmt.Sprintf("no section has the client and the key of a lease, so no work was checked: "+
		"begin the work with defer recorder.Section(%q, %q)()\non a busy machine, a lease may also end before its work begins",
		example.client, example.key)}
}

func (v *verifier) unreleased() []*lease {
	var found []*lease
	for _, k := range v.keys {
		for _, l := range k.leases {
			if len(l.releases) == 0 && !l.detached() {
				found = append(found, l)
			}
		}
	}
	return found
}
