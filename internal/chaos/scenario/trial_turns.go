package scenario

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/chaos/invariant"
	"github.com/lilith/distlock/internal/chaos/proxy"
)

// A turn is a call that waits for the key of a trial. Its result is set before it is sent on a channel.
type turn struct {
	by *actor
	terms
	cancel context.CancelFunc
	h      *distlock.Handle
	err    error
}

// takeTurns is a trial in which callers of both clients get one key, or its permits, in quick succession. Only a
// young lease is handed over within its Locker, so the keys are not read after each grant.
func (t *trial) takeTurns(withFaults bool) {
	if !t.setup.Existing && !t.cfg.NoFencing && !t.oneIn(3) { // so that the clocks do not order the tokens
		// A Locker proposes its last token plus one only if that is less than a second ahead.
		ahead, nodes := time.Now().Add(pick(t, time.Minute, 900*time.Millisecond)).UnixMicro(), t.drawSomeNodes()
		for i := range t.n {
			if nodes.has(i) {
				t.setCounter("a", i, ahead)
			}
		}
	}
	const turns = 10
	callers := pick(t, 1, max(t.permits, 1)+1, t.permits+4, t.permits+4) // that hold or wait at a time
	granted := make(chan *turn, turns)
	var waiting []*turn
	isBlocked := func(w *turn) bool { return t.isBlocked(w.terms, "a") }
	for left := turns; left > 0 || len(waiting) > 0; {
		switch {
		case len(granted) > 0 || len(waiting) > 0 && !slices.ContainsFunc(waiting, isBlocked):
			next := t.awaitTurn(granted)
			waiting = slices.DeleteFunc(waiting, func(w *turn) bool { return w == next })
		case left > 0 && len(t.held)+len(waiting) < callers:
			waiting, left = append(waiting, t.lineUp(granted)), left-1
		case withFaults && len(waiting) > 1 && t.oneIn(6):
			t.cancelInFlight(waiting[0], granted)
		default:
			l := pick(t, t.held[len(t.held)-1], pick(t, t.held...))
			if t.fault.lift(); withFaults && t.oneIn(2) {
				t.aim(pick(t, l.by, l.by, pick(t, t.clients[:]...)))
			}
			t.release(l)
		}
	}
	t.fault.lift()
}

// lineUp lets a client wait for the key.
func (t *trial) lineUp(granted chan<- *turn) *turn {
	w := &turn{by: pick(t, t.clients[:]...), terms: t.drawTerms(false)}
	t.step("%s asks for %q (%v)", w.by.name, "a", w.terms)
	ctx, cancel := context.WithCancel(t.ctx)
	w.cancel = cancel
	t.background.Go(func() {
		w.h, w.err = w.by.WaitForLock(ctx, "a", forever, w.options()...)
		granted <- w
	})
	t.sleep(2 * time.Millisecond)
	return w
}

// cancelInFlight cancels a call when its client sends a request, which is likely that of the call.
func (t *trial) cancelInFlight(w *turn, granted <-chan *turn) {
	t.fault.lift()
	t.step("the first caller of %s gives up", w.by.name)
	w.by.setFate(func(request) proxy.Fate { w.cancel(); return proxy.Forward })
	t.await(t.cfg.MaxRetryDelay, func() bool { return len(granted) > 0 })
	w.by.setFate(nil)
	if w.cancel(); !t.await(settling, func() bool { return len(granted) > 0 }) {
		t.late(invariant.BoundedCalls, settling, "a waiter did not return when its context was cancelled")
	}
}

// awaitTurn admits the next caller that gets the key, or has given up.
func (t *trial) awaitTurn(granted <-chan *turn) (w *turn) {
	select {
	case w = <-granted:
	case <-time.After(settling):
		t.late(invariant.Recovery, settling, "no caller that waited got %q when it was free", "a")
	}
	if errors.Is(w.err, context.Canceled) {
		return w
	}
	t.works(w.err, "a wait")
	if t.enrol(w.by, "a", w.h, w.terms); t.oneIn(3) {
		t.audit()
	}
	return w
}
