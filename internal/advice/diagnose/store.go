package diagnose

import (
	"context"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/quorum"
	"github.com/lilith/distlock/internal/transport"
)

// A Store is the Store for Redis together with Locker.Check. The constructors make a Locker of it,
// so that no package that decides about a lock has to import this one.
type Store struct {
	*quorum.Store

	// Options are for Check. Only the command sets them, before that call.
	Options Options
}

// NewStore returns a Store with one node for each client, as [quorum.New] does.
func NewStore(clients []*transport.Client, cfg distlock.Config) *Store {
	return &Store{Store: quorum.New(clients, cfg)}
}

// Check implements [assemble.Store].
func (s *Store) Check(ctx context.Context, cfg distlock.Config) ([]distlock.Finding, error) {
	report, err := Examine(ctx, s.Nodes(), cfg, s.Options)
	return append(report.Findings, report.Guarded...), err
}
