package backend

import (
	"context"
	"time"

	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/recovery"
)

// A WatchRequest asks the servers that have leases whether they have restarted or been replaced. Each server gets one request.
type WatchRequest struct {
	Leases     []Watched     // at least one
	RiskPeriod time.Duration // see recovery.RiskPeriod; it always applies

	// OnEpoch is called with the epoch of a server, once for each of its leases, with the index in
	// Leases. It may run during PollServers or later on another goroutine, and must not block.
	OnEpoch func(lease int, e *recovery.Epoch)

	// OnMasterStatus is called during PollServers for each lease on a master with replication outside a
	// quorum. The replicas have all writes that the master confirmed before replicatedBefore. replaced
	// is nil, or says why the master is presumed replaced. OnMasterStatus must not block.
	OnMasterStatus func(lease int, replicatedBefore clock.Instant, replaced error)
}

// A Watched is a lease in a WatchRequest.
type Watched struct {
	Key    string
	Values context.Context // for the hooks of the client; it may have ended

	// Lease tells whether Values may still be read. A program may reuse that context once the lease has ended.
	Lease interface{ IsHeld() bool }
}

// A RestoreRequest creates the key of a lease again, on the nodes that have lost it in a restart or a
// failover. A node refuses if its data shows that the lease was meant to end: it has a tombstone, a later
// holder has come, or the key was deleted.
type RestoreRequest struct {
	Limits
	OnVote func(Vote)

	// These are as in the ExtendRequest of the lease, but HeldSince is the earliest time at which it may have been granted.
	Key, Token   string
	Shared       bool
	FencingToken int64
	HeldSince    clock.Instant

	Purpose    Purpose
	TTL        time.Duration // that covers the rest of the lease; it has no effect with ToRelease
	RiskPeriod time.Duration // see recovery.RiskPeriod; it always applies

	Granted clock.Instant // by when the nodes had confirmed the acquisition

	// LeaseLeft and IsEarly decide the turn of the request, as in ExtendRequest. With neither, it is urgent.
	LeaseLeft time.Duration
	IsEarly   bool

	// IsFirstTerm means that the TTL of the acquisition is not over. A node that knows the grant and lacks the key has
	// then deleted it.
	IsFirstTerm bool

	// LeaseState decides which epochs may restore the key. OnAnswer is called with the epoch of each
	// node that has answered, also after Restore has returned. It must not block.
	LeaseState recovery.LeaseState
	OnAnswer   func(*recovery.Epoch)

	// Denial has the votes on the request that was denied, unless the Purpose is ToHold. The nodes that have agreed to
	// that count as agreeing.
	Denial []Vote

	// Held is as in ExtendRequest. It is only for ToHold, and nodes that lack the key for another reason are then repaired.
	Held func() bool
}

// A Purpose says what the holder is about to do with a lease whose key may be lost.
type Purpose uint8

// The purposes. The last two follow a request that was denied, and ignore the tombstone that it has left.
const (
	ToHold     Purpose = iota // the work goes on
	ToComplete                // the holder will repeat its CompleteRequest
	ToRelease                 // no key is set: the holder only needs to know whether the lease has lasted
)

// A RestoreResult is Agreed if a majority has the key, or with ToRelease would have taken it back. It is Denied if no
// majority can have it, and Unanswered without any vote if no server supports the recovery.
type RestoreResult struct{ Decision }
