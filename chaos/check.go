package chaos

import "github.com/lilith/distlock/chaos/internal/check"

// Limits are the tolerances and time limits of [Check].
type Limits = check.Limits

// Check checks a history against the invariants I1 to I14 of docs/testing.md. It does not change its
// arguments, and its result depends on them alone. It takes O(n log n) time for n operations.
//
// It relies on the order of the records. An operation's Start is read before the call, and its End
// after the return. If a client is killed, its operation in progress has the outcome Unknown. An
// injection's Start is read before the fault is injected, and its End after it is healed.
func Check(h *History, l Limits) Verdict {
	return check.History(h, l)
}

// A Violation is an invariant that did not hold.
type Violation = check.Violation

// A Demonstration is an anomaly that leases cannot prevent. It occurred while an assumption was
// broken. It says whether the fencing token protected the resource.
type Demonstration = check.Demonstration

// A Verdict is the result of [Check].
type Verdict = check.Verdict
