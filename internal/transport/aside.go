package transport

import (
	"cmp"
	"context"
	"errors"
	"io"
	"math/bits"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/scripts"
)

// An Aside runs scripts that change nothing on one server, past the lanes and the pools. It is for a question that the library
// repeats on its own, and that no caller waits for. Such a question must do no harm in an outage:
//
//   - It has a connection of its own. In a stall, no login succeeds, so a release needs the idle connection of the pools.
//   - It gets no copy and no probe, and tells the lanes nothing about the server.
//   - The client's Limiter does not see it. The client's hooks do, but see it fail only in a dial or a refused login.
//
// The zero value is ready to use, and its methods are safe for concurrent use.
type Aside struct {
	mu       sync.Mutex
	idle     ownConn // nil if there is none
	uses     int     // counts the changes of idle
	failures uint    // in a row
	isInVain bool    // the latest connection was accepted, but got no answer

	isClientClosed atomic.Bool
}

// An ownConn is a connection outside the pools.
type ownConn interface {
	Process(context.Context, redis.Cmder) error
	io.Closer
}

// asideIdleTime is how long an Aside keeps a connection that it does not use. It is short, because a program may
// close none of its Lockers.
const asideIdleTime = 1500 * time.Millisecond

var errInVain = errors.New("the server accepts connections, but does not answer")

// Run runs e with the values of ctx, and waits as long as the client does. The end of stop closes its connection. mayHang
// means that an earlier request still waits. If the server of the script's key is not known, Run has to use the program's
// client like any other command.
//
// If the server refuses e because its Cluster is down, Run returns that error with the answer to e without its keys.
func (a *Aside) Run(ctx, stop context.Context, c *Client, e scripts.Eval, mayHang bool) (any, error) {
	if a.isClientClosed.Load() {
		return nil, redis.ErrClosed
	}
	ctx, cancel := context.WithCancel(detach(ctx))
	defer cancel()
	defer context.AfterFunc(stop, cancel)()
	server, err := c.ServerOf(e.Key())
	if err != nil {
		return nil, err
	}
	if server == nil || c.RenamesKeys() {
		return Run(ctx, c, e)
	}
	var answer any
	conn := a.swap(nil)
	if conn != nil {
		answer, err = a.runOn(ctx, conn, e, false)
	}
	if conn == nil || stateAfter(err) == health.Unreachable && ctx.Err() == nil { // A server that has closed the connection may be back already.
		conn, err = server.connect(ctx, min(c.ReadTimeout(server), maxNewConnectionTime), mayHang || a.needsPingFirst())
		a.isClientClosed.Store(errors.Is(err, redis.ErrClosed) && ctx.Err() == nil) // stop closes only the connection
		if err == nil {
			answer, err = a.runOn(ctx, conn, e, true) // A new server lacks the script.
		}
	}
	if a.noteResult(err) {
		c.ReloadSlots()
	}
	if c.Type != c.InnerType && redis.IsPermissionError(err) { // The program's wrapper may rename the key.
		return Run(ctx, c, e)
	}
	return answer, err
}

// runOn runs e on conn, which it then keeps or closes.
func (a *Aside) runOn(ctx context.Context, conn ownConn, e scripts.Eval, withSource bool) (any, error) {
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	answer, err := runScript(ctx, conn.Process, e, withSource)
	if redis.IsClusterDownError(err) {
		answer, _ = runScript(ctx, conn.Process, e.WithoutKeys(), false)
	}
	a.keep(conn, cmp.Or(err, ctx.Err()))
	return answer, err
}

// Run runs e like any other command of the program, past the lanes. It waits as long as the client does.
func Run(ctx context.Context, c Commander, e scripts.Eval) (any, error) {
	return runScript(detach(ctx), c.Process, e, false)
}

func runScript(ctx context.Context, process func(context.Context, redis.Cmder) error, e scripts.Eval, withSource bool) (any, error) {
	cmd := &command{Cmd: *redis.NewCmd(ctx, e.Command(nil, withSource)...)}
	cmd.SetFirstKeyPos(scripts.FirstKey)
	cmd.settle(process(ctx, cmd))
	if !withSource && isScriptMissing(cmd.Err()) {
		return runScript(ctx, process, e, true)
	}
	return cmd.Result()
}

// swap makes conn, which may be nil, the idle connection, and returns the previous one.
func (a *Aside) swap(conn ownConn) (previous ownConn) {
	a.mu.Lock()
	defer a.mu.Unlock()
	previous, a.idle, a.uses = a.idle, conn, a.uses+1
	if uses := a.uses; conn != nil {
		time.AfterFunc(asideIdleTime, func() { a.closeIf(func() bool { return a.uses == uses }) })
	}
	return previous
}

// keep keeps conn for the next script, unless the previous one has ended with an error. Even after an error reply, a new
// connection may lead to a better server.
func (a *Aside) keep(conn ownConn, err error) {
	if err == nil {
		conn = a.swap(conn)
	}
	if conn != nil {
		_ = conn.Close()
	}
}

// Close closes the idle connection. A later Run opens a new one.
func (a *Aside) Close() { a.closeIf(func() bool { return true }) }

// closeIf closes the idle connection if isDue, which is called with the mutex held, returns true.
func (a *Aside) closeIf(isDue func() bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.idle != nil && isDue() {
		_ = a.idle.Close()
		a.idle = nil
	}
}

// noteResult records the result of Run, and reports whether a Cluster may have the key at another address. Each reload of
// its slots may be a failure for the Limiter of a node, so an outage gets few.
//
// The slots are reloaded each time the length of the outage has doubled. So a master without
// replicas that returns at another address may be noticed late.
func (a *Aside) noteResult(err error) (mustReloadSlots bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.failures++
	if err == nil {
		a.failures = 0
	}
	if op, _ := errors.AsType[*net.OpError](err); !errors.Is(err, errInVain) {
		a.isInVain = err != nil && !IsAnswer(err) && (op == nil || op.Op != "dial")
	}
	_, isMoved := redis.IsMovedError(err)
	return isMoved || a.hasDoubled(4)
}

// needsPingFirst reports whether the last connection was accepted but never answered. Hooks would
// count each further login as a success, and the program's circuit breaker would never open. So the
// next login waits until acceptsInVain has had an answer. That answer never comes if a dial hook adds
// TLS, so a long outage gets a few logins anyway.
func (a *Aside) needsPingFirst() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.isInVain && !a.hasDoubled(128)
}

// hasDoubled reports whether the failures have just reached first, which is a power of two, or have doubled since.
func (a *Aside) hasDoubled(first uint) bool {
	return a.failures >= first && bits.OnesCount(a.failures) == 1
}
