package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/chaos/effect"
	"github.com/lilith/distlock/internal/chaos/proxy"
	"github.com/lilith/distlock/internal/chaos/server"
	"github.com/lilith/distlock/internal/rig/certs"
)

// A node is a server with its proxy.
type node struct {
	name string
	p    *proxy.Proxy
	s    server.Server
	tls  *server.Identity // nil: no TLS

	mu        sync.RWMutex // held while the server's state changes
	dead      bool
	frozen    bool
	closed    bool
	condition Condition

	// The proxy's own replies for the condition, and for an imitated SCRIPT FLUSH. Each may be nil.
	refusals, noScripts func(command string) string

	rate        rate
	board       effect.Board
	tokens      tokenSet
	startedWith atomic.Uint32 // the Memory of the last start
	isPromoted  atomic.Bool   // the last start was that of a Failover
}

var _ Node = (*node)(nil)

// newNode starts s behind a new proxy. If name is "", the node has the address of the proxy.
func newNode(ctx context.Context, name string, s server.Server, trusted *certs.Authority) (*node, error) {
	n := &node{s: s, dead: true}
	var err error
	if trusted != nil {
		if n.tls, err = server.NewIdentity(trusted); err != nil {
			return nil, err
		}
		n.p, err = proxy.New(s.Dial, n.tls.Config())
	} else {
		n.p, err = proxy.New(s.Dial, nil)
	}
	if err != nil {
		return nil, err
	}
	n.name = cmp.Or(name, n.p.Addr())
	n.rate.n = n
	n.p.SetGate(func(request []string) proxy.Fate { n.tokens.add(request); return proxy.Forward })
	n.p.OnSpent(func() { n.board.Changed(effect.Network, true) })
	if err := n.Start(ctx, Kept); err != nil {
		return nil, errors.Join(err, n.close(ctx))
	}
	return n, nil
}

// Name returns the node's address as host:port.
func (n *node) Name() string { return n.name }

// Board returns the faults that are in effect.
func (n *node) Board() *effect.Board { return &n.board }

func (n *node) err(what string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("chaos: node %s: %s: %w", n.name, what, err)
}

var (
	errDown   = errors.New("it is down")
	errFrozen = errors.New("it is frozen")
	errClosed = errors.New("it is closed")
)

// upLocked returns an error if the server cannot execute commands.
func (n *node) upLocked() error {
	switch {
	case n.closed:
		return errClosed
	case n.dead || n.exitedLocked():
		return errDown
	case n.frozen:
		return errFrozen
	}
	return nil
}

// exitedLocked reports whether the server has exited unexpectedly.
func (n *node) exitedLocked() bool {
	e, ok := n.s.(*server.Process)
	return ok && !n.dead && e.HasExited()
}

// Crash kills the server, even if it is frozen.
func (n *node) Crash(ctx context.Context) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.dead {
		return n.err("crash", errDown)
	}
	return n.crashLocked(ctx)
}

func (n *node) crashLocked(ctx context.Context) error {
	n.p.SetDown(true)
	if err := n.s.Crash(ctx); err != nil {
		n.p.SetDown(false)
		return n.err("crash", err)
	}
	n.dead, n.frozen = true, false
	n.p.Stall(false)
	n.board.End(effect.Stopped)
	return nil
}

// Start restarts the server, in the condition that Suffer set last. It does nothing if the server
// runs.
func (n *node) Start(ctx context.Context, with Memory) error { return n.start(ctx, with, false) }

// promoteReplica is Start for a [Failover]. No client reaches the server before it shows the promotion.
func (n *node) promoteReplica(ctx context.Context) error {
	err := n.start(ctx, Older, true)
	if !errors.Is(err, server.ErrNoSnapshot) {
		return err
	}
	if err = n.start(ctx, Empty, true); err == nil {
		n.board.EndKeys()
	}
	return err
}

func (n *node) start(ctx context.Context, with Memory, promote bool) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case n.closed:
		return n.err("start", errClosed)
	case n.exitedLocked():
		if err := n.crashLocked(ctx); err != nil {
			return err
		}
	case !n.dead:
		return nil
	}
	if err := n.startServer(ctx, with); err != nil {
		return n.err("start", err)
	}
	if promote {
		if err := n.s.Promote(ctx); err != nil {
			return n.err("promote", errors.Join(err, n.s.Crash(ctx)))
		}
	}
	n.dead = false
	if err := n.sufferLocked(ctx, n.condition); err != nil {
		n.dead = true
		return n.err("start", errors.Join(err, n.s.Crash(ctx)))
	}
	n.p.SetDown(false)
	n.startedWith.Store(uint32(with))
	n.isPromoted.Store(promote)
	n.board.End(effect.Down)
	return nil
}

func (n *node) startServer(ctx context.Context, with Memory) (err error) {
	switch with {
	case Empty:
		err = n.s.Erase()
	case Older:
		err = n.s.Restore()
	case Kept:
	default:
		err = ErrUnsupported
	}
	if err != nil {
		return err
	}
	return n.s.Start(ctx)
}

// Remember saves the state that a Start with Older restores.
func (n *node) Remember(ctx context.Context) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := n.upLocked(); err != nil {
		return n.err("remember", err)
	}
	return n.err("remember", n.s.Remember(ctx))
}

// Freeze stops the server. Connections stay open, new ones are accepted, and requests wait.
func (n *node) Freeze(context.Context) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.dead {
		return n.err("freeze", errDown)
	}
	if n.frozen {
		return nil
	}
	return n.err("freeze", n.freezeLocked(true))
}

// Thaw continues the server, which then executes the waiting requests. It does nothing if the
// server is not frozen.
func (n *node) Thaw(context.Context) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.frozen {
		return nil
	}
	return n.err("thaw", n.freezeLocked(false))
}

func (n *node) freezeLocked(on bool) error {
	if f, ok := n.s.(*server.Process); !ok {
		n.p.Stall(on)
	} else if err := f.Freeze(on); err != nil {
		return err
	}
	n.frozen = on
	n.board.End(effect.Stopped)
	return nil
}

// Trouble replaces the network faults.
func (n *node) Trouble(_ context.Context, t Trouble) error {
	n.board.Changed(effect.Network, t == Trouble{})
	n.p.SetFaults(proxy.Faults(t))
	return nil
}

// JumpClock subtracts the jump from the TTL of each key.
func (n *node) JumpClock(ctx context.Context, by time.Duration) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := n.upLocked(); err != nil {
		return n.err("jump clock", err)
	}
	return n.err("jump clock", n.s.Jump(ctx, by))
}

// Do runs a command, bypassing the proxy. For a missing key it returns nil.
func (n *node) Do(ctx context.Context, args ...any) (any, error) {
	n.mu.RLock()
	defer n.mu.RUnlock()
	err := n.upLocked()
	if err == nil {
		err = n.s.Permits(args)
	}
	if err != nil {
		return nil, n.err("do", err)
	}
	v, err := n.s.Admin().Do(ctx, args...).Result()
	if errors.Is(err, redis.Nil) {
		return nil, nil
	}
	if _, existing := n.s.(*server.Existing); existing && server.IsForbidden(err) {
		err = fmt.Errorf("%w: %w", ErrUnsupported, err)
	}
	return v, n.err("do", err)
}

func (n *node) close(ctx context.Context) error {
	n.rate.drift(0)
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		return nil
	}
	n.p.Close()
	n.dead, n.frozen, n.closed = true, false, true
	return n.err("close", n.s.Close(ctx))
}
