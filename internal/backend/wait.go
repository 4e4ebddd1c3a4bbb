package backend

import (
	"context"
	"time"
)

// An AwaitRequest subscribes to the release of a lock, for all callers of a Locker that wait for it.
type AwaitRequest struct {
	// OnWake is called when the lock may be free. isReleased is true if an owner has ended its lease, and false if the
	// Store has found the lock free, or advises an attempt for another reason.
	//
	// Calls may be spurious or lost, and may come from any goroutine, also before Await returns. A node may drop the
	// subscription once it has sent a notification, so a caller that goes on waiting calls Await again.
	OnWake func(isReleased bool)

	// Values has the values that the client's hooks see in the requests. Its end does not matter, and it may be nil.
	Values context.Context

	Key         string        // for permits, the key of the semaphore
	TTL         time.Duration // how long the nodes keep the subscription
	NodeTimeout time.Duration // of the requests that enter it

	// CallerWaited is how long the caller has been waiting for the lock in all. The nodes notify the longest waiter first.
	// It also ranks the requests that enter the subscription when they queue up in this process.
	CallerWaited time.Duration

	// Permits is the largest number of permits among the callers that wait, and 0 or 1 for a plain lock. The release of a
	// permit beyond it notifies other processes first.
	Permits int

	// Record is the record of a success with which the caller's last attempt was refused. If it is "", the caller
	// knows of no success, so OnWake is also called if the key has one.
	Record string

	// Yields means that an AcquireRequest with Yields follows at once, so the Store need not find out whether the lock is
	// free.
	Yields bool

	// BackupDelay is 0 unless the caller has put off its next attempt because it relies on the notification. If the
	// subscription is not in place after this time, the Store calls OnWake then.
	BackupDelay time.Duration

	// Recheck is for callers whose lock the key alone does not show as free or held, as with permits and readers. The
	// Store then calls OnWake whenever a notification may have been missed, instead of when it finds the key free.
	Recheck bool
}

// An AnnounceRequest adds or removes the record that a reader or a writer waits for a lock.
type AnnounceRequest struct {
	Limits

	Key    string
	Waiter string        // a token for the wait, which is the same in each of its requests
	Shared bool          // the waiter is a reader, and otherwise a writer
	TTL    time.Duration // how long the record stays; 0 removes it, together with the waiter's reservation
	Wake   bool          // a removal notifies the waiters that the record or the reservation has kept out
}
