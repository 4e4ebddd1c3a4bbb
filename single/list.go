package single

import (
	"context"

	"github.com/lilith/distlock"
)

// List implements [distlock.Lister].
func (s *store) List(ctx context.Context, req distlock.Request) ([]string, distlock.Result) {
	keys, r := s.node.Scan(ctx, &req)
	return keys, s.result(&req, r)
}
