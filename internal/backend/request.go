package backend

import (
	"context"
	"time"

	"github.com/lilith/distlock/internal/clock"
)

// A Request is what a Locker asks of a [Store]. Each field stands under the method that it is
// mainly for. Fields that a method does not use are zero, except that the Release of an abandoned attempt repeats its fields.
type Request struct {
	// For all methods.

	Key         string        // with Config.KeyPrefix
	Token       string        // unique to this attempt; Inspect and List have none
	TTL         time.Duration // whole milliseconds; for Await: how long nodes keep the subscription
	NodeTimeout time.Duration // see Config.NodeTimeout

	// Patience, unless it is 0, is how long to wait for a majority of the nodes, but no longer than
	// their clients would. Waited counts against it. Once it is used up, or Context has ended, only
	// NodeTimeout applies.
	Patience time.Duration

	// Waited, with Patience, is how long the call has waited for an answer before this request. For Await it
	// is how long the caller has been waiting. Nodes notify the longest waiter first.
	Waited time.Duration

	// Context may be nil. With Patience, it only tells when that ends early, and its values do not matter. For Await it has
	// the values of the caller's context, and its end does not matter.
	Context context.Context

	// OnVote is called with the answer of each node, unless it is nil. Late answers come
	// after the operation has returned, from other goroutines.
	OnVote func(Vote)

	// HeldSince is a time at which the lease was held already, or 0. A release has it, for its turn in a long queue. So has
	// the extension of a lease without a fencing token of its own, where only the time can show that another owner came later.
	HeldSince clock.Instant

	// LeaseLeft, for Extend, Complete and the Inspect of Once, is how long the lease lasts that depends on the request.
	// Such requests go first, in the order in which their leases end. That Inspect, Resume and nested calls tell the
	// whole length of the lease. If a request has no Patience, its TTL counts instead.
	LeaseLeft time.Duration

	// MinLeft, for Extend, tells a node whether the request is stale: it is if the key has less of its TTL left. The node
	// then does not extend the key. It may only have missed an earlier extension, so it is asked again if the lease is still
	// held. With 0, no request is stale.
	MinLeft time.Duration

	// IsAutomatic, for Extend, means that the request is a renewal. No caller waits for it, so replicas get more time, and
	// Close does not wait for it either.
	IsAutomatic bool

	// IsEarly means that the lease does not need the renewal yet, so all other requests go first.
	IsEarly bool

	// SeeksOwner, for Acquire and FreePermits, asks for Result.Suspects. An attempt that has failed then waits briefly
	// for the replies that could show an owner.
	SeeksOwner bool

	// For Acquire.

	// RestartGuard, also for Extend, is Config.RestartGuard: 0 for none.
	RestartGuard time.Duration

	// FencingToken is 0 without fencing. For Acquire it is this process's clock in µs, which a
	// Store may take as a lower bound of the new token. For Extend it is the token of the lease.
	FencingToken int64

	// Waits means that the caller waits if it is refused. If it has a subscription, the nodes
	// may renew that in the same step.
	Waits bool

	// Yields means that the caller has just left the lock to other processes, and lets those go
	// first that still wait. For Await it means that such an Acquire follows at once, so the Store need not
	// find out whether the lock is free.
	Yields bool

	// For readers.

	// Shared, for Acquire, Extend, Release and Announce, means that the lease is that of a reader.
	Shared bool

	// Overtake, for a shared Acquire, means that waiting writers do not keep the reader out.
	Overtake bool

	// Waiter, for Announce, is the token of a wait. For a shared Acquire, it is that of the caller's wait,
	// which may have a reservation, or "".
	Waiter string

	// For permits.

	// PermitOf, for Acquire and Release, is the key of the semaphore if Key is that of one of its
	// permits other than 0. The waiters of that key are notified.
	PermitOf string

	// Permits, for FreePermits and Acquire, is the number of permits. For Await it is the largest number
	// among the callers that wait, so a Store need not report the release of a permit beyond it.
	Permits int

	// Enough, for FreePermits, is how many free permits suffice, or 0 if the caller wants all. A Store may
	// return more, and fewer as long as that is at least one. Token is then a seed for their choice.
	Enough int

	// For Extend.

	// RepairTTL is the TTL of the key on a minority node that has lost it.
	RepairTTL time.Duration

	// Held reports whether the lease is still held. A lost key must not be set
	// again once it returns false. It does not block.
	Held func() bool

	// OnLate may be called once after Extend has returned, if late answers change the verdict to Agreed or
	// Denied. It does not block. It is nil except for an automatic renewal, whose Patience is half of the
	// rest of the lease.
	OnLate func(Result)

	// Resume means that the token comes from the caller. The nodes must then refuse a key
	// without an expiry, which may be the program's data. For Release, HandOver and Complete it means
	// that a request of an earlier holder may still be in flight, which the nodes must refuse from now on.
	// Another owner may use the token again, so the Store must not delete it later in the background.
	Resume bool

	// For Release, and for HandOver and Complete, which release too.

	// Wake means that the nodes notify the next waiter of another process. For Acquire
	// it applies to the release of what a failed attempt was granted.
	Wake bool

	// Abandon means that the grant was never confirmed. Its request may still
	// be in flight, so the nodes must refuse it if it arrives after the release.
	Abandon bool

	// Repeated means that an earlier release got no answer. It may have been
	// carried out, so a key that is missing or has another owner counts as released.
	Repeated bool

	// Successor, for HandOver, is the request to acquire the same key for the next owner.
	Successor *Request

	// Completed, for Complete, is the value of the key from then on, and Keep how long the key
	// stays: whole milliseconds, or 0. For Await, Completed is the record of a success with which the
	// caller's last attempt was refused, or "".
	Completed string
	Keep      time.Duration

	// For Await.

	// Fallback is 0 unless the caller has put off its next attempt because it relies on the
	// notification. If the subscription is not in place by that time, the Store should call wake then. Only a
	// Poller gets a Fallback.
	Fallback time.Duration

	// Recheck is for callers whose lock the key alone does not show as free or held, as
	// with permits and readers. The Store then does not call wake because the key is free. It calls
	// wake whenever a notification may have been missed: if a node had no subscription, or has dropped
	// it after a notification.
	Recheck bool

	// For Inspect.

	// OwnerOnly means that the caller needs only the verdict, so the Store need not wait
	// for all nodes.
	OwnerOnly bool

	// NeedsSuccess means that the caller depends on Result.Succeeded. A node that
	// cannot keep a record of successes for this key must reject the request.
	NeedsSuccess bool
}

