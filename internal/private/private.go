// Package private has the facts that the library's own packages pass to each other through its public types. Each public
// type has one field for them. A fact that is declared here is visible in the types, and is not promised to users.
package private

import (
	"time"

	"github.com/lilith/distlock/internal/clock"
)

// A Request is what a Locker tells the Store for Redis beyond the promised fields of distlock.Request.
type Request struct {
	// HeldSince is a time at which the lease was held already, or 0. A release has it, which ranks it in a long queue. So
	// has the extension of a lease without a fencing token of its own, where only the time can show that another owner
	// came later.
	HeldSince clock.Instant

	// LeaseLeft is how long the lease lasts that depends on the request. Extend, Complete and the Inspect of Once have it.
	// They go before other requests, in the order in which their leases end.
	LeaseLeft time.Duration

	// MinLeft, for Extend, is the least TTL that the key has while the request is not stale, or 0. A node with less changes
	// nothing. It may only have missed an earlier extension, so it is asked again if the lease is still held.
	MinLeft time.Duration

	// IsAutomatic, for Extend, means that the request is a renewal. No caller waits for it, and Close does not either.
	IsAutomatic bool

	// IsEarly means that the lease does not need the renewal yet, so all other requests go first.
	IsEarly bool

	// SeeksOwner, for Acquire and FreePermits, asks for Result.Suspects. An attempt that has failed then waits briefly
	// for the replies that could show an owner.
	SeeksOwner bool
}

// A Result is what the Store for Redis tells a Locker beyond the promised fields of distlock.Result.
type Result struct {
	// Suspects describes a split vote, if the request SeeksOwner. For each lock or permit that no owner has on a majority
	// of the nodes, it lists the tokens that may have a majority together with the nodes that have not voted.
	Suspects [][]string
}
