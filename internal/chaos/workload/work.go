package workload

import (
	"time"

	"github.com/lilith/distlock/chaos/history"
)

// drawHold returns how long a worker keeps a lease with the given TTL. One in four long holds lasts
// until the lease has expired, or nearly so, unless it is extended.
func (w *worker) drawHold(ttl time.Duration, long bool) time.Duration {
	switch {
	case !long && ttl < w.config.Locker.TTL/4 && w.oneIn(5):
		return w.between(ttl, 3*ttl) // a short lease is overrun, or renewed, at little cost
	case !long:
		return w.between(0, ttl/100)
	case w.oneIn(4):
		return w.between(ttl*3/4, ttl*3/2)
	default:
		return w.between(0, ttl*3/4)
	}
}

// work is the critical section. It opens the fenced resource, reads the unfenced one, keeps the lease
// for the given time, and writes both. If the lease has ended by then, a worker that checks it stops,
// and one that does not writes too late. A reader only keeps its lease.
func (w *worker) work(l *lease, hold time.Duration, long bool) {
	if l.shared {
		w.hold(l, hold, long)
		return
	}
	opened := !w.config.Locker.NoFencing && w.access(l, history.OpOpen, long)
	w.ask(Request{Kind: readList, Key: l.key, Permit: l.permit})
	w.hold(l, hold, long)
	if w.oneIn(2) && !l.handle.IsHeld() {
		return
	}
	if opened {
		w.access(l, history.OpWrite, long)
	}
	w.access(l, history.OpAdd, false)
}

// hold keeps the lease for d, and may extend it halfway.
func (w *worker) hold(l *lease, d time.Duration, long bool) {
	w.audit(l)
	w.sleep(d / 2)
	extends := long && w.oneIn(3) || !long && w.oneIn(8)
	if extends {
		l.extend(w.between(l.ttl/2, w.config.LongestTTL).Truncate(time.Millisecond))
	}
	w.sleep(d / 2)
	if extends || d > l.ttl/4 { // a renewal may have moved the end
		w.audit(l)
	}
}

// audit has the end of a lease compared with the expiry of its keys. The worker does not release it meanwhile.
func (w *worker) audit(l *lease) {
	if w.config.Varied {
		until := l.handle.ValidUntil()
		w.ask(Request{
			Kind: Audit, Name: w.config.Name, Key: l.key, Permit: l.permit, Owner: l.token,
			Since: l.called, Until: w.env.At(until, until) + l.grace,
		})
	}
}

// access opens or writes a resource, and reports whether the resource accepted that. The request of a
// long call takes time to get there. Such a delay, or a pause, falls between the last check of the
// lease and the write, where only the fencing token protects the resource.
func (w *worker) access(l *lease, kind history.OpKind, long bool) bool {
	o := l.op(kind)
	o.Permit = l.permit
	if kind != history.OpOpen {
		o.Value = w.nextValue()
	}
	o = w.begin(o)
	var delay time.Duration
	switch {
	case long && w.oneIn(20):
		delay = w.between(0, l.ttl)
	case long:
		delay = w.between(50*time.Microsecond, 2*time.Millisecond)
	}
	w.sleep(delay)
	reply := w.ask(Request{Kind: string(kind), Key: o.Key, Permit: o.Permit, Owner: o.Token, Fencing: o.Fencing, Value: o.Value})
	if kind == history.OpOpen {
		o.Value = reply.Value
	}
	if !reply.OK {
		o.Outcome = history.Stale
	}
	w.end(o, nil)
	return reply.OK
}

// nextValue returns a number that is unique in the run.
func (w *worker) nextValue() int64 {
	w.values++
	return int64(w.config.Index+1)<<44 | int64(w.number)<<40 | int64(w.config.Life)<<24 | w.values
}
