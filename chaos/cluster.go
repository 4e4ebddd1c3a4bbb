package chaos

import (
	"context"
	"crypto/tls"
	"errors"
	"net/url"
	"strconv"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/chaos/server"
	"github.com/lilith/distlock/internal/rig/certs"
)

// ClusterOptions configures a cluster. The zero value is ready to use.
type ClusterOptions struct {
	// TLS makes the nodes use TLS, with certificates of the cluster's own authority: see
	// Cluster.CA. BadCertificate needs it.
	TLS bool

	// Dir is the data directory for StartProcesses. Each server has a subdirectory, which is
	// emptied first and not removed. Default: a temporary directory that Close removes.
	Dir string

	// AllowDestructive permits faults that may destroy other data than that of locks on existing
	// servers: FLUSHALL, SCRIPT FLUSH, CONFIG, ACL, DEBUG, and clock jumps of all keys.
	AllowDestructive bool

	// Prefix is the prefix of the keys that faults may change on existing servers without
	// AllowDestructive. The keys that the library keeps for a lock, such as {key}:fence, are
	// included. Clock jumps need a Prefix. Other data with the prefix is spared: see [Connect].
	Prefix string

	// TLSConfig, if not nil, has the CA certificates and the client certificate with which [Connect]
	// reaches servers whose URLs begin with rediss://.
	TLSConfig *tls.Config

	ownsPrefix  bool // Prefix has the random ID of a run, so all keys with it are that run's
	serverNames bool // nodes have the names of existing servers instead of those of their proxies
}

// A Cluster is a [World] of Redis nodes. Each node is behind a proxy that injects network faults.
// The nodes are independent servers, not a Redis Cluster. Create one with [Embedded], [Processes] or
// [Connect]. The proxies listen on free ports of 127.0.0.1. All methods are safe for concurrent use.
type Cluster struct {
	nodes   []*node
	trusted *certs.Authority // nil: no TLS
	login   []*redis.Options // credentials of the clients; nil: none
	prefix  string
	cleanup func() error

	mu      sync.Mutex
	clients []*redis.Client
	dialed  []*dialedClient
	closed  bool
}

var _ World = (*Cluster)(nil)

// Nodes returns the nodes.
func (c *Cluster) Nodes() []Node {
	nodes := make([]Node, len(c.nodes))
	for i, n := range c.nodes {
		nodes[i] = n
	}
	return nodes
}

// Clients returns a Client for each call of [Cluster.Dial] so far, in their order. A test cannot
// stop its own goroutines, so [Pause] and [Kill] partition such a client from all nodes, while its
// work and its timers go on:
//
//   - Pause holds back the client's requests. Healing sends them, unless they have timed out.
//   - Kill closes the client's connections, and lets each request fail until it is healed. Let it
//     last for a TTL, or the client can still renew or release its leases afterwards.
func (c *Cluster) Clients() []Client {
	c.mu.Lock()
	defer c.mu.Unlock()
	var clients []Client
	for _, client := range c.dialed {
		clients = append(clients, client)
	}
	return clients
}

// Prefix returns the options' Prefix. Faults that delete keys delete only those with this prefix.
func (c *Cluster) Prefix() string { return c.prefix }

// Dial returns a new client with default settings for each node, in the order of [Cluster.Nodes]. The
// clients connect through the proxies, so they meet the faults. Call it once for each process that the
// test imitates:
//
//	locker, err := redlock.New(cluster.Dial(), cfg)   // a quorum
//	locker, err := single.New(cluster.Dial()[0], cfg) // one node
//
// Together they are one of [Cluster.Clients]. [Cluster.Close] closes them; they may be closed earlier.
func (c *Cluster) Dial() []redis.UniversalClient {
	c.mu.Lock()
	process := &dialedClient{name: "client " + strconv.Itoa(len(c.dialed)), conns: make(map[*dialedConn]bool)}
	c.dialed = append(c.dialed, process)
	c.mu.Unlock()
	return c.dial(func(o *redis.Options) *redis.Client {
		o.DialTimeout = 5 * time.Second // the default, which go-redis sets only in its copy of o
		o.Dialer = process.wrap(redis.NewDialer(o))
		return redis.NewClient(o)
	})
}

func (c *Cluster) dial(newClient func(*redis.Options) *redis.Client) []redis.UniversalClient {
	c.mu.Lock()
	defer c.mu.Unlock()
	clients := make([]redis.UniversalClient, len(c.nodes))
	for i := range c.nodes {
		client := newClient(c.options(i))
		c.clients = append(c.clients, client)
		clients[i] = client
	}
	return clients
}

func (c *Cluster) options(i int) *redis.Options {
	o := &redis.Options{Addr: c.nodes[i].p.Addr(), TLSConfig: c.clientTLS()}
	if c.login != nil {
		o.Username, o.Password, o.DB = c.login[i].Username, c.login[i].Password, c.login[i].DB
	}
	return o
}

func (c *Cluster) clientTLS() *tls.Config {
	if c.trusted == nil {
		return nil
	}
	return server.Trust(c.trusted.Pool())
}

// CA returns the certificate in PEM format that clients in other processes must trust. It is nil
// without TLS.
func (c *Cluster) CA() []byte {
	if c.trusted == nil {
		return nil
	}
	return c.trusted.PEM()
}

// URLs returns the addresses of the nodes' proxies for other processes, such as
// redis://127.0.0.1:4711, or rediss:// with TLS. They include the password, if there is one.
func (c *Cluster) URLs() []string {
	urls := make([]string, len(c.nodes))
	for i := range c.nodes {
		o := c.options(i)
		u := url.URL{Scheme: "redis", Host: o.Addr}
		if o.TLSConfig != nil {
			u.Scheme = "rediss"
		}
		if o.Username != "" || o.Password != "" {
			u.User = url.UserPassword(o.Username, o.Password)
		}
		if c.login != nil {
			u.Path = "/" + strconv.Itoa(o.DB)
		}
		urls[i] = u.String()
	}
	return urls
}

// Connections returns the number of open client connections to each node's proxy.
func (c *Cluster) Connections(context.Context) (map[string]int, error) {
	open := make(map[string]int, len(c.nodes))
	for _, n := range c.nodes {
		open[n.name] = n.p.Connections()
	}
	return open, nil
}

// Close closes the clients of Dial, the proxies and the servers, and removes their data.
func (c *Cluster) Close() error {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return nil
	}
	c.closed = true
	clients := c.clients
	c.mu.Unlock()
	for _, client := range clients {
		_ = client.Close() // the caller may have closed it
	}
	errs := make([]error, len(c.nodes), len(c.nodes)+1)
	var closing sync.WaitGroup
	for i, n := range c.nodes {
		closing.Go(func() { errs[i] = n.close(context.Background()) })
	}
	closing.Wait()
	if c.cleanup != nil {
		errs = append(errs, c.cleanup())
	}
	return errors.Join(errs...)
}
