package chaos

import (
	"math"
	"slices"
	"sync"
	"testing"

	"github.com/lilith/distlock/internal/chaos/check"
)

// Section records that client works on what key protects, until end is called. [Verify] fails if two
// sections of a key overlap, also those of one client. Put it around the work itself:
//
//	defer recorder.Section("worker-1", "export")()
//
// Use the client name of [Recorder.Trace] and the key of the lock, without Config.KeyPrefix, so that
// Verify can relate the section to its lease. Further calls of end do nothing.
//
// With permits or shared leases, sections may overlap if each can be given a lease of its own, and
// these leases admit each other: no two have the same permit, and none is shared if one has permit 0,
// which is the plain lock. A section can be given any lease that its client had acquired and not
// released when the section began, unless the lease had ended more than a second before, not counting
// stalls. If several goroutines have one client name, Verify assumes the assignment that excuses them.
func (r *Recorder) Section(client, key string) (end func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	index := len(r.sections)
	r.sections = append(r.sections, check.Section{Client: client, Key: key, Start: r.now(), End: check.Forever, Next: math.MaxInt})
	r.openSections++
	return sync.OnceFunc(func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.sections[index].End, r.sections[index].Next = r.now(), len(r.sections)
		r.openSections--
	})
}

// inSection reports whether any section is open.
func (r *Recorder) inSection() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.openSections > 0
}

// Verify fails the test if
//
//   - the data has accepted a stale write, or after [StartNemesis] no write at all: see [Recorder.Write]
//   - two sections of a key overlap, for whatever reason, unless they have different permits or shared
//     leases: see [Recorder.Section]
//   - a section goes on for more than a second after its lease and its grace, or runs although its
//     client's attempt to acquire the key has failed
//   - [Check] finds a violation, with a Slack of one second
//   - no lease was recorded: see [Recorder.Trace]
//   - after [StartNemesis], no section has the key of a lease, or all have the name of one client that
//     has no lease
//   - after [StartNemesis], no client has used the nodes, as when the program uses another Redis
//
// It says when, which clients, and after which faults, and names the seed of [StartNemesis]. The test
// continues, as after t.Error. Call it when the program has stopped; an earlier call judges what has
// been recorded so far.
//
// A fault that takes a holder's key, such as [FlushAll], can make the sections of a correct program overlap.
// The test fails then too, but the message blames the fault if the work has stopped when its context ended.
//
// The time in which the test's process has stalled, as on a busy CI runner, does not count against a section, and
// the Slack grows to three times the longest stall. Stalls are measured from the first call of [Recorder.Trace].
// Sections that overlap fail the test even after a stall, and the message then names the stall.
//
// If two clients that got in each other's way have different values of Config.KeyPrefix or different nodes,
// the message names that difference.
//
// The log calls the program verified only if it has met a fault: see [Reached]. A program that uses the nodes
// but misses all faults passes as "not verified". The log counts only the faults that were met, and
// names the kinds that were asked for or injected but never met, and what Verify cannot check. If you implement
// [Node] yourself, let Name return the address that the clients use. Otherwise Verify cannot tell whether they
// have met a fault, and only says so in the log.
//
// The log of a test that passes also says what it could not show:
//
//   - in its first line, whether the work stops when its lease is lost. That takes work of two TTLs.
//   - fencing, unless the data has refused a write that was held back
//   - mutual exclusion, if no two clients or goroutines wanted the same key, as with a key for each host
//
// Letting a lease expire is no failure. [VerifyReleased] finds such leases.
func Verify(t testing.TB, r *Recorder) {
	t.Helper()
	message, ok := r.program().Verify()
	if !ok {
		t.Errorf("%s", message)
		return
	}
	t.Logf("%s", message)
}

// VerifyReleased fails the test if Release or Complete was not called for a lease, so that its key
// was left on the nodes until it expired. Some nodes may have the key even after a loss. A release that
// failed counts as a release, and so does Detach, unless a recorded client resumed the lease.
// Call it when the program has stopped.
func VerifyReleased(t testing.TB, r *Recorder) {
	t.Helper()
	if message, ok := r.program().VerifyReleased(); !ok {
		t.Errorf("%s", message)
	}
}

// program returns a copy of what r has recorded.
func (r *Recorder) program() check.Program {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := check.Program{History: r.historyLocked(), Sections: slices.Clone(r.sections), FirstTTL: r.firstTTL}
	p.Writes, p.Delays = r.writes.summary(), slices.Clone(r.delays)
	isObserved := func(client string) bool { return !r.isUnobservedLocked(client) }
	p.Asked, p.IsUnobserved = r.asked, len(r.traced) > 0 && !slices.ContainsFunc(r.traced, isObserved)
	if r.stalls != nil {
		p.Stalls = r.stalls.Stalls()
	}
	if r.seed != 0 {
		p.Seed = describeSeed(r.seed)
	}
	return p
}
