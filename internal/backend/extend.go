package backend

import (
	"time"

	"github.com/lilith/distlock/internal/clock"
)

// An ExtendRequest lengthens a lease. It never shortens one, so a tiny TTL only finds out whether the lease exists.
type ExtendRequest struct {
	Limits
	OnVote func(Vote)

	Key, Token string // as in the lease's AcquireRequest
	TTL        time.Duration
	Shared     bool // the lease is a reader's

	// Resume means that the token comes from the program, which says that another handle has acquired it. The nodes then
	// refuse a key without an expiry, because that may be the program's data.
	Resume bool

	// A node refuses the request if its fencing counter shows an owner later than FencingToken. A lease without a fencing
	// token, such as a reader's, may give HeldSince instead: a time at which it was held already. Both may be 0.
	FencingToken int64
	HeldSince    clock.Instant

	// LeaseLeft is how long the lease lasts without this extension. When requests queue up in this process, the shortest
	// goes first. Without Limits.MajorityTimeout, TTL counts instead.
	LeaseLeft time.Duration

	// MinLeft keeps a request that arrives very late from extending the key of a holder that has gone. If the key has
	// less time left, the node does not extend it. The Store then asks once more without the limit if Held returns true.
	// With 0, there is no limit.
	MinLeft time.Duration

	IsAutomatic bool // it is a renewal for which no caller waits, so replicas get more time, and Close does not wait
	IsEarly     bool // the lease does not need the renewal yet, so all other requests go first

	// Restoration may be nil. Otherwise the same request first creates the key again on the nodes that have lost it in a
	// restart, and those count as agreeing. Its TTL must be at least RepairTTL.
	Restoration *RestoreRequest

	// OnLate may be nil. Otherwise it is called once if Extend has returned Unanswered and late votes make the verdict
	// Agreed or Denied. Its result has only the deciding vote. It must not block.
	OnLate func(ExtendResult)

	// Held reports whether the holder still counts on the lease. It must not be nil, and must not block.
	Held func() bool

	// If a majority agrees and Held returns true, the Store sets the key again on the nodes that have lost it. That repair
	// happens in the background, and is an acquisition with this TTL and this guard. RepairTTL must be positive unless
	// Held always returns false.
	RepairTTL    time.Duration
	RestartGuard time.Duration
}

// An ExtendResult is Agreed if a majority has extended the lease, and Denied if so many nodes have lost it that no
// majority can have it.
type ExtendResult struct {
	Decision

	// CanRestore is set with Denied if a server supports the recovery, so that a Restoration may have another result.
	CanRestore bool

	// IsRestored means that a majority has the key after a Restoration. The verdict may still be Unanswered, if replicas
	// have not confirmed the extension.
	IsRestored bool

	Spreadable Spreadable // as in AcquireResult; only for a request with Resume
}
