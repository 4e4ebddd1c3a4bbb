package distlock

import (
	"context"
	"time"

	"github.com/lilith/distlock/internal/backend"
)

// This file connects a Handle to the spreading of its lease. A quorum grants a lock with a bare
// majority, for example on two of three nodes, and then the failure of either would keep the lease
// from being renewed. So the Store copies the key to the remaining nodes in the background: see
// spreader.go in package quorum. For that it needs to ask whether the lease still exists.

// spread has the Store give the key of h to the nodes that have not granted it. It does not wait.
// lease is nil unless the Store is a quorum.
func (h *Handle) spread(lease backend.Spreadable) {
	if lease != nil {
		lease.Spread(h.token, spreadingHandle{h})
	}
}

// A spreadingHandle gives the Store what it needs of a Handle. It is a type of its own, so that its
// methods do not become part of the public API.
type spreadingHandle struct{ h *Handle }

// IsKept implements [backend.Holder].
func (o spreadingHandle) IsKept() bool { return o.h.lease.IsKept() }

// Extension implements [backend.Holder]. The request asks for a TTL of one millisecond. An extension
// never shortens a key, so this one only checks that a node has the key. The Handle never sees its
// result: the term and the count of extensions stay as they are, and no hook is called. IsEarly gives
// the request the lowest priority, because the lease does not depend on it.
func (o spreadingHandle) Extension() (context.Context, backend.ExtendRequest) {
	req := o.h.extendRequest(time.Millisecond, o.h.lease.KeyTTL())
	req.IsAutomatic, req.IsEarly, req.Held = true, true, o.IsKept
	return o.h.background(), req
}
