package peer

import (
	"context"
	"errors"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/redlock"
	"github.com/lilith/distlock/single"
)

// Distlock is the library with default settings, including fencing tokens.
var Distlock = library("distlock", "this library, with fencing tokens", distlock.Config{})

// DistlockUnfenced is the library without fencing tokens, for comparison with peers that have none.
var DistlockUnfenced = library("distlock, no fencing", "this library with Config.NoFencing", distlock.Config{NoFencing: true})

// FailoverGuard is that of DistlockGuarded, and so its longest TTL.
const FailoverGuard = 3 * time.Second

// The library on a master with two replicas.
var (
	DistlockOneReplica  = library("distlock, MinReplicas 1", "this library, waiting for one replica", distlock.Config{MinReplicas: 1})
	DistlockTwoReplicas = library("distlock, MinReplicas 2", "this library, waiting for two replicas", distlock.Config{MinReplicas: 2})
	DistlockGuarded     = library("distlock, FailoverGuard", "this library with Config.FailoverGuard, waiting for one replica",
		distlock.Config{MinReplicas: 1, FailoverGuard: FailoverGuard})
)

func library(name, about string, cfg distlock.Config) Contestant {
	return Contestant{
		Name: name, About: about,
		Sends: []string{"evalsha", "eval", "subscribe", "unsubscribe"},
		Open: each(func(s Settings) (Locker, error) {
			cfg := cfg // Open may be called concurrently
			cfg.TTL, cfg.NoRecovery = s.TTL, s.NoRecovery
			if !s.DefaultRetries {
				cfg.MaxRetries = distlock.RetryForever
			}
			clients := newPool(s)
			l, err := newLibrary(clients, cfg)
			if err != nil {
				return nil, errors.Join(err, clients.Close())
			}
			locker := &libraryLocker{l, clients}
			if cfg.FailoverGuard > 0 {
				if err := outlastGuard(l); err != nil {
					return nil, errors.Join(err, locker.Close())
				}
			}
			return locker, nil
		}),
	}
}

// outlastGuard returns when the failover guard of the first use is over.
func outlastGuard(l *distlock.Locker) error {
	return l.Do(context.Background(), "guard", func(context.Context) error { return nil }, distlock.WithWait(time.Minute))
}

func newLibrary(clients pool, cfg distlock.Config) (*distlock.Locker, error) {
	if len(clients) == 1 {
		return single.New(clients[0], cfg)
	}
	return redlock.New(clients, cfg)
}

type libraryLocker struct {
	l       *distlock.Locker
	clients pool
}

// Acquire retries as the Settings say.
func (l *libraryLocker) Acquire(ctx context.Context, key string) (Lock, error) {
	h, err := l.l.Acquire(ctx, key)
	if err != nil {
		return nil, err
	}
	return h, nil
}

// AcquireRenewed extends the lease every third of ttl.
func (l *libraryLocker) AcquireRenewed(ctx context.Context, key string, ttl time.Duration) (Lease, error) {
	h, err := l.l.Acquire(ctx, key, distlock.WithTTL(ttl), distlock.WithAutoExtend())
	if err != nil {
		return nil, err
	}
	return h, nil
}

// Try makes one attempt.
func (l *libraryLocker) Try(ctx context.Context, key string) (Lock, error) {
	h, err := l.l.TryAcquire(ctx, key)
	if err != nil {
		return nil, err
	}
	return h, nil
}

// Close closes the library first, because it may still have to clean up on the servers.
func (l *libraryLocker) Close() error { return errors.Join(l.l.Close(), l.clients.Close()) }
