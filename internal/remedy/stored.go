package remedy

import "github.com/lilith/distlock/internal/wording"

// This file has the ways out of a value that one process has stored, and that stops the others.

// ForForeignKey is the remedy for a key that another program has set.
var ForForeignKey = say("%s, or if that program has stopped and does not need the key, delete it", wording.UseAnotherKey)

// ForStoredGuard is the remedy for a failover guard that another process has stored in the key marker. The order
// matters: while that process runs, it may have a lease that the master has lost, and it stores its guard again.
func ForStoredGuard(marker string) Remedy {
	return say("if that time is a mistake, first stop or correct every process that has it, and wait until its work has ended; "+
		"only then delete the key %q on this master, which starts the guard again. If the time is intended, wait. "+
		"A job that shares no key with the others can have a guard of its own: see --guard-prefix in docs/failover.md", marker)
}
