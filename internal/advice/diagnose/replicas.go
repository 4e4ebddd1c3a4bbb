package diagnose

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/transport"
)

// A replica is the result of reading the clock and the settings of a replica.
type replica struct {
	addr  string
	info  map[string]string // the fields of INFO
	fsync string            // the setting appendfsync, or "" if it is not known
	clock
	err error
}

// follows reports whether the server that has answered is a replica of master. An address that the
// master reports may lead elsewhere from here, and a program's dialer may ignore it.
func (r replica) follows(master *settings) bool {
	return r.err == nil && r.info["role"] != "master" && r.info["master_replid"] == master.info["master_replid"]
}

// reachLimit returns how long a replica may take for its first answer. On a service, that is less than a master gets,
// because the address that a replica announces is often private, and nothing answers there.
func (e *examination) reachLimit() time.Duration {
	const roundTrips = 10 // for a connection, TLS, the login and INFO
	var slowest time.Duration
	for _, v := range e.visits {
		if v.answered && !v.settings.isLikelyManaged() {
			return e.timeout
		}
		slowest = max(slowest, v.settings.roundTrip)
	}
	return (max(time.Second, e.cfg.NodeTimeout) + roundTrips*slowest).Round(100 * time.Millisecond)
}

func (e *examination) readReplica(ctx context.Context, client transport.Server) replica {
	addr, limit := client.Addr(), e.reachLimit()
	reaching, cancel := context.WithTimeoutCause(ctx, limit, &transport.TimeoutError{Missing: transport.NoAnswer, Limit: limit})
	defer cancel()
	info, err := call(reaching, e.caller(addr), func(ctx context.Context) (string, error) {
		info := redis.NewStringCmd(ctx, "info")
		err := client.Process(ctx, info)
		return info.Val(), err
	})
	var r replica
	if err == nil {
		r, err = call(ctx, e.caller(addr), func(ctx context.Context) (r replica, err error) {
			send := func(cmd redis.Cmder) error { return client.Process(ctx, cmd) }
			r.info = parseInfo(info)
			if r.clock, err = readClock(ctx, send); err == nil && r.info["aof_enabled"] == "1" {
				r.fsync, _ = readFsync(ctx, send) // checkAsMasters reports that it is not known
			}
			return r, err
		})
	}
	if r.addr = addr; err != nil {
		r.err = fmt.Errorf("%s: %w", addr, err)
	}
	return r
}

// readClusterReplicas reads the replicas to which a Cluster client has a route.
func (e *examination) readClusterReplicas(ctx context.Context) []replica {
	clients, _ := call(ctx, e.caller(e.node.Name()), e.client.Replicas) // readReplicas notices what is missing
	return mapInParallel(clients, func(client transport.Server) replica { return e.readReplica(ctx, client) })
}

// readReplicas reads the master's replicas that are in sync. Unless all of them are among the known ones,
// it connects to the addresses that the master reports.
func (v *visit) readReplicas(ctx context.Context, known func() []replica) []replica {
	s := &v.settings
	addrs, online := slices.Clone(s.replicas.Addrs), s.replicas.Online
	if online <= 0 {
		return nil
	}
	found := slices.DeleteFunc(slices.Clone(known()), func(r replica) bool { return !r.follows(s) })
	if len(found) >= online {
		return found
	}
	if len(addrs) < online {
		return append(found, replica{err: errors.New("INFO hides its address")})
	}
	addrs = slices.DeleteFunc(addrs, func(addr string) bool {
		return slices.ContainsFunc(found, func(r replica) bool { return r.addr == addr })
	})
	return append(found, mapInParallel(addrs, func(addr string) replica { return v.visitReplica(ctx, addr) })...)
}

// visitReplica reads a replica through a client that lasts only for this call.
func (v *visit) visitReplica(ctx context.Context, addr string) replica {
	connect, err := call(ctx, v.caller(v.name), func(ctx context.Context) (transport.Connector, error) {
		master, _ := v.client.ServerOf(v.key)
		if master == nil {
			return nil, errors.New("the client's dialer is not known")
		}
		return master.RouteTo(ctx, addr, v.dialer, v.caller(addr).limit)
	})
	if err != nil {
		return replica{err: fmt.Errorf("%s: %w", addr, err)}
	}
	client, closer := connect()
	defer closer.Close()
	r := v.readReplica(ctx, client)
	if r.err == nil && !r.follows(&v.settings) {
		r.err = fmt.Errorf("%s: from here, this address leads to another server", addr)
	}
	return r
}
