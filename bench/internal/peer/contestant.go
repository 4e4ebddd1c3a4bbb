package peer

import (
	"context"
	"errors"
	"time"

	"github.com/redis/go-redis/v9"
)

// A Locker acquires locks on a fixed set of servers. Its methods are safe for concurrent use.
type Locker interface {
	// Acquire waits for the lock as the contestant does. Reference implementations that cannot wait
	// make one attempt.
	Acquire(ctx context.Context, key string) (Lock, error)

	// Try makes one attempt. It returns an error if another holder has the key.
	Try(ctx context.Context, key string) (Lock, error)

	// Close closes the Locker and its clients.
	Close() error
}

// A Lock is held until it is released.
type Lock interface {
	Release(ctx context.Context) error
}

// A Renewer is a Locker that can extend leases in the background.
type Renewer interface {
	// AcquireRenewed is like Acquire, but renews a lease of ttl until it is released or lost.
	AcquireRenewed(ctx context.Context, key string, ttl time.Duration) (Lease, error)
}

// A Lease is a Lock that knows whether it has been lost.
type Lease interface {
	Lock
	IsHeld() bool
}

// Settings are the same for all contestants of a workload.
type Settings struct {
	Addrs   []string      // of independent servers, unless Cluster is set
	TTL     time.Duration // of each lock
	Cluster bool          // Addrs are the masters of one Redis Cluster

	// DefaultRetries makes Acquire give up as the library does by default, instead of retrying without end.
	DefaultRetries bool

	// SocketTimeout is the timeout of go-redis clients; 0: their default.
	SocketTimeout time.Duration

	// NoRecovery is that of distlock.Config. Only tests set it.
	NoRecovery bool
}

// A Contestant is an implementation of locks.
type Contestant struct {
	Name  string
	About string // one sentence on what it does and what matters for a comparison

	// Sends lists the commands, in lower case, that count as requests. Redis also counts the
	// commands of scripts, so a command that is both sent and used in a script cannot be listed.
	Sends []string

	// Open returns n Lockers. Each has clients of its own, as in a separate process.
	Open func(s Settings, n int) ([]Locker, error)
}

// errHeld is the error of reference implementations if another holder has the key.
var errHeld = errors.New("held by another")

// each returns a function that opens n Lockers. If one fails, it closes the others.
func each(open func(s Settings) (Locker, error)) func(Settings, int) ([]Locker, error) {
	return func(s Settings, n int) ([]Locker, error) {
		lockers := make([]Locker, 0, n)
		for range n {
			l, err := open(s)
			if err != nil {
				return nil, errors.Join(err, CloseAll(lockers))
			}
			lockers = append(lockers, l)
		}
		return lockers, nil
	}
}

// CloseAll closes all Lockers.
func CloseAll(lockers []Locker) error {
	var errs error
	for _, l := range lockers {
		errs = errors.Join(errs, l.Close())
	}
	return errs
}

// A pool has the clients of one Locker, with go-redis's default settings.
// A Redis Cluster has one client for all masters.
type pool []redis.UniversalClient

func newPool(s Settings) pool {
	if s.Cluster {
		return pool{redis.NewClusterClient(&redis.ClusterOptions{
			Addrs: s.Addrs, ReadTimeout: s.SocketTimeout, WriteTimeout: s.SocketTimeout,
		})}
	}
	clients := make(pool, len(s.Addrs))
	for i, addr := range s.Addrs {
		clients[i] = redis.NewClient(&redis.Options{
			Addr: addr, ReadTimeout: s.SocketTimeout, WriteTimeout: s.SocketTimeout,
		})
	}
	return clients
}

// Close closes the clients.
func (p pool) Close() error {
	var errs error
	for _, c := range p {
		errs = errors.Join(errs, c.Close())
	}
	return errs
}
