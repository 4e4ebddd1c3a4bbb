// Package private has the facts that the library's own packages pass to each other through distlock.Request, Result and
// Option. A fact that is declared here is visible in the types, and is not promised to users.
package private

import (
	"time"

	"github.com/lilith/distlock/internal/clock"
)

// A Request is what a Locker tells the Store for Redis beyond the promised fields of distlock.Request.
type Request struct {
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
}

// A Result is what the Store for Redis tells a Locker beyond the promised fields of distlock.Result.
type Result struct {
	// Suspects describes a split vote, if the request SeeksOwner. For each lock or permit that no owner has on a majority
	// of the nodes, it lists the tokens that may have a majority together with the nodes that have not voted.
	Suspects [][]string
}
