package node

import (
	"context"
	"errors"
	"io"
	"os"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/scripts"
)

// exchange sends the requests and answers each of them.
func (n *Node) exchange(batch []*Request) {
	for left := batch; len(left) > 0; {
		n.send(left)
		again := left[:0]
		for _, r := range left {
			if n.retry(r) {
				again = append(again, r)
				continue
			}
			n.finish(r)
		}
		if left = again; len(left) > 0 && errors.Is(left[0].err, redis.ErrPoolExhausted) {
			time.Sleep(time.Millisecond)
		}
	}
}

// finish answers a request that a worker has taken.
func (n *Node) finish(r *Request) {
	r.answer(n.replyTo(r))
	r.state.Store(answered) // not before: a caller that waits would miss the answer
}

// send sends one copy of each request, in one pipeline if there are several, and puts what go-redis returns
// into them.
func (n *Node) send(batch []*Request) {
	first := batch[0]
	timeout := first.call.timeout
	client, connectTime := n.bounded(timeout)
	// This ends the wait for a connection. Once there is one, each step has a timeout of its own.
	ctx := n.connecting.in(first.ctx, connectTime)
	cmds := make([]*command, len(batch))
	for i, r := range batch {
		cmds[i] = r.newCommand(ctx, n.args(r))
		r.copy.Store(cmds[i])
	}
	if n.keepsTimeouts.Load() {
		exec(ctx, client, cmds, first.otherPool)
	} else if err := n.execDetached(ctx, client, first, cmds); err != nil {
		for _, r := range batch {
			r.value, r.err = nil, err
		}
		return
	}
	for i, r := range batch {
		r.value, r.err = cmds[i].Result()
	}
}

// exec has go-redis send the commands. Each of them has its result then.
func exec(ctx context.Context, client redis.UniversalClient, cmds []*command, otherPool bool) {
	if len(cmds) == 1 && !otherPool {
		_ = client.Process(ctx, cmds[0])
		return
	}
	pipe := client.Pipeline()
	for _, cmd := range cmds {
		_ = pipe.Process(ctx, cmd) // which only adds it to the pipeline
	}
	_, err := pipe.Exec(ctx)
	for _, cmd := range cmds {
		switch {
		case cmd.Val() != nil:
			cmd.SetErr(nil) // answered before the connection broke; go-redis sets the error in all of them
		case cmd.Err() == nil:
			cmd.SetErr(err)
		}
	}
}

// maxDetached bounds the goroutines that wait for go-redis although no caller does.
const maxDetached = 1024

// execDetached is exec for a client that may exceed its timeouts. It waits as long as the first request has
// time, and returns ErrNoAnswer then. Commands that go-redis has not written by then are never written.
func (n *Node) execDetached(ctx context.Context, client redis.UniversalClient, first *Request, cmds []*command) error {
	if n.detached.Add(1) > maxDetached {
		n.detached.Add(-1)
		return errors.New("not sent: too many requests to this node are stuck in its client")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	done := make(chan struct{})
	oneKey, otherPool := first.oneKey, first.otherPool // which change if this is given up
	go func() {                                        // ends when go-redis gives up
		defer n.detached.Add(-1)
		defer n.learnTimeouts(client)
		defer close(done)
		ring, isRing := client.(*redis.Ring)
		switch {
		case oneKey:
			n.execOneKey(ctx, first.call, cmds[0])
		case isRing:
			execOnShard(ctx, ring, first.call.key, cmds[0])
		default:
			exec(ctx, client, cmds, otherPool)
		}
	}()
	err := wait(context.WithoutCancel(first.ctx), done, 4, first)
	if err != nil {
		for _, cmd := range cmds {
			cmd.withdraw()
		}
	}
	return err
}

// args returns the arguments of the next copy of the request. They are its own: hooks may change them.
func (n *Node) args(r *Request) []any {
	c := r.call
	args := make([]any, 2, 2+len(c.args)+2) // room for what is added below
	args[0], args[1] = "evalsha", c.script.SHA
	if r.withSource {
		args[0], args[1] = "eval", c.script.Source
	}
	args = append(args, c.args...)
	if c.guard > 0 {
		args = n.guard.addArgs(args, c.guard)
	}
	switch c.script {
	case scripts.Release, scripts.Complete:
		args = n.releaseArgs(c, args)
	case scripts.HandOver:
		if n.resent.has(c.token) {
			args[3+len(c.keys())+2] = "1" // the third argument of the release: leave a tombstone
		}
	}
	return args
}

// releaseArgs adds what this node alone knows: whether a request that sets the key may still be in
// flight, and which entry of the queue is this process's own. Nearly always there is neither.
func (n *Node) releaseArgs(c *Call, args []any) []any {
	tombstone, own := "0", ""
	if c.abandons || n.resent.has(c.token) {
		tombstone = "1"
	}
	if c.notifies && !c.background {
		own = n.subs.ownEntry()
	}
	switch {
	case own != "":
		return append(args, tombstone, own)
	case tombstone == "1":
		return append(args, tombstone)
	default:
		return args
	}
}

// retry reports whether to send another copy of the request, and prepares it. Each reason counts once.
func (n *Node) retry(r *Request) bool {
	once := func(done *bool) bool {
		first := !*done
		*done = true
		return first
	}
	switch err := r.err; {
	case err == nil:
		return false
	case redis.HasErrorPrefix(err, "NOSCRIPT"):
		return once(&r.withSource)
	case n.isCluster() && isSlotMoving(err):
		return oneKeyCalls[r.call.script] != nil && once(&r.oneKey)
	case isAnswer(err):
		return false
	case errors.Is(err, redis.ErrPoolExhausted) && time.Since(r.began) < r.call.timeout:
		return true // the client has MaxActiveConns: wait for one of them
	}
	if cluster, is := n.client.(*redis.ClusterClient); is {
		cluster.ReloadState(context.WithoutCancel(r.ctx)) // the slot may have a new master
	}
	switch {
	case !r.isWritten():
		// Blocked callers may hold all connections of the pool. Pipelines have one of their own.
		return n.poolIsFull() && once(&r.otherPool)
	case r.resent || !isBroken(r.err) && (!isTimeout(r.err) || n.silent.Load()):
		return false
	}
	// The connection has ended, or leads nowhere: a load balancer may have dropped it while it was
	// idle. The scripts may run twice.
	r.resent = true
	if r.call.sets != "" {
		n.resent.add(r.call.sets) // before the next line: a release that comes after it finds the token
	}
	if r.call.Wanted != nil && !r.call.Wanted() {
		return false
	}
	if isTimeout(r.err) {
		r.copy.Store(nil) // so that the caller waits for the next one, however long this takes
		n.dropIdle(context.WithoutCancel(r.ctx), r.call)
	}
	return true
}

// isBroken reports whether the connection ended while the answer was awaited.
func isBroken(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

func isTimeout(err error) bool {
	return errors.Is(err, ErrNoAnswer) || errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)
}
