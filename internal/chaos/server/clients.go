package server

import (
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/rig/skewed"
	"github.com/lilith/distlock/internal/transport"
	"github.com/lilith/distlock/redlock"
	"github.com/lilith/distlock/single"
)

// Clients are the go-redis clients of one real or imitated process: one for each node. The interface hides their type
// from the packages beside this one, each of which would take seconds longer to compile.
type Clients interface {
	// NewLocker returns a Locker over the clients, whose wall clock is ahead by clockOffset.
	NewLocker(cfg distlock.Config, clockOffset time.Duration) (*distlock.Locker, error)

	// Close closes the clients. It may be called again.
	Close()
}

// A LockerFunc makes a Locker whose clock is right. It is [NewLocker], unless a test needs a Locker with a bug.
type LockerFunc func(clients []redis.UniversalClient, cfg distlock.Config) (*distlock.Locker, error)

// NewLocker returns a Locker of package single for one node, and of package redlock for several.
func NewLocker(clients []redis.UniversalClient, cfg distlock.Config) (*distlock.Locker, error) {
	if len(clients) == 1 {
		return single.New(clients[0], cfg)
	}
	return redlock.New(clients, cfg)
}

// ClientsOf returns clients that already exist as [Clients].
func ClientsOf(clients []redis.UniversalClient, newLocker LockerFunc) Clients {
	return &clientSet{clients, newLocker}
}

type clientSet struct {
	all       []redis.UniversalClient
	newLocker LockerFunc
}

// NewLocker implements [Clients].
func (s *clientSet) NewLocker(cfg distlock.Config, clockOffset time.Duration) (*distlock.Locker, error) {
	if clockOffset == 0 {
		return s.newLocker(s.all, cfg)
	}
	return skewed.NewLocker(transport.OfAll(s.all...), cfg, clockOffset)
}

// Close implements [Clients].
func (s *clientSet) Close() {
	for _, c := range s.all {
		_ = c.Close() // It fails only if it is closed already.
	}
}

// NewClient returns a client for a run, after it has set small buffers in o. By default, go-redis takes 64 KiB for a
// connection, and 256 KiB for one that carries pipelines. A run on many nodes opens thousands, for short messages.
func NewClient(o *redis.Options) *redis.Client {
	const size = 4 << 10
	o.ReadBufferSize, o.WriteBufferSize, o.PipelineReadBufferSize, o.PipelineWriteBufferSize = size, size, size, size
	return redis.NewClient(o)
}

// A Login says how a client reaches a node without TLS.
type Login struct {
	Addr, Username, Password string
	DB                       int
}

// A Dialer returns a new client for each login.
type Dialer func([]Login) Clients

// NewDialer returns a Dialer for scenarios. Their faults cause many connections, so each is cheap to open.
func NewDialer(newLocker LockerFunc) Dialer {
	return func(logins []Login) Clients {
		clients := make([]redis.UniversalClient, len(logins))
		for i, l := range logins {
			clients[i] = NewClient(&redis.Options{
				Addr: l.Addr, Username: l.Username, Password: l.Password, DB: l.DB, DisableIdentity: true,
			})
		}
		return ClientsOf(clients, newLocker)
	}
}

// DialURLs returns a client for each URL of a cluster, for use in another process.
// ca is Cluster.CA.
func DialURLs(urls []string, ca []byte) (Clients, error) {
	var roots *x509.CertPool
	if ca != nil {
		roots = x509.NewCertPool()
		if !roots.AppendCertsFromPEM(ca) {
			return nil, errors.New("the CA certificate cannot be read")
		}
	}
	clients := make([]redis.UniversalClient, len(urls))
	for i, u := range urls {
		o, err := redis.ParseURL(u)
		if err != nil {
			return nil, fmt.Errorf("node %d: %w", i, err)
		}
		if o.TLSConfig != nil && roots != nil {
			name := o.TLSConfig.ServerName
			o.TLSConfig = Trust(roots)
			o.TLSConfig.ServerName = name
		}
		clients[i] = NewClient(o)
	}
	return ClientsOf(clients, NewLocker), nil
}

// HasRecovery reports whether Lockers with cfg have the recovery from a restart, which a guard replaces.
func HasRecovery(cfg distlock.Config) bool {
	return !cfg.NoRecovery && cfg.RestartGuard == 0 && cfg.FailoverGuard == 0
}
