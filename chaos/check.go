package chaos

import (
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/check"
)

// Check checks a history against the invariants of design/chaos.md. It does not change its
// arguments, and its result depends on them alone. It takes O(n log n) time for n operations, and more for
// those that only a fault can explain.
//
// It relies on the order of the records. An operation's Start is read before the call, and its End
// after the return. If a client is killed, its operation in progress has the outcome Unknown;
// otherwise less is checked. An injection's Start is read before the fault is injected, and its End
// after it is healed. Where the records leave a doubt, nothing is reported, so each violation is
// real.
//
// Two holders are no violation if faults could have caused them, on their key and on enough of their
// nodes. A fault that failed and changed nothing excuses nothing.
//
// Each permit is a lock of its own for I1 to I3. Permit 0 is the key itself, which readers share. All
// handles with one token, as after Locker.Resume, count as one lease. I5 to I7 are checked for each of them,
// unless two were in use at once.
//
// An invariant is checked only as far as the history has the records for it. Those of [Recorder.Trace]
// serve I1, I2, I5 to I7, I10, I15, and I12 except for ErrHeld; [Run] records more. Check does not look at sections:
// use [Verify].
func Check(h *history.History, l history.Limits) history.Verdict { return check.Invariants(h, l) }

// Counts returns the number of events of each kind, under the names of the report. It omits zeros.
//
//   - "ops"; "acquired", "refused" and the other outcomes of acquisitions
//   - of "acquired": "shared leases", "permits", "group leases", "resumed", "leases with grace"
//   - "jobs done" (calls of Once that returned nil), "runs" (successful functions of Once and Lead)
//   - "extended", "renewed", "released", "detached", "signals", "lost" (leases)
//   - "opens", "writes", "stale opens refused", "stale writes refused", "adds", "lost updates"
//   - "faults", "faults failed" (could not be injected), and "fault " with the name of each row
func Counts(h *history.History) map[string]int { return check.Counts(h) }

// Latencies returns the durations of operations by kind, separately for operations during a fault
// of a node, the network or the client. Percentiles use the nearest-rank method.
//
// Of acquisitions it takes only those that did not wait: they made one attempt, are no resumption, and
// Op.Waited is not set. It omits signals, detachments, calls of Once, runs, and operations whose client
// was killed.
func Latencies(h *history.History) []history.Latency { return check.Latencies(h) }

// Reached returns the matrix of h. A fault counts for an operation that has met it: the operation was in
// progress during the fault, and used the client, or the node and the key, that the fault hit. If a lost
// key, a clock jump or a SCRIPT FLUSH meets none, it counts for the first one that finds its consequences.
func Reached(h *history.History) *history.Matrix { return check.Reached(h) }
