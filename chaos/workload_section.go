package chaos

import (
	"context"
	"time"

	"github.com/lilith/distlock"
)

// work is the critical section. It opens the fenced resource, reads both resources, waits, and
// writes both. In one of five sections the lease expires first. The worker then stops if it checks
// the lease, and writes too late if it does not.
func (w *worker) work(ctx context.Context, h *distlock.Handle) {
	opened := w.open(h)
	w.env.read(w.number, h.Key())
	overruns, checksLease := w.oneIn(5), w.oneIn(2)
	switch {
	case overruns:
		w.overrun(ctx, h)
	case !w.oneIn(3):
		w.sleep(ctx, w.randomUpTo(h.Info().TTL/4))
		for range 1 + w.rand.IntN(3) {
			w.extend(ctx, h)
			w.sleep(ctx, w.randomUpTo(h.Info().TTL/12))
		}
	case w.oneIn(4): // long enough for several renewals
		w.sleep(ctx, w.randomUpTo(w.Config.TTL/3))
	default:
		w.sleep(ctx, w.randomUpTo(h.Info().TTL/8))
	}
	if checksLease && !h.IsHeld() {
		return
	}
	if opened {
		w.write(h)
	}
	w.add(h)
}

// overrun waits until the lease is over, and a little longer. A renewed lease is kept for one
// default TTL at most.
func (w *worker) overrun(ctx context.Context, h *distlock.Handle) {
	limit := time.Now().Add(w.Config.TTL)
	for h.IsHeld() && time.Now().Before(limit) && ctx.Err() == nil {
		left := min(time.Until(h.ValidUntil()), time.Until(limit))
		w.sleep(ctx, max(left, time.Millisecond))
	}
	w.sleep(ctx, w.randomUpTo(w.Config.TTL/4))
}

// extend extends the lease. Its TTL differs from the lease's, so that onExtended can tell it from a
// concurrent renewal.
func (w *worker) extend(ctx context.Context, h *distlock.Handle) {
	ttl := w.randomTTL(0.2, 1)
	if ttl == h.Info().TTL {
		ttl -= time.Millisecond
	}
	o := Op{Kind: OpExtend, Key: h.Key(), Token: h.Token(), Fencing: h.FencingToken(), TTL: ttl, Bound: w.callBound()}
	w.begin(&o)
	w.setRequestedTTL(h.Token(), ttl)
	err := h.Extend(ctx, ttl)
	w.setRequestedTTL(h.Token(), 0)
	o.Until = w.until(h)
	w.end(o, err)
}

// open shows the fencing token to the fenced resource and reads it.
func (w *worker) open(h *distlock.Handle) (ok bool) {
	o := Op{Kind: OpOpen, Key: h.Key(), Token: h.Token(), Fencing: h.FencingToken()}
	w.begin(&o)
	w.env.waitUnpaused()
	o.Value, ok = w.env.open(w.number, h.Key(), h.Token(), h.FencingToken())
	if !ok {
		o.Outcome = Stale
	}
	w.end(o, nil)
	return ok
}

// write writes to the fenced resource. A pause at waitUnpaused falls between the last check of the
// lease and the write, where only the fencing token protects the resource.
func (w *worker) write(h *distlock.Handle) {
	o := Op{Kind: OpWrite, Key: h.Key(), Token: h.Token(), Fencing: h.FencingToken(), Value: w.value()}
	w.begin(&o)
	w.env.waitUnpaused()
	if !w.env.write(w.number, h.Key(), h.Token(), h.FencingToken(), o.Value) {
		o.Outcome = Stale
	}
	w.end(o, nil)
}

// add writes back what the worker read from the unfenced resource, with a value appended.
func (w *worker) add(h *distlock.Handle) {
	o := Op{Kind: OpAdd, Key: h.Key(), Token: h.Token(), Fencing: h.FencingToken(), Value: w.value()}
	w.begin(&o)
	w.env.waitUnpaused()
	w.env.put(w.number, h.Key(), o.Value)
	w.end(o, nil)
}

// value returns a number that is unique in the run.
func (w *worker) value() int64 {
	w.values++
	return int64(w.Index+1)<<44 | int64(w.number)<<40 | int64(w.Life)<<24 | w.values
}
