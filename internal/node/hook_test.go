package node_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
)

// A hook calls before for each command that a client gets, and after with its result. Either may be nil.
type hook struct {
	before func(redis.Cmder)
	after  func(redis.Cmder, error)
}

func (h hook) DialHook(next redis.DialHook) redis.DialHook { return next }

func (h hook) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if h.before != nil {
			h.before(cmd)
		}
		err := next(ctx, cmd)
		if h.after != nil {
			h.after(cmd, err)
		}
		return err
	}
}

func (h hook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		for _, cmd := range cmds {
			if h.before != nil {
				h.before(cmd)
			}
		}
		err := next(ctx, cmds)
		for _, cmd := range cmds {
			if h.after != nil {
				h.after(cmd, cmd.Err())
			}
		}
		return err
	}
}

// The context ends while the node answers that it does not know the script. That answer says nothing about
// the lock, and the lock must not stay.
func TestAReleaseCancelledAfterNOSCRIPTIsRetried(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		server := redistest.Start(t)
		client := server.Client()
		var cancel atomic.Pointer[context.CancelFunc]
		client.AddHook(hook{after: func(cmd redis.Cmder, err error) {
			if redis.HasErrorPrefix(err, "NOSCRIPT") && fmt.Sprint(cmd.Args()[1]) == scripts.Release.SHA() {
				(*cancel.Load())()
			}
		}})
		n := newNode(t, client)
		for range 1000 { // the answer may be faster than the end of the context
			requireGranted(t, n.Do(background, node.Acquire(request("mine"))))
			server.Do("SCRIPT", "FLUSH")
			ctx, end := context.WithCancel(background)
			cancel.Store(&end)
			r := n.Do(ctx, release(request("mine")))
			require.False(t, r.Rejected, "%v", r.Err)
			server.Await(func() bool { return server.Do("EXISTS", key) == int64(0) })
			server.Do("DEL", scripts.TombstoneKey(key, "mine"))
			if r.Outcome == backend.Unreachable {
				return
			}
		}
		require.Fail(t, "the context never ended in time")
	})
}

// Hooks that trace or log read the arguments of a command before there is a connection. The command does not count
// as sent then.
func TestAHookThatReadsTheArgumentsSendsNothing(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		read := hook{before: func(cmd redis.Cmder) { _ = cmd.Args() }}

		server := redistest.Start(t)
		client := redistest.Connect(t, &redis.Options{Addr: server.Addr(), PoolSize: 1})
		client.AddHook(read)
		defer exhaust(t, client)()
		req := request("mine")
		req.NodeTimeout = 2 * time.Second
		requireGranted(t, newNode(t, client).Do(background, node.Acquire(req)))

		down := redistest.Start(t)
		down.Kill()
		client = down.Client()
		client.AddHook(read)
		r := acquireBriefly(t, newNode(t, client))
		requireNoVote(t, r, "no connection within 100ms")
		require.False(t, start(newNode(t, client), node.Acquire(request("mine"))).MaySet)
	})
}
