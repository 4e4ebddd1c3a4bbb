package distlock

import (
	"context"
	"time"

	"github.com/lilith/distlock/internal/backend"
)

// spread has the Store give the key of h to the nodes of a quorum that lack it. grant may be nil.
func (h *Handle) spread(grant backend.Grant) {
	if grant != nil {
		grant.Spread(h.token, holder{h})
	}
}

// A holder is a Handle as a [backend.Holder]. Its requests change neither the term nor the count of extensions, and call
// no hook.
type holder struct{ h *Handle }

// IsKept implements [backend.Holder].
func (o holder) IsKept() bool { return o.h.lease.IsKept() }

// Extension implements [backend.Holder]. Like an early renewal, the request lets all others go first.
func (o holder) Extension() (context.Context, backend.ExtendRequest) {
	req := o.h.extendRequest(time.Millisecond, o.h.lease.KeyTTL())
	req.IsAutomatic, req.IsEarly, req.Held = true, true, o.IsKept
	return o.h.background(), req
}
