package main

import "slices"

// A mode is a way to run the checks.
type mode string

const (
	embedded  mode = "embedded"
	processes mode = "processes"
	servers   mode = "servers"
	simulated mode = "simulation"
	verified  mode = "Verify"
)

var modes = []mode{embedded, processes, servers, simulated, verified}

// A check says how to make each mode report a violation of one invariant.
type check struct {
	invariant string          // its number in design/chaos.md
	bug       string          // the name of a bug in forChecks or in the catalogue
	verifyBug string          // replaces bug if Verify checks only another part of the invariant
	options   string          // of the runs in real time
	unable    map[mode]string // the reason for each mode that does not make the check
}

// These are the options of the runs in real time. Their only random fault excuses no violation.
const (
	brief = "--no-scenarios --faults noscript --ttl 500ms --duration 3s"

	// If a lock stays blocked and the node timeout is short, a run on a busy machine waits for a
	// minute and then skips I9.
	blocked = "--no-scenarios --faults noscript --ttl 1s --duration 2s --node-timeout 500ms"

	// Only with a longer TTL do workers overrun their leases by more than the checks allow for a
	// late goroutine.
	overrun = "--no-scenarios --faults noscript --ttl 3s --duration 8s --clients 12"

	aimed = "--scenario aimed-faults"
)

const readsNoKeys = "it does not read the nodes"

var countNoLeaks = map[mode]string{
	simulated: "it counts neither goroutines nor connections",
	verified:  "the goroutines and connections belong to the program",
}

// checks has a row for each invariant, in their order, and a further one for a separate check.
var checks = []check{
	{invariant: "I1", bug: "acquire-takes-a-held-lock", options: brief},
	{invariant: "I2", bug: "counter-stands-still", options: brief},
	{
		invariant: "I3", bug: "resource-accepts-old-tokens", options: overrun,
		unable: map[mode]string{verified: "its hooks do not see the program's resource"},
	},
	{
		invariant: "I4", bug: "release-deletes-nothing", options: blocked,
		unable: map[mode]string{verified: readsNoKeys},
	},
	{invariant: "I5", bug: "release-hides-the-loss", options: overrun},
	{invariant: "I6", bug: "extension-moves-the-end-back", options: brief},
	{invariant: "I7", bug: "lease-lasts-two-ttls", options: brief},
	{
		invariant: "I8", bug: "extension-takes-five-seconds", options: brief,
		unable: map[mode]string{verified: "its hooks do not know the bound of a call"},
	},
	{
		invariant: "I9", bug: "release-keeps-the-key-for-a-day", options: blocked,
		unable: map[mode]string{verified: "it sets no deadline for the recovery"},
	},
	{invariant: "I10", bug: "loss-reported-seconds-late", options: overrun},
	{invariant: "I11", bug: "close-leaves-a-goroutine", options: brief, unable: countNoLeaks},
	{invariant: "I11", bug: "locker-leaves-a-connection", options: brief, unable: countNoLeaks},
	{
		invariant: "I12", bug: "free-lock-is-called-held", options: blocked,
		verifyBug: "release-returns-an-undocumented-error", // A client without hooks may hold the lock.
	},
	{
		invariant: "I13", bug: "tombstone-never-expires", options: brief,
		verifyBug: "token-beyond-exact-numbers",
	},
	{
		invariant: "I14", bug: "success-is-not-recorded", options: brief,
		unable: map[mode]string{verified: "its hooks record neither the runs nor the period of a job"},
	},
	{
		invariant: "I15", bug: "reader-joins-a-writer", options: brief,
		unable: map[mode]string{simulated: "the command simulates neither permits nor readers"},
	},
	{
		invariant: "I16", bug: "acquire-deletes-foreign-data", options: aimed,
		unable: map[mode]string{
			servers:   "aimed-faults stores no foreign data on a user's servers",
			simulated: "it has no scenarios",
			verified:  readsNoKeys,
		},
	},
}

// uses reports whether the check plants the named bug in any mode.
func (c check) uses(bug string) bool { return bug == c.bug || bug == c.verifyBug }

// bugsOf returns the bugs that the checks plant.
func bugsOf(rows []check) []Mutant {
	return slices.DeleteFunc(slices.Concat(catalogue(), forChecks), func(m Mutant) bool {
		return !slices.ContainsFunc(rows, func(c check) bool { return c.uses(m.Name) })
	})
}
