package backend

import "context"

// A Spreadable records which nodes of a quorum have agreed to a new lease. The others may have refused it because of a rival's
// attempt, may have failed, or may not have answered yet.
type Spreadable interface {
	// Spread gives the key to the nodes that lack it, as soon as they can take it, so that the lease outlasts the failure
	// of any minority. It works in the background until the lease ends or the Store is closed, and sends no request if all
	// nodes have agreed. Call it at most once.
	Spread(token string, holder Holder)
}

// A Holder is the lease that a [Spreadable] spreads.
type Holder interface {
	// IsKept is like ExtendRequest.Held, but stays true for a lease that was detached, until its term ends.
	IsKept() bool

	// Extension returns an extension that does not lengthen the lease, and the context for its requests.
	Extension() (context.Context, ExtendRequest)
}
