//go:build integration && long

package busy_test

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/redlock"
	"github.com/lilith/distlock/single"
)

// A side is one of the two locks that are compared.
type side string

const (
	librarySide side = "library"
	plainSide   side = "plain lock"
)

// A setting differs from the defaults. The client's options apply to both sides.
type setting struct {
	name string

	readTimeout time.Duration
	poolSize    int

	nodeTimeout  time.Duration
	noPipelining bool
}

var (
	defaults = setting{}

	// Both timeouts are longer than a disturbance, because a call may fail by a timeout that its
	// program has set. They are shorter than the wait behind other calls, which must not count.
	shortReadTimeout = setting{name: "ReadTimeout", readTimeout: 2 * disturbanceLength}
	nodeTimeout      = setting{name: "NodeTimeout", nodeTimeout: disturbanceLength + 50*time.Millisecond}

	noPipelining = setting{name: "NoPipelining", noPipelining: true}

	// The plain lock needs a connection for each request in flight. At a distance, the default pool
	// would fail so many of its calls that a poor result of the library would pass.
	largePool = setting{name: "PoolSize", poolSize: 400}
)

// ttl is the library's default. No lease ends during a turn.
const ttl = 30 * time.Second

// A lock acquires key, runs work, and releases key.
type lock func(ctx context.Context, key string, work func(context.Context) error) error

// newLock returns a lock with new clients, which last as long as the process.
func newLock(side side, s setting, addrs []string) (lock, error) {
	clients := make([]redis.UniversalClient, len(addrs))
	for i, addr := range addrs {
		clients[i] = redis.NewClient(&redis.Options{Addr: addr, ReadTimeout: s.readTimeout, PoolSize: s.poolSize})
	}
	if side == plainSide {
		return plainLock(clients).do, nil
	}
	locker, err := newLocker(clients, distlock.Config{NodeTimeout: s.nodeTimeout, NoPipelining: s.noPipelining})
	if err != nil {
		return nil, err
	}
	return lockOf(locker), nil
}

func lockOf(locker *distlock.Locker) lock {
	return func(ctx context.Context, key string, work func(context.Context) error) error {
		return locker.Do(ctx, key, work)
	}
}

func newLocker(clients []redis.UniversalClient, cfg distlock.Config) (*distlock.Locker, error) {
	if len(clients) == 1 {
		return single.New(clients[0], cfg)
	}
	return redlock.New(clients, cfg)
}

// A plainLock is what a program would write without a library. Its only retries are those of go-redis.
type plainLock []redis.UniversalClient

var releaseScript = redis.NewScript(
	`if redis.call("GET", KEYS[1]) == ARGV[1] then return redis.call("DEL", KEYS[1]) end return 0`)

func (p plainLock) do(ctx context.Context, key string, work func(context.Context) error) error {
	token := uuid.NewString()
	if len(p) > 1 {
		return p.doOnMajority(ctx, key, token, work)
	}
	if err := acquire(ctx, p[0], key, token); err != nil {
		return err
	}
	defer release(ctx, p[0], key, token)
	return work(ctx)
}

// doOnMajority asks all nodes in parallel, and runs work as soon as a majority has granted the lock.
func (p plainLock) doOnMajority(ctx context.Context, key, token string, work func(context.Context) error) error {
	votes, ended := make(chan error, len(p)), make(chan struct{})
	var nodes sync.WaitGroup
	defer nodes.Wait()
	defer close(ended)
	for _, client := range p {
		nodes.Go(func() {
			err := acquire(ctx, client, key, token)
			votes <- err
			if err == nil {
				<-ended
				release(ctx, client, key, token)
			}
		})
	}
	var failures []error
	granted := 0
	for range p {
		if err := <-votes; err != nil {
			failures = append(failures, err)
			continue
		}
		granted++
		if granted > len(p)/2 {
			return work(ctx)
		}
	}
	return errors.Join(failures...)
}

func acquire(ctx context.Context, client redis.UniversalClient, key, token string) error {
	return client.Do(ctx, "SET", key, token, "NX", "PX", ttl.Milliseconds()).Err()
}

// release also runs after the call's deadline, as the library's release does.
func release(ctx context.Context, client redis.UniversalClient, key, token string) {
	_ = releaseScript.Run(context.WithoutCancel(ctx), client, []string{key}, token).Err()
}