// A Result is what a [Store] returns.
type Result struct {
	Verdict Verdict
	Votes   []Vote // of every node, in the order of the clients

	Woken bool // of Release: a waiter in another process was notified

	FencingToken int64         // of Acquire and Inspect; 0 without fencing
	Held         bool          // of Inspect: one owner holds a majority
	Owner        string        // of Inspect, and of a failed Acquire if it is known: the value of the key on a majority
	Succeeded    time.Duration // of Inspect: time since the last Complete, rounded down but not to 0; 0 if no node knows of one
	Remaining    time.Duration // of Inspect: the rest of the owner's lease. Of a failed Acquire: the time until a majority can grant the lock. 0 if unknown
	Split        bool          // of an Acquire that is Denied: no owner holds a majority, so Owner is ""

	Poll    bool  // of a failed Acquire and of FreePermits: a holder will not notify of its release
	Free    []int // of FreePermits
	Shared  bool  // of a failed Acquire: readers have the lock on a node, or a reservation
	Readers int   // of Inspect, unless it is for the owner only: how many hold the lock

	// Suspects describes a split vote, if the request SeeksOwner. For each lock or permit that no owner has on a majority
	// of the nodes, it lists the tokens that may have a majority together with the nodes that have not voted.
	Suspects [][]string
}
