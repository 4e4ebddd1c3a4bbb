package peer

import (
	"context"
	"errors"
	"time"

	"github.com/google/uuid"
)

// Minimal reference implementations. They have the lowest cost, because they do not handle
// failures.
var (
	ByHand = reference("SET + EVALSHA by hand",
		"SET NX PX, and compare-and-delete by EVALSHA, over go-redis; with several nodes one goroutine for each, continuing at a majority",
		plainCommands, false, false)
	ScriptsByHand = reference("our scripts by hand",
		"the library's scripts, with fencing tokens, over go-redis; with several nodes one goroutine for each, continuing at a majority",
		scriptCommands, false, false)
	UnfencedByHand = reference("our scripts by hand, no fencing",
		"the library's scripts, without fencing tokens, over go-redis; with several nodes one goroutine for each, continuing at a majority",
		unfencedCommands, false, false)
	WaitAll = reference("SET + EVALSHA, all nodes awaited",
		"SET NX PX and EVALSHA over go-redis, one goroutine for each node, waiting for all nodes",
		plainCommands, true, false)
	AutoPipelined = reference("auto-pipelined by hand",
		"SET NX PX and EVALSHA over go-redis's AutoPipeline; with several nodes one goroutine for each, continuing at a majority",
		plainCommands, false, true)
	AutoPipelinedScripts = reference("our scripts, auto-pipelined",
		"the library's scripts, with fencing tokens, over go-redis's AutoPipeline; with several nodes one goroutine for each, continuing at a majority",
		scriptCommands, false, true)
)

func reference(name, about string, c commands, all, pipelined bool) Contestant {
	return Contestant{
		Name: name, About: about, Sends: []string{"set", "evalsha", "eval"},
		Open: each(func(s Settings) (Locker, error) { return newReference(s, c, all, pipelined) }),
	}
}

type referenceLocker struct {
	commands
	clients pool
	nodes   []commander
	closers []func() error
	ttl     time.Duration
	need    int // successful replies that make a lock
	await   int // successful replies to wait for
}

func newReference(s Settings, c commands, all, pipelined bool) (*referenceLocker, error) {
	clients := newPool(s)
	l := &referenceLocker{commands: c, clients: clients, ttl: s.TTL, need: len(clients)/2 + 1}
	if len(clients) == 1 && c.alone != nil {
		l.acquire = c.alone
	}
	l.await = l.need
	if all {
		l.await = len(clients)
	}
	for _, c := range l.clients {
		if !pipelined {
			l.nodes = append(l.nodes, c)
			continue
		}
		p, err := c.AutoPipeline()
		if err != nil {
			return nil, errors.Join(err, l.Close())
		}
		l.nodes = append(l.nodes, p)
		l.closers = append(l.closers, p.Close)
	}
	return l, nil
}

// Close closes the pipelines before the clients that they use.
func (l *referenceLocker) Close() error {
	var errs error
	for _, c := range l.closers {
		errs = errors.Join(errs, c())
	}
	return errors.Join(errs, l.clients.Close())
}

type referenceLock struct {
	l          *referenceLocker
	key, token string
}

// Acquire makes one attempt, because this implementation cannot wait.
func (l *referenceLocker) Acquire(ctx context.Context, key string) (Lock, error) {
	return l.Try(ctx, key)
}

// Try sends one request to each node. Without a majority it releases the keys that it got.
func (l *referenceLocker) Try(ctx context.Context, key string) (Lock, error) {
	lock := &referenceLock{l, key, uuid.NewString()}
	if err := l.send(ctx, l.acquire, key, lock.token); err != nil {
		_ = l.send(context.WithoutCancel(ctx), l.release, key, lock.token) // deletes the minority of keys
		return nil, err
	}
	return lock, nil
}

// Release deletes the key on each node where the lock still has it.
func (l *referenceLock) Release(ctx context.Context) error {
	return l.l.send(ctx, l.l.release, l.key, l.token)
}

type command = func(ctx context.Context, c commander, key, token string, ttl time.Duration) (bool, error)

// send sends a command to all nodes. A request to a single node is sent on the caller's goroutine.
// With several nodes, goroutines may outlive the call, until their node replies or the clients are
// closed.
func (l *referenceLocker) send(ctx context.Context, do command, key, token string) error {
	if len(l.nodes) == 1 {
		return verdict(do(ctx, l.nodes[0], key, token, l.ttl))
	}
	replies := make(chan error, len(l.nodes))
	for _, n := range l.nodes {
		go func() { replies <- verdict(do(ctx, n, key, token, l.ttl)) }()
	}
	return count(replies, len(l.nodes), l.need, l.await)
}

func verdict(yes bool, err error) error {
	if err == nil && !yes {
		return errHeld
	}
	return err
}

// count waits until await replies are successful, or until a majority is impossible.
func count(replies <-chan error, nodes, need, await int) error {
	yes := 0
	var lastErr error
	for got := 1; got <= nodes; got++ {
		if err := <-replies; err != nil {
			lastErr = err
		} else {
			yes++
		}
		if yes >= await || yes+nodes-got < need {
			break
		}
	}
	if yes >= need {
		return nil
	}
	return lastErr
}
