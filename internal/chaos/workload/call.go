package workload

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/recovery"
)

// A call is one call of the library that acquires locks. Hooks record its leases, because Once, Lead
// and AcquireAll also take and release leases that the worker never sees. A hook finds the call in
// the context of its event.
type call struct {
	w     *worker
	ctx   context.Context // the worker's, with the call as a value
	keys  []string
	began time.Duration

	// Only the worker's goroutine uses these fields.
	mayWait  bool // the call waits if the lock is held
	received bool // the worker has got a lease

	mu        sync.Mutex // also guards the mutable fields of the leases
	op        history.Op // the acquisition, without its result
	announced bool       // op is reported to Env.Begin; Once reports an operation of its own
	attempts  int        // failed ones since the last lease
	leases    map[string]*lease
	detours   map[string]time.Duration // by token: see noteDetour
}

// callKey leads from an event to its call. All calls share the hooks of one Locker, which get nothing of a call but its context.
type callKey struct{}

func callOf(e distlock.Event) *call { return e.Context.Value(callKey{}).(*call) }

// newCall returns a call that starts now. o has the terms of its acquisition. The caller must close it.
func (w *worker) newCall(o history.Op, keys ...string) *call {
	o.Kind, o.Key = history.OpAcquire, keys[0]
	o.Waited = w.countCalls(keys, 1) || o.Grouped
	c := &call{w: w, keys: keys, mayWait: !o.Resumed, op: w.started(o), leases: make(map[string]*lease)}
	c.began = c.op.Start
	c.ctx = context.WithValue(w.ctx, callKey{}, c)
	return c
}

func (c *call) close() { c.w.countCalls(c.keys, -1) }

// beginCall is newCall, and announces the acquisition. The caller must finish the call.
func (w *worker) beginCall(o history.Op, keys ...string) *call {
	w.env.WaitUnpaused(w.number)
	c := w.newCall(o, keys...)
	c.announced = true
	w.env.Begin(c.op)
	return c
}

// restart notes that the call's next acquisition does not start before now.
func (c *call) restart() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.op.Start = c.w.env.Now()
}

// noteDetour records how much longer the requests for a token may take because of the vote in e. The bounds allow for the
// recovery only where a node has given cause for it.
func (c *call) noteDetour(e distlock.Event) {
	var detour time.Duration
	switch {
	case errors.Is(e.Vote.Err, health.ErrJustStarted):
		detour = c.w.config.pauseTime(recovery.Pause)
	case errors.Is(e.Vote.Err, health.ErrJustPromoted):
		detour = c.w.config.pauseTime(recovery.PromotionPause)
	case e.Op != "acquire" && e.Vote.Outcome == distlock.Refused:
		detour = c.w.config.restorationTime()
	default:
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.detours == nil {
		c.detours = make(map[string]time.Duration)
	}
	c.detours[e.Token] = detour
}

// end records that the operation o of the call has ended now.
func (c *call) end(o history.Op, err error) {
	c.mu.Lock()
	for token, detour := range c.detours {
		concerns := o.Kind == history.OpAcquire || token == o.Token
		if o.Bound > 0 && concerns {
			o.Bound += detour
		}
	}
	c.mu.Unlock()
	c.w.end(o, err)
}

// finish closes the call, which has returned err. It records the last acquisition if that has failed.
func (c *call) finish(err error) {
	defer c.close()
	c.mu.Lock()
	o, attempts := c.op, c.attempts
	c.mu.Unlock()
	if c.received && (attempts == 0 || o.Grouped) {
		c.w.unavailable = 0
		return // err is about the work or the release
	}
	o.Attempts, o.Waited = attempts, o.Waited || c.mayWait
	if failure, ok := errors.AsType[*distlock.AcquisitionError](err); ok {
		o.Key, o.Attempts = failure.Key, failure.Attempts
	}
	c.end(o, err)
	switch history.OutcomeOf(err) {
	case history.Unavailable:
		c.w.unavailable++
	case history.Ended: // says nothing about the nodes
	default:
		c.w.unavailable = 0
	}
}

// onAttempt is the hook for the end of an attempt.
func onAttempt(e distlock.Event) {
	if e.Err == nil {
		return
	}
	c := callOf(e)
	c.mu.Lock()
	c.attempts++
	o, announced := c.op, c.announced
	c.mu.Unlock()
	switch {
	case o.Grouped:
		// The call's result names one key at most, but an attempt for any key may be in another's way.
		o.Key, o.Attempts, o.Start = e.Key, e.Attempt, max(o.Start, c.w.env.Now()-e.Elapsed)
		c.end(o, e.Err)
	case announced:
		c.w.env.Begin(o) // again, so that faults also meet callers that wait
	}
}

// onAcquired is the hook for the start of a lease. It precedes the first renewal.
func onAcquired(e distlock.Event) {
	c := callOf(e)
	c.mu.Lock()
	o := c.op
	l := &lease{
		call: c, key: e.Key, token: e.Token, fencing: e.FencingToken, permit: e.Permit, permits: o.Permits,
		shared: o.Shared, ttl: o.TTL, grace: o.Grace, called: o.Start, renewed: c.w.env.Now(),
	}
	c.leases[e.Token] = l
	c.attempts, c.op.Waited = 0, true // a further acquisition of the call has waited for this lease
	c.mu.Unlock()
	o.Key, o.Token, o.Fencing, o.Permit, o.Attempts = e.Key, e.Token, e.FencingToken, e.Permit, e.Attempt
	o.Until = l.until(e.ValidUntil, o.TTL)
	c.end(o, nil)
}

// lease returns the call's lease with the given token, or nil.
func (c *call) lease(token string) *lease {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.leases[token]
}

// receive returns the lease of a handle that the call has given to the worker, and starts to watch
// it. cancelled, if not nil, is the Done of a context that must end with the lease.
func (c *call) receive(h *distlock.Handle, cancelled <-chan struct{}) *lease {
	l := c.lease(h.Token())
	l.handle, c.received = h, true
	c.w.watchers.Go(func() { l.watch(cancelled) }) // worker.run waits for it
	return l
}

// receiveFrom is receive for the function of Do, Once or Lead. If ctx does not come from a lease, it
// records that and returns nil.
func (c *call) receiveFrom(ctx context.Context) *lease {
	if h := distlock.FromContext(ctx); h != nil {
		return c.receive(h, ctx.Done())
	}
	c.received = true
	c.w.end(c.w.started(history.Op{Kind: history.OpSignal, Key: c.keys[0]}), errors.New("the work got a context without its lease"))
	return nil
}
