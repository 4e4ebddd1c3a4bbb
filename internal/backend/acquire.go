package backend

import (
	"time"

	"github.com/lilith/distlock/internal/recovery"
)

// An AcquireRequest is one attempt to get a lock: a plain lock, one permit of a semaphore, or a reader's share.
type AcquireRequest struct {
	Limits
	OnVote func(Vote)

	Key          string // for a permit, the permit's own key: see scripts.PermitKey
	Token        string // unique to this attempt
	TTL          time.Duration
	RestartGuard time.Duration // a node that has started less than this ago abstains; 0 for no guard

	// UsesRecovery applies the rules of package recovery. A node that started less than RiskPeriod
	// ago may then pause, and on a quorum its grant may be discounted.
	UsesRecovery bool
	RiskPeriod   time.Duration // see recovery.RiskPeriod; it has no effect without UsesRecovery

	// FencingHint is 0 if the lease needs no fencing token. Otherwise it proposes one: this process's Unix time in µs. The Store
	// may take it as a lower bound, or use the nodes' clocks instead.
	FencingHint int64

	// Seen is nil, or the holder for which the caller has been waiting. A node that has lost that holder's key refuses in
	// its name, with SeenLeft as the rest of its lease. Seen needs UsesRecovery and a FencingHint.
	Seen     *recovery.Sighting
	SeenLeft time.Duration

	// Waits means that the caller will wait if it is refused. If it has called Await for the key, the nodes may renew that
	// subscription in the same step.
	Waits bool

	// Yields, with Waits, means that this process has just released the lock to other processes. If some of those
	// still wait, the nodes may refuse the attempt even if the lock is free. The caller must have called Await just before.
	Yields bool

	// Wake is the ReleaseRequest.Wake for undoing this attempt.
	Wake bool

	// SeeksHolder lets a failed attempt wait briefly for the votes that could show whether one of
	// Obstacle.Suspects holds the lock.
	SeeksHolder bool

	// Permits is how many permits the lock has; 0 or 1 for a plain lock. With more, the Store undoes a failed attempt
	// without notifying a waiter.
	Permits int

	PermitOf string // the key of the semaphore if Key is that of a permit other than 0, and otherwise ""

	// Shared means that the caller is a reader. The other two fields are only for readers.
	Shared   bool
	Overtake bool   // waiting writers do not keep this reader out
	Waiter   string // the AnnounceRequest.Waiter of this reader, for which the lock may be reserved, or ""
}

// Undo returns the release of what the nodes may have granted to r. A Store sends it after a failed attempt, and a Locker
// after a grant that it cannot use. No caller waits for it, so it has no majority timeout.
func (r *AcquireRequest) Undo() ReleaseRequest {
	undo := ReleaseRequest{Limits: r.Limits, Key: r.Key, Token: r.Token, TTL: r.TTL, PermitOf: r.PermitOf, Wake: r.Wake, Abandon: true}
	undo.MajorityTimeout = 0
	return undo
}

// TurnTime is how long an attempt that yields leaves a free lock to each waiting process, which may have died.
const TurnTime = 10 * time.Millisecond

// An AcquireResult is Agreed if a majority has granted the lock, and Denied if other callers were in the way.
type AcquireResult struct {
	Decision

	FencingToken int64 // if Agreed; 0 if the request had no FencingHint

	Grantors   []string   // if Agreed: the promoted masters that have the lock, for its recovery.LeaseState
	Spreadable Spreadable // if Agreed on a quorum, and otherwise nil

	// The other fields explain any other verdict.
	Obstacle
	MetReaders bool // on at least one node, readers have the lock or a reservation

	// Pause is 0, unless the verdict is Unanswered and nodes have just started or been promoted. They grant locks again after that time.
	Pause time.Duration

	// Owner is the value with which a majority has refused, or "" if there is none. It is a token, the record of a
	// success, or one of the values in package owner that stand for readers, a waiting writer, or the waiters to which
	// the attempt has yielded.
	Owner string
}

// An Obstacle tells a caller that did not get a lock or a permit when to try again.
type Obstacle struct {
	// Remaining is the time until enough leases and guards have ended for a majority to grant it; 0 if unknown.
	Remaining time.Duration

	// HolderWontNotify means that a holder will not notify of its release, so the caller has to poll.
	HolderWontNotify bool

	// Split means that the verdict is Denied although the lock, or at least one of the permits, has no single owner
	// on a majority.
	Split bool

	// Suspects is set only if the vote is split. It has a list for each lock or permit without such an owner: the tokens
	// that would have a majority if the nodes that have not voted were theirs.
	Suspects [][]string

	// IsFreeOnMajority means that a majority has found the lock free, so nobody is known to have it. The
	// vote is split only because nodes that have restarted do not count yet.
	IsFreeOnMajority bool
}

// A FreePermitsRequest asks which of the permits 0 to Permits-1 of a semaphore are free.
type FreePermitsRequest struct {
	Limits
	OnVote func(Vote)

	Key     string // of the semaphore
	Permits int

	// Enough is how many free permits suffice, or 0 if the caller wants all. The Store may return more, or fewer as long
	// as that is at least one. Seed then decides which permits it reads first, so that callers get different ones.
	Enough int
	Seed   string
}

// A FreePermitsResult is Agreed if at least one permit is free on a majority, and Denied if none is.
type FreePermitsResult struct {
	Decision

	Free     []int // if Agreed: the numbers of free permits
	Obstacle       // unless Agreed; Remaining is for the permit that will be free first
}
