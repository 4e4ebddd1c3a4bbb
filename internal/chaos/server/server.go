// Package server controls the Redis servers behind the proxies of a chaos.Cluster: miniredis in this
// process, redis-server processes, and servers that exist already. It also makes the go-redis clients
// with which workloads and scenarios reach them.
//
// # The fault Failover
//
// The node's server is killed, and starts again with the data of its last snapshot. Before the
// proxy admits a client, an embedded server gets a master_replid2 and the uptime of its
// predecessor. A real one becomes a replica of a port on which nothing listens, and is promoted.
// The old master had no replica, so a Locker notices the change by LASTSAVE. Only the scenario
// failover tests how a Locker tells two servers apart by their master_replid.
//
// The fault has the row older-data, but a restart guard is not expected to cover it. No random plan
// has it, because four seconds without locks are five TTLs of a run.
//
// # Existing servers
//
// A run scans all keys, so it is cheapest in an empty database. Its keys begin with the user's
// prefix, which may have 1,024 bytes, followed by "distlock-chaos:" and an ID. On a Cluster they
// are all in one slot. Clock faults change the expiry of these keys, and not the server's clock.
// Without the permissions for sorted sets, a run has no readers.
//
// If Sentinels fail over during a run, it is inconclusive. Its keys then stay, as they do after a
// second Ctrl-C. They expire within three hours and a few TTLs, except for the hash of an active
// wrongtype fault.
//
// The command line in a report has no password. Nor does it have a user name that stands alone,
// because redis-cli reads the word in redis://word@host as a password.
package server

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/rig/redisserver"
)

// ErrUnsupported is chaos.ErrUnsupported. It is returned for what a kind of server cannot do.
var ErrUnsupported = errors.New("chaos: fault not supported")

// A Server is a Redis server. Calls must not overlap, except for Dial and Admin.
type Server interface {
	Dial(ctx context.Context) (net.Conn, error)
	Admin() *redis.Client     // a client that bypasses the proxy, until the server crashes or is closed
	Permits(args []any) error // returns an error if a fault may not run the command

	Start(ctx context.Context) error // also for the first start
	Crash(ctx context.Context) error
	Close(ctx context.Context) error

	Remember(ctx context.Context) error // takes a snapshot of the data
	Restore() error                     // replaces the data of a crashed server by the snapshot
	Erase() error                       // deletes the data of a crashed server

	// Promote makes a server that has just started look like a replica that has replaced the previous process.
	Promote(ctx context.Context) error

	Jump(ctx context.Context, by time.Duration) error // moves the clock
	SetClock()                                        // corrects the clock; keys do not change

	// Refuse makes the server answer with the error r, replacing the previous one. If the server
	// cannot do that itself, instead is the function with which its proxy has to reply.
	Refuse(ctx context.Context, r Refusal) (instead func(command string) string, err error)
}

// StartTimeout is how long a server may take to start.
const StartTimeout = redisserver.StartTimeout

// adminOptions completes the options of a server's admin client. It sends each command once, and
// waits for the reply until the context's deadline.
func adminOptions(o *redis.Options) *redis.Options {
	o.MaxRetries, o.ContextTimeoutEnabled = -1, true
	o.DialTimeout, o.ReadTimeout, o.WriteTimeout = StartTimeout, StartTimeout, StartTimeout
	return o
}
