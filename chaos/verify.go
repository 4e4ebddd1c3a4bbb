package chaos

import (
	"math"
	"slices"
	"sync"
	"testing"

	"github.com/lilith/distlock/internal/chaos/check"
)

// Section records a critical section: client works on what key protects, until end is called.
// [Verify] fails if two sections of a key overlap, even two of one client. Put it around the work
// itself:
//
//	defer recorder.Section("worker-1", "export")()
//
// Pass the same client name as to [Recorder.Trace], and the lock's key without Config.KeyPrefix, so
// that Verify can relate the section to its lease. Further calls of end do nothing.
//
// With permits or readers, sections may overlap if each has a lease of its own, and these leases
// admit each other. No two may have the same permit, and none may be a reader if one has permit 0,
// which is the plain lock.
//
// Verify may assign to a section any lease that its client had acquired and not released when the
// section began. The exception is a lease that had ended more than a second before, not counting
// stalls. If several goroutines have one client name, Verify chooses the assignment that excuses
// them.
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

// Verify fails the test if the recorded work has overlapped, or has not stopped in time. Call it
// when the program has stopped. An earlier call judges what has been recorded so far. The message
// says when the failure happened, to which clients and after which faults, and names the seed of
// [StartNemesis]. The test continues, as after t.Error.
//
// Verify does not look at your data, and does not notice a job that runs twice in a row. So also
// assert at the end that your data is correct. A lease that is left to expire is no failure either,
// but [VerifyReleased] finds it.
//
// # What fails the test
//
//   - Two sections of a key overlap, for whatever reason, unless they have different permits or are
//     readers: see [Recorder.Section].
//   - A section goes on for more than a second after its lease and its grace period, or runs
//     although its client has failed to acquire the key.
//   - The database has accepted a stale write, or after StartNemesis no write at all: see
//     [Recorder.Write].
//   - [Check] finds a violation, with a Slack of one second.
//   - No lease was recorded: see [Recorder.Trace].
//   - After StartNemesis, no section has the key of a lease, or all sections have the name of one
//     client that has no lease.
//   - After StartNemesis, no client has used the nodes, as when the program uses another Redis.
//
// A fault that takes a holder's key, such as [FlushAll], can make the sections of a correct program
// overlap. The test fails then too, but the message blames the fault if the work has stopped when
// its context was cancelled. If two conflicting clients have different values of Config.KeyPrefix
// or different nodes, the message names that difference.
//
// On a busy CI runner, the test's process can stall. That time does not count against a section,
// and the Slack grows to three times the longest stall. Sections that overlap fail the test even
// after a stall, and the message then names the stall. Stalls are measured from the first call of
// Recorder.Trace.
//
// # What the log of a passing test says
//
// The log calls the program verified only if it has met a fault: see [Reached]. A program that uses
// the nodes but misses all faults passes as "not verified", so let it run longer or lock more
// often. The log counts only the faults that were met, and names the kinds that were asked for or
// injected but never met.
//
// The log also says if the test could not show one of these:
//
//   - That the work stops when its lease is lost. That takes work of about two TTLs, so make yours
//     longer for this test. This warning is the log's first line.
//   - That fencing works. That takes a write which was held back, and which the database has
//     refused.
//   - That the lock excludes others. That takes two clients or goroutines that want the same key,
//     which a key for each host does not give.
//
// If you implement [Node] yourself, let Name return the address that the clients use. Otherwise
// Verify cannot tell whether they have met a fault, and only says so in the log.
func Verify(t testing.TB, r *Recorder) {
	t.Helper()
	message, ok := r.program().Verify()
	if !ok {
		t.Errorf("%s", message)
		return
	}
	t.Logf("%s", message)
}

// VerifyReleased fails the test if the program has left a lease to expire, without a call of
// Release or Complete. That includes a lost lease, because some nodes may still have its key. Call
// it when the program has stopped.
//
// A release that has failed counts as a release. So does Detach, unless a recorded client has
// resumed the lease.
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
