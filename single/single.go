// Package single locks on one Redis. An owner has a lock while this Redis stores its token. It costs one
// round trip. Use it where an outage of that Redis may stop the work.
//
// Use package redlock if the lock has to survive the loss of a node. Both return the same Locker, so
// a program moves from one to the other by changing one line.
//
// New locks pause for two seconds after a restart of Redis, and for four seconds after a failover.
// Holders put their keys back meanwhile. docs/restarts.md says what that does not cover.
//
// Limits: a failover or a restart without persistence can still make two owners, as when the holder is
// cut off for longer than the pause, or stays with the old master of a managed service. Persistence
// covers restarts, and so does Config.RestartGuard on a master without replicas. Config.MinReplicas
// with Config.FailoverGuard covers both on a master with replicas. A resource that checks fencing
// tokens is safe from both, as long as the server's clock does not go back.
package single

import (
	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/advice/diagnose"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/transport"
)

// New returns a Locker over client: a plain client, a Sentinel failover client, a Cluster or a Ring,
// also inside a struct that embeds it or an AutoPipeliner. It sends nothing and never blocks. All of
// go-redis's settings are supported. The caller closes the client, after the Locker.
//
// A key of a Ring belongs to the shard chosen from all configured ones. While that shard is down, its
// locks are [distlock.ErrUnavailable], even if the Ring would use another shard. After Ring.SetAddrs,
// make a new Ring and a new Locker.
//
// New returns [distlock.ErrInvalidArgument] for a nil client, a multi-database client, and a bad field
// of cfg.
func New(client redis.UniversalClient, cfg distlock.Config) (*distlock.Locker, error) {
	clients := transport.OfAll(client)
	if err := node.Validate(clients[0], "client", cfg); err != nil {
		return nil, err
	}
	return assemble.Locker(diagnose.NewStore(clients, cfg), cfg)
}
