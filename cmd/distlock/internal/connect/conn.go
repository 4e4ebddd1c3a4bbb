package connect

import (
	"cmp"
	"context"
	"errors"
	"io"
	"sync/atomic"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/cmd/distlock/internal/output"
	"github.com/lilith/distlock/internal/advice/diagnose"
	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/transport"
	"github.com/lilith/distlock/redlock"
	"github.com/lilith/distlock/single"
)

// A Conn is a Locker with clients of its own.
type Conn struct {
	*distlock.Locker
	Clients []Client

	// NewLocker returns a further Locker on the same clients. The caller closes it before the Conn.
	NewLocker func(distlock.Config) (*distlock.Locker, error)

	store *diagnose.Store // of the Locker

	inspected atomic.Pointer[[]backend.Vote] // see InspectNodes
}

// Open creates the clients and the Locker. Only Sentinels get a request yet.
func (t *Target) Open() (_ *Conn, err error) {
	c := &Conn{}
	defer func() {
		if err != nil {
			_ = c.Close()
		}
	}()
	var clients []redis.UniversalClient
	at := make(map[string]int, len(t.urls))
	for i, u := range t.urls {
		client, addr, err := newClient(t, u)
		if err != nil {
			return nil, exit.Usagef("%s: %v", t.place(i), err)
		}
		clients, c.Clients = append(clients, client), append(c.Clients, goRedisClient{client})
		if first, duplicate := at[addr]; duplicate {
			return nil, exit.Usagef("%s: numbers %d and %d are the same server, %s; name each server once",
				t.name, first+1, i+1, output.Quote(addr))
		}
		at[addr] = i
	}
	c.NewLocker = func(cfg distlock.Config) (*distlock.Locker, error) {
		if len(clients) == 1 {
			return single.New(clients[0], cfg)
		}
		return redlock.New(clients, cfg)
	}
	err = c.openLocker(t, transport.OfAll(clients...))
	if err == nil && t.kind == sentinels {
		client := clients[0].(*redis.Client)
		// Check accepts the same certificates from a replica as from its master.
		c.store.Options.SentinelDialer = t.dialByEitherName(client.Options().TLSConfig, client.Options().DialTimeout)
		chooseSentinel(client, t.sentinelTimeout())
	}
	return c, exit.FromLock(err)
}

// openLocker does what single.New and redlock.New do, but keeps the Store. The Locker takes whole keys, so the marker of
// a failover guard gets its prefix from t.GuardPrefix.
func (c *Conn) openLocker(t *Target, clients []*transport.Client) (err error) {
	ofNodes := t.Config
	if t.Config.FailoverGuard > 0 && t.GuardPrefix != "" {
		ofNodes.KeyPrefix = t.GuardPrefix
	}
	if err := node.Validate(clients[0], "client", ofNodes); err != nil { // All clients are of one kind.
		return err
	}
	c.store = diagnose.NewStore(clients, ofNodes)
	c.Locker, err = assemble.Locker(revealingStore{c.store, &c.inspected}, t.Config)
	return err
}

// ForDemo returns a Locker on a quorum of the demo's nodes, and what closes it. Its clients dial once, so that a
// node that is down fails at once.
func ForDemo(addrs []string, cfg distlock.Config) (_ *distlock.Locker, _ io.Closer, err error) {
	c := &Conn{}
	var clients []redis.UniversalClient
	for _, addr := range addrs {
		client := redis.NewClient(&redis.Options{Addr: addr, DialerRetries: 1})
		clients, c.Clients = append(clients, client), append(c.Clients, goRedisClient{client})
	}
	cfg.Trace = cmp.Or(cfg.Trace, &distlock.Trace{}) // Without one, the library would log the demo's outages.
	c.Locker, err = redlock.New(clients, cfg)
	return c.Locker, c, err
}

// Limits returns the limits that the Locker gives its own requests. Open must have succeeded.
func (t *Target) Limits() backend.Limits {
	cfg, _ := t.Config.Validate()
	return backend.Limits{NodeTimeout: cfg.NodeTimeout, MajorityTimeout: assemble.MajorityTimeout(cfg)}
}

// Check is that of the Locker, in the given words. onProgress may be nil; see diagnose.Options.
func (c *Conn) Check(ctx context.Context, words wording.Glossary, onProgress func()) ([]distlock.Finding, error) {
	c.store.Options.Words, c.store.Options.OnProgress = words, onProgress
	return c.Locker.Check(ctx)
}

// Close closes the Locker, which takes up to about two seconds, and the clients.
func (c *Conn) Close() error {
	var errs []error
	if c.Locker != nil {
		errs = append(errs, c.Locker.Close())
	}
	for _, client := range c.Clients {
		errs = append(errs, client.Close())
	}
	return errors.Join(errs...)
}
