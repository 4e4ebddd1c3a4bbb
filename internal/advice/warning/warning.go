// Package warning has the errors that a Locker reports to Trace.Warning. It also has the cautions about
// replicas that several remedies share.
package warning

import (
	"cmp"
	"errors"
	"time"

	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/majority"
)

// NoRecovery returns the warning about a server that does not tell a script since when it runs. refusal is its answer to
// INFO, or "" if that only lacks the fields. The warning matches errors.ErrUnsupported.
func NoRecovery(refusal string) error {
	return wording.Errorf(errors.ErrUnsupported, "lock recovery is off, so a restart or a failover that loses a lock can give it "+
		"a second holder: %s (let scripts call INFO and LASTSAVE, or accept that with %s)",
		cmp.Or(refusal, "INFO has no run_id or no uptime"), wording.NoRecovery)
}

// NoMarker returns the warning about a promoted master on which the marker of the promotion cannot be written. It matches
// errors.ErrUnsupported.
func NoMarker(refusal string) error {
	return wording.Errorf(errors.ErrUnsupported, "lock recovery is off for failovers, so a failover that loses a lock can give it "+
		"a second holder: %s (let scripts call TIME, and allow keys that begin with the prefix and end in :distlock:promotion; "+
		"or accept that with %s)", refusal, wording.NoRecovery)
}

// NoVerdict returns the warning about a server that does not show its Sentinels or the other masters of its Cluster. It
// matches errors.ErrUnsupported.
func NoVerdict(refusal string) error {
	return wording.Errorf(errors.ErrUnsupported, "a master that is partitioned and replaced goes on granting locks: %s (behind Sentinel, "+
		"allow +pubsub|numsub and the selector (+psubscribe &__sentinel__:hello); on a Cluster, allow +cluster|nodes)", refusal)
}

// Evicts returns the warning about a server that evicts keys under the given policy. It matches health.ErrEvicts.
func Evicts(policy string) error {
	return wording.Errorf(health.ErrEvicts, "the server has evicted keys under the maxmemory-policy %s, so a lock can get a second "+
		"owner and a job can run again (set maxmemory-policy to noeviction, or keep the locks on another Redis)", policy)
}

// KeyLost returns the warning about a server that has lost the key of a holder for which a call waits. token is that
// holder's, and left is the rest of its lease. The warning matches health.ErrKeyLost.
func KeyLost(key, token string, left time.Duration) error {
	return wording.Errorf(health.ErrKeyLost, "the server has lost the lock %.100q in a flush, a restart or a failover, and its holder "+
		"may still be working: this process waits up to %v for it to re-create or release the lock "+
		"(if you are sure that the holder has stopped, end the wait with distlock release --token %q)", key, left.Round(time.Second), token)
}

// NoMajority returns the warning about a master with a failover guard, which has too many replicas for minReplicas.
func NoMajority(replicas, minReplicas int) error {
	return wording.Errorf(nil, "the master has %d replicas, and %s is %d: that is no majority of the %d servers, "+
		"so a failover can give a lock two holders in spite of %s (%s)",
		replicas, wording.MinReplicas, minReplicas, 1+replicas, wording.FailoverGuard, MakeMajority(replicas, minReplicas))
}

// MakeMajority returns the remedy for [NoMajority].
func MakeMajority(replicas, minReplicas int) wording.Message {
	return wording.Messagef("set %s to %d in every process, or keep only %d replicas",
		wording.MinReplicas, majority.OfReplicas(replicas), 2*minReplicas)
}

// BringBack is the remedy for missing replicas. One that returned to a former master would let that master grant locks.
const BringBack = "bring each missing server back, but only as a replica of the current master"

// AfterStoppingMissing must precede each remedy that adds a replica, or lets a master do with fewer. A missing server
// that still runs may be a master that grants locks, or its replica. No guard waits for those leases if the remaining
// master is the former one.
const AfterStoppingMissing = "a missing server may still be running, " +
	"so first stop it permanently and wait for the longest TTL. Only then"
