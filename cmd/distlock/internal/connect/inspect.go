package connect

import (
	"context"
	"sync/atomic"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/backend"
)

// InspectNodes is Inspect, and also returns the votes with the value that each server has. They are
// from the same requests as the Status, so the two agree even while the lock changes hands.
// No other inspection of c may run at the same time.
func (c *Conn) InspectNodes(ctx context.Context, key string) (distlock.Status, []backend.Vote, error) {
	c.inspected.Store(new([]backend.Vote)) // An invalid key is not inspected.
	st, err := c.Inspect(ctx, key)
	return st, *c.inspected.Load(), err
}

// A revealingStore keeps the votes of its latest inspection. A distlock.Vote omits the token, because
// errors and logs print it.
type revealingStore struct {
	assemble.Store
	inspected *atomic.Pointer[[]backend.Vote]
}

// Inspect implements [backend.Store].
func (s revealingStore) Inspect(ctx context.Context, req backend.InspectRequest) backend.InspectResult {
	res := s.Store.Inspect(ctx, req)
	s.inspected.Store(&res.Votes)
	return res
}
