package diagnose

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"regexp"
	"slices"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/topology"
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

func (e *examination) readReplica(ctx context.Context, client *redis.Client) replica {
	addr := client.Options().Addr
	r, err := call(ctx, e.caller(addr), func(ctx context.Context) (r replica, err error) {
		text, err := client.Info(ctx).Result()
		if err != nil {
			return r, err
		}
		r.info = parseInfo(text)
		send := func(cmd redis.Cmder) error { return client.Process(ctx, cmd) }
		if r.clock, err = readClock(ctx, send); err == nil && r.info["aof_enabled"] == "1" {
			r.fsync, _ = readFsync(ctx, send) // checkAsMasters reports that it is not known
		}
		return r, err
	})
	if r.addr = addr; err != nil {
		r.err = fmt.Errorf("%s: %w", addr, err)
	}
	return r
}

// readClusterReplicas reads the replicas to which a Cluster client has a route.
func (e *examination) readClusterReplicas(ctx context.Context) []replica {
	clients, _ := call(ctx, e.caller(e.node.Name()), e.client.Replicas) // readReplicas notices what is missing
	return mapInParallel(clients, func(client *redis.Client) replica { return e.readReplica(ctx, client) })
}

var replicaLine = regexp.MustCompile(`^ip=([^,]+),port=(\d+),state=(\w+)`)

// readReplicas reads the master's replicas that are in sync. Unless all of them are among the known ones,
// it connects to the addresses that the master reports.
func (p *probe) readReplicas(ctx context.Context, known func() []replica) []replica {
	s := &p.settings
	var addrs []string
	online := int(s.number("connected_slaves"))
	for _, field := range slices.Sorted(maps.Keys(s.info)) {
		if m := replicaLine.FindStringSubmatch(s.info[field]); m != nil && m[3] == "online" {
			addrs = append(addrs, net.JoinHostPort(m[1], m[2]))
		} else if m != nil {
			online--
		}
	}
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
	return append(found, mapInParallel(addrs, func(addr string) replica { return p.visitReplica(ctx, addr) })...)
}

// visitReplica reads a replica through a client that lasts only for this call.
func (p *probe) visitReplica(ctx context.Context, addr string) replica {
	options, err := call(ctx, p.caller(p.name), func(ctx context.Context) (*redis.Options, error) {
		return p.replicaOptions(ctx, addr)
	})
	if err != nil {
		return replica{err: fmt.Errorf("%s: %w", addr, err)}
	}
	client := redis.NewClient(options)
	defer client.Close()
	r := p.readReplica(ctx, client)
	if r.err == nil && !r.follows(&p.settings) {
		r.err = fmt.Errorf("%s: from here, this address leads to another server", addr)
	}
	return r
}

// A Dialer is the option of go-redis with that name.
type Dialer = func(ctx context.Context, network, addr string) (net.Conn, error)

type dialerKey struct{}

// WithDialer returns a context that gives [Examine] the Dialer of a client of Sentinels, which go-redis hides.
func WithDialer(ctx context.Context, d Dialer) context.Context {
	return context.WithValue(ctx, dialerKey{}, d)
}

// replicaOptions returns options with the dialer and the credentials of the master's client. It fails
// rather than send the credentials to another network, or by another route than the program has chosen.
func (p *probe) replicaOptions(ctx context.Context, addr string) (*redis.Options, error) {
	master, _ := p.client.ServerOf(p.key)
	if master == nil {
		return nil, errors.New("the client's dialer is not known")
	}
	o := master.Options()
	conn, err := o.Dialer(ctx, o.Network, o.Addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	if !isSameNetwork(conn.RemoteAddr(), addr) {
		return nil, errors.New("this address is in another network than the master's")
	}
	dialer := o.Dialer
	if p.client.Kind == topology.Sentinel { // its dialer leads only to the master, and hides the program's
		_, isTCP := conn.(*net.TCPConn)
		_, isTLS := conn.(*tls.Conn)
		if o.TLSConfig == nil && !isTCP || o.TLSConfig != nil && !isTLS {
			return nil, errors.New("the client's own dialer leads only to the master")
		}
		dialer, _ = ctx.Value(dialerKey{}).(Dialer) // nil: that of go-redis
	}
	return &redis.Options{
		Network: "tcp", Addr: addr, Dialer: dialer, TLSConfig: o.TLSConfig, OnConnect: o.OnConnect,
		Username: o.Username, Password: o.Password, CredentialsProvider: o.CredentialsProvider,
		CredentialsProviderContext:   o.CredentialsProviderContext,
		StreamingCredentialsProvider: o.StreamingCredentialsProvider,
		DialTimeout:                  p.caller(addr).limit, DialerRetries: 1, MaxRetries: -1,
		ReadTimeout: -2, WriteTimeout: -2, // no deadlines, which a dialer's connections may lack; Close ends a read
		Protocol: 2, DisableIdentity: true,
	}, nil
}

// isSameNetwork reports whether the address of a replica, which is valid for its master, may be valid here.
// It is not if a forwarded port or a public endpoint leads to the master. A host name is meant for clients.
func isSameNetwork(master net.Addr, replica string) bool {
	host, _, _ := net.SplitHostPort(replica)
	ip := net.ParseIP(host)
	switch master := master.(type) {
	case *net.TCPAddr:
		return ip == nil || ip.IsLoopback() == master.IP.IsLoopback() && ip.IsPrivate() == master.IP.IsPrivate() &&
			ip.IsGlobalUnicast() == master.IP.IsGlobalUnicast()
	case *net.UnixAddr: // the master runs on this machine
		return ip == nil || ip.IsLoopback() || ip.IsGlobalUnicast()
	}
	return false
}
