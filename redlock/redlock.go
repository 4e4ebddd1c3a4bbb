// Package redlock locks on a majority of N independent Redis masters. An owner has a lock while more than
// half of them store its token, so the lock survives the failure of the others. The package follows the
// Redlock algorithm (redis.io, "Distributed Locks with Redis") and adds fencing tokens that rise from
// owner to owner, nodes that abstain after a restart, and clean-up that outlives the caller.
//
// Use package single if there is one Redis; a replica is no second master. Three masters survive the loss
// of one, five of two. An even number works and is no better than the odd one below it.
//
// Limits: an owner that is paused beyond its lease, and a node whose clock jumps or runs faster than
// Config.DriftFactor, can make two owners. So can a node that forgets its keys in a restart, unless
// Config.RestartGuard is on. A resource that checks fencing tokens is safe from all three.
package redlock

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"sync/atomic"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/diagnose"
	"github.com/lilith/distlock/internal/node"
)

// New returns a Locker over the given clients, one for each independent master. It sends nothing and
// never blocks. All of go-redis's settings are supported. The caller closes the clients, after the Locker.
//
// Several clients of one server are accepted, for tests: locking works, and does not survive the loss of
// that server. [distlock.Locker.Check] reports them.
//
// New returns [distlock.ErrInvalidArgument] for an empty list, a nil client, a client given twice, a
// multi-database client, and a bad field of cfg.
func New(clients []redis.UniversalClient, cfg distlock.Config) (*distlock.Locker, error) {
	if len(clients) == 0 {
		return nil, fmt.Errorf("%w: clients is empty: give one client for each independent master", distlock.ErrInvalidArgument)
	}
	s := new(store)
	for i, client := range clients {
		if err := node.Validate(client, fmt.Sprintf("clients[%d]", i), cfg); err != nil {
			return nil, err
		}
		if first := indexOf(clients[:i], client); first >= 0 {
			return nil, fmt.Errorf("%w: clients[%d] and clients[%d] are one client: its node would vote twice; give each master once",
				distlock.ErrInvalidArgument, first, i)
		}
		s.nodes = append(s.nodes, node.New(client, i, cfg))
	}
	return distlock.New(s, cfg)
}

// indexOf returns the index of client in clients, or -1. Clients of a kind that cannot be compared count
// as different.
func indexOf(clients []redis.UniversalClient, client redis.UniversalClient) int {
	if !reflect.ValueOf(client).Comparable() {
		return -1
	}
	return slices.IndexFunc(clients, func(c redis.UniversalClient) bool {
		return reflect.ValueOf(c).Comparable() && c == client
	})
}

// A store is what package distlock asks of a quorum.
type store struct {
	nodes  []*node.Node
	shared atomic.Bool // several clients lead to one server
}

// MinReplicas implements [distlock.Replicator].
func (s *store) MinReplicas() int { return s.nodes[0].MinReplicas() }

// Polls implements [distlock.Poller].
func (s *store) Polls() bool {
	return !slices.ContainsFunc(s.nodes, (*node.Node).CanNotify)
}

// Check implements [distlock.Checker].
func (s *store) Check(ctx context.Context, cfg distlock.Config) ([]distlock.Finding, error) {
	report, err := diagnose.Examine(ctx, s.nodes, cfg)
	return report.Findings, err
}

// Close implements [distlock.Store].
func (s *store) Close() error {
	var nodes errgroup.Group
	for _, n := range s.nodes {
		nodes.Go(n.Close)
	}
	return nodes.Wait()
}
