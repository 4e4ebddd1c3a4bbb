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

	// IsAutomatic, for Extend, means that the request is a renewal. No caller waits for it, and Close does not either.
	IsAutomatic bool
}
