// Package redlock provides locks on a quorum of independent Redis masters. A process holds a lock
// while more than half of them store its token, so the lock survives the failure of the others. The
// package follows the Redlock algorithm (redis.io, "Distributed Locks with Redis"). It adds fencing
// tokens, lock recovery after restarts, and the clean-up of keys that failed calls have left.
//
// Three masters survive the loss of one, and five survive the loss of two. An even number works,
// but is no better than the odd number below it. A replica does not count as an independent master,
// so use package single if you have one master. docs/quorum.md shows how to set up and run a
// quorum.
//
// Package [github.com/lilith/distlock/single] describes how a Locker uses each go-redis client: its
// timeouts, its connections, wrappers and hooks.
//
// # When a node restarts
//
// Locks work while a majority is up, so you can restart nodes with persistence one after the other.
// After a contested vote, the lease is copied within about half a second to every node that can
// take it. So it outlasts the failure of a minority.
//
// A node that has lost a lock must not give it to a second holder, even if the first one is
// partitioned. So for one TTL after a restart, a node's vote depends on what the node has loaded:
//
//   - With an append-only file, its vote always counts.
//   - With a snapshot, its vote does not count if another node refuses. It does count if another
//     node is down.
//   - With no data, its vote counts only if all nodes grant the lock. The exception is a new
//     quorum, in which it also counts if another node is down.
//
// If too few votes count, the call fails with ErrUnavailable. So three nodes grant no new locks for
// up to a TTL if one has restarted empty and another is down.
//
// Each process measures that time with its own TTL. If some of your leases are longer than others,
// set Config.TTL to the longest one in every process.
//
// The details are:
//
//   - A quorum is new if its nodes have started empty within 30 s, or within a TTL if that is
//     shorter. A Locker that has seen a node restart does not take it for a new node, unless all
//     nodes that it knows have restarted together.
//   - A snapshot counts as no data if it has no keys, or if the server is older than Redis 7.
//   - An append-only file that was rewritten since the start counts as a snapshot at best. With
//     "aof-use-rdb-preamble no", it counts as no data if it had no keys at its last rewrite.
//   - A promoted replica counts as a node that has restarted empty, from when its promotion was
//     first noticed.
//   - A node that has loaded data does not delay new locks, unless a majority of the nodes is in
//     that delay at the same time.
//   - Unless the restarted node has loaded an append-only file, a call may wait for the slowest
//     node during that TTL. If the slowest node hangs, the wait ends after about 0.7 s, or after at
//     most four times Config.NodeTimeout.
//
// # Limits
//
// A lock can still have two holders in these cases:
//
//   - A holder is paused beyond its lease.
//   - A node's clock jumps, or runs faster than Config.DriftFactor allows.
//   - Without Config.RestartGuard, a majority loses its keys while the holder is partitioned, or a
//     node loads old data while others fail. docs/guarantees.md has more on such cases.
//
// A resource that checks fencing tokens refuses the earlier of two holders, as long as the fencing
// tokens rise. [distlock.Handle.FencingToken] lists the cases in which they may not.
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

// New returns a Locker that uses the given clients, one for each independent master. All of
// go-redis's settings are supported. New sends nothing and never blocks. Close the Locker first,
// and the clients afterwards.
//
// New returns [distlock.ErrInvalidArgument] for an empty list, more than 512 clients, a nil client,
// a client that is given twice, a multi-database client, or an invalid field of cfg.
//
// In a test, you may pass several clients of one server. Locks then work, but do not survive the
// loss of that server, and [distlock.Locker.Check] reports that.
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
