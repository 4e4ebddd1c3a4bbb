package remedy

import (
	"time"

	"github.com/lilith/distlock/internal/advice/wording"
)

// This file has the ways out of a value that one process has stored, and that stops the others.

// ForForeignKey is the remedy for a key that another program has set.
var ForForeignKey = say("%s, or if that program has stopped and does not need the key, delete it", wording.UseAnotherKey)

// LongGuard is the time above which a failover guard may well be a mistake, where there is no other to compare it with.
const LongGuard = time.Minute

// ForStoredGuard is the remedy for a failover guard that another process has stored in the key marker. The order
// matters: while that process runs, it may have a lease that the master has lost, and it stores its guard again.
// The marker has only the longest guard, so a wrong one may hide another that is needed.
func ForStoredGuard(marker string) Remedy {
	return say("if that time is intended, wait. If it is a mistake, take these steps in order. "+
		"First stop every process that uses it, and correct its setting. "+
		"Wait until its work has ended, and for the longest TTL of the other processes. "+
		"Only then delete the key %q on this master, which starts the guard again. "+
		"docs/troubleshooting.md has the steps, and distlock help guard-prefix says when a long job needs --guard-prefix", marker)
}
