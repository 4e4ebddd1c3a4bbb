// Package backend is the seam between a Locker and what stores its locks: package quorum for Redis, and package memstore.
// It imports nothing of the public packages, so all of them can import it.
package backend

import (
	"context"
	"time"

	"github.com/lilith/distlock/internal/retry"
)

// A Store sends the requests of a Locker to the nodes, and counts their answers.
//
// Each method sends a request to all nodes and returns as soon as no further answer can
// change the verdict, or when neither Request.NodeTimeout nor Request.Patience allows a longer wait. If
// ctx ends earlier, it returns the result so far, in which a node whose answer is not yet overdue has the
// cause of ctx as its error. A method that fails cleans up in the background: a
// failed Acquire leaves no key on a node that answers. All methods are safe for concurrent use.
// Release works after Close.
type Store interface {
	// Acquire sets the key on the nodes where it is free. The verdict is Agreed, with a
	// fencing token, or Denied, Unanswered or Rejected.
	Acquire(ctx context.Context, req Request) Result

	// Extend makes the key last for at least req.TTL on the nodes where it still has
	// req.Token. The verdict is Denied if a majority has lost it.
	Extend(ctx context.Context, req Request) Result

	// Release deletes the key on the nodes where it has req.Token. The verdict is Denied
	// if a majority had already lost it.
	Release(ctx context.Context, req Request) Result

	// HandOver releases the lock and acquires it for req.Successor. Each node does both in
	// one step, so that no other owner can come in between. HandOver returns the result of
	// the release. It calls granted once with the result of the acquisition, either before
	// it returns or later from another goroutine.
	HandOver(ctx context.Context, req Request, granted func(Result)) Result

	// Await subscribes to the release of req.Key until stop is called. It calls wake when the lock
	// may be free, and if req.Completed is "" also when the key is kept for a success. released is
	// true if the owner has ended its lease. Calls of wake may be spurious or lost, and come from
	// other goroutines. A node may drop the subscription once it has sent a notification. A later
	// Await for the same key replaces an earlier one, whose stop then does nothing. A store without
	// notifications does nothing.
	Await(req Request, wake func(released bool)) (stop func())

	// Inspect reads who owns the key and changes nothing. The verdict is Agreed if it is
	// certain that one owner has a majority, or that none has. It waits for all nodes,
	// unless req.OwnerOnly is set.
	Inspect(ctx context.Context, req Request) Result

	// Complete ends the lease like Release. It replaces the value of the key, req.Token, by
	// req.Completed, and the key expires after req.Keep. It wakes all waiters. If Keep is 0, it
	// deletes the key and wakes at least one waiter. Inspect returns the time since then, as
	// Result.Succeeded, for an hour at least.
	//
	// Complete may be repeated: a node that has done it before agrees again. The verdict is
	// Denied if a majority had lost the key.
	Complete(ctx context.Context, req Request) Result

	// FreePermits reads the first req.Permits permits of req.Key and changes nothing. The verdict is
	// Agreed, with Result.Free, if some are free on a majority of the nodes. Otherwise the result is
	// like that of a failed Acquire, for the permit that will be free first.
	FreePermits(ctx context.Context, req Request) Result

	// Announce records for req.TTL that req.Waiter waits for req.Key: a reader if req.Shared is set, and
	// otherwise a writer. If req.TTL is 0, it removes the record. No safety depends on the records.
	//
	// While a writer is recorded, Acquire refuses readers. If readers are recorded when a writer releases
	// the lock, the nodes reserve it for them, for a second or until they have removed their records.
	// Acquire then refuses writers, and admits the readers that have a reservation.
	Announce(ctx context.Context, req Request)

	// List returns keys that begin with req.Key, in any order and with Config.KeyPrefix. If the
	// verdict is Agreed, they include each lock that is held throughout the call. They may include
	// duplicates, companion keys and locks that are not held, but no data for which Inspect fails.
	// The keys of permits are among them.
	//
	// req.NodeTimeout and req.Patience bound each request, not the call. A node's vote is Granted if
	// all of its keys were searched.
	List(ctx context.Context, req Request) (keys []string, res Result)

	// Traits returns the same value each time.
	Traits() Traits

	// Servers names the servers that have key, for a message.
	Servers(key string) string

	// Close ends background work by the deadline.
	Close(deadline time.Time) error
}

// Traits are what a Locker has to know of its [Store] to plan its waits.
type Traits struct {
	Notifications retry.Notifications // which releases Await reports
	ReadTimeout   time.Duration       // the longest time for which one of the clients waits for an answer
}

// Package distlock sets these two functions, and so need not export them. Package assemble gives them their types.
var NewLocker, PublicVote any
