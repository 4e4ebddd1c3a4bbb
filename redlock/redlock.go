// Package redlock locks on a majority of N independent Redis masters. An owner has a lock while
// more than half of them store its token, so the lock survives the failure of the others. The
// package follows the Redlock algorithm (redis.io, "Distributed Locks with Redis") and adds fencing
// tokens that rise from owner to owner, a recovery from the restart of nodes, and
// background clean-up of the keys of failed calls.
//
// Use package single if there is one Redis; a replica does not count as an independent master.
// Three masters survive the loss of one, five of two. An even number works and is no better than
// the odd one below it.
//
// A lease spreads to every node that can take it, and nodes with persistence can be restarted one
// after the other while locks go on. A node that has restarted empty must not give a lock that it has
// forgotten to a second owner, so for one TTL it completes a majority only if all nodes grant. The
// price is that three masters grant no lock for that time if another one is down.
//
// Limits: an owner that is paused beyond its lease, and a node whose clock jumps or runs faster than
// Config.DriftFactor, can make two owners. Without Config.RestartGuard, so can a majority that forgets
// its keys while the holder is cut off, or a node that loads old data while others fail:
// docs/restarts.md has all such cases. A resource that checks fencing tokens refuses the earlier of two
// owners, as long as the tokens rise. They may not if two clocks are wrong, or if the nodes lose the key
// and grant it again within two seconds of the last grant: docs/operating.md has the conditions.
package redlock

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/advice/diagnose"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/transport"
)

// New returns a Locker over the given clients, one for each independent master. It sends nothing and
// never blocks. All of go-redis's settings are supported. The caller closes the clients, after the Locker.
//
// Several clients of one server are accepted, for tests: locking works, and does not survive the loss of
// that server. [distlock.Locker.Check] reports them.
//
// New returns [distlock.ErrInvalidArgument] for an empty list, more than 512 clients, a nil client, a
// client given twice, a multi-database client, and a bad field of cfg.
func New(clients []redis.UniversalClient, cfg distlock.Config) (*distlock.Locker, error) {
	if len(clients) == 0 {
		return nil, fmt.Errorf("%w: clients is empty: give one client for each independent master", distlock.ErrInvalidArgument)
	}
	if len(clients) > majority.MaxNodes {
		return nil, fmt.Errorf("%w: there are %d clients, but the limit is %d: three or five independent masters are enough",
			distlock.ErrInvalidArgument, len(clients), majority.MaxNodes)
	}
	examined := transport.OfAll(clients...)
	for i, client := range clients {
		if err := node.Validate(examined[i], fmt.Sprintf("clients[%d]", i), cfg); err != nil {
			return nil, err
		}
		if first := indexOf(clients[:i], client); first >= 0 {
			return nil, fmt.Errorf("%w: clients[%d] and clients[%d] are one client: its server would count twice; give each master once",
				distlock.ErrInvalidArgument, first, i)
		}
	}
	return assemble.Locker(diagnose.NewStore(examined, cfg), cfg)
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
