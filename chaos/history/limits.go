package history

import "time"

// Limits are the tolerances and time limits of chaos.Check. For a test in real time, set Slack, as in
// Limits{Slack: time.Second}; the other fields tighten the checks, or describe the Lockers. chaos.Verify
// needs no Limits.
type Limits struct {
	// Slack is how late goroutines may run, in real time. An operation may exceed its Op.Bound by
	// this much, and the end of a lease may be noticed this late. It is 0 in simulations. It does not
	// apply to overlaps, to the order of tokens and to the length of a new lease, because recorded times
	// can only hide these.
	Slack time.Duration

	// Guarded is set if Config.RestartGuard is at least as long as every lease. A node that
	// restarts without data then excuses no overlap.
	Guarded bool
	Guard   time.Duration // Config.RestartGuard, or 0; a lease that is longer cancels Guarded

	// LongestTTL is the longest TTL of all clients. Longer TTLs in the history count too.
	LongestTTL time.Duration

	// LiveWithin is the time after History.Healed within which each requested key must be acquired;
	// 0 disables the check.
	LiveWithin time.Duration

	// DriftFactor is Config.DriftFactor, to check how long before their keys leases end; 0 checks
	// only that they do not end later.
	DriftFactor float64

	// Late is how long after it was sent a request may be executed without a fault that delays it:
	// 0 if the network is reliable between faults.
	Late time.Duration

	// ClockError is how far the nodes' clocks may be off without a fault. After a loss of data, a quorum's
	// fencing token may then fall by twice that and two seconds. It is 0 on one machine.
	ClockError time.Duration

	Nodes    int  // how many a Locker has; with 0, faults excuse what they would on one node or on a quorum
	Unfenced bool // Config.NoFencing: fencing tokens are not checked
}
