package deployment

import (
	"cmp"
	"errors"

	"github.com/lilith/distlock/internal/advice/wording"
)

// NoRecovery returns the warning about a server that does not tell a script since when it runs. refusal is its answer to
// INFO, or "" if that only lacks the fields. The warning matches errors.ErrUnsupported.
func NoRecovery(refusal string) error {
	return wording.Errorf(errors.ErrUnsupported, "the recovery is off, so a restart or a failover that loses a lock can give it "+
		"a second owner: %s (let scripts call INFO and LASTSAVE, or accept that with %s)",
		cmp.Or(refusal, "INFO has no run_id or no uptime"), wording.NoRecovery)
}

// NoMarker returns the warning about a promoted master on which the marker of the promotion cannot be written. It matches
// errors.ErrUnsupported.
func NoMarker(refusal string) error {
	return wording.Errorf(errors.ErrUnsupported, "the recovery from a failover is off, so a failover that loses a lock can give it "+
		"a second owner: %s (let scripts call TIME, and allow keys that begin with the prefix and end in :distlock:promotion; "+
		"or accept that with %s)", refusal, wording.NoRecovery)
}

// NoVerdict returns the warning about a server that does not show its Sentinels or the other masters of its Cluster. It
// matches errors.ErrUnsupported.
func NoVerdict(refusal string) error {
	return wording.Errorf(errors.ErrUnsupported, "a master that is cut off and replaced goes on granting locks: %s (behind Sentinel, "+
		"allow +psubscribe, +pubsub|numsub and &__sentinel__:hello; on a Cluster, allow +cluster|nodes)", refusal)
}
