package workload

import (
	"context"
	"slices"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/history"
)

// acquire calls TryAcquire, Acquire or WaitForLock. It works under the lease, and then releases it or
// leaves it to another worker.
func (w *worker) acquire(long bool) {
	keys := w.env.Keys().Locks
	key := w.drawKey(keys)
	o, opts := w.drawTerms()
	opts = slices.Concat(opts, w.drawRenewal(o.TTL), w.drawSharing(key, &o))
	deadline := w.between(o.TTL, 4*o.TTL)
	// Only callers of one key give up early. For I9, such a call must not be the only one for its key.
	if key == keys[0] && w.oneIn(6) {
		deadline = w.between(0, w.config.Locker.NodeTimeout)
		if !long {
			deadline /= 16 // so that it often ends during the attempt
		}
	}
	wait, try := deadline, w.locker.Acquire
	switch {
	case w.oneIn(3), !long && w.oneIn(2): // retries cost as much processor time as leases
		wait, try = 0, w.locker.TryAcquire
	case w.oneIn(2):
		timeout := w.patience(0, 3*o.TTL, long)
		wait = min(deadline, timeout)
		try = func(ctx context.Context, key string, opts ...distlock.Option) (*distlock.Handle, error) {
			return w.locker.WaitForLock(ctx, key, timeout, opts...)
		}
	}
	o.Bound = w.config.acquireBound(key, o.Permits, wait)
	c := w.beginCall(o, key.Name)
	c.mayWait = wait > 0
	ctx, cancel := context.WithTimeout(c.ctx, deadline)
	defer cancel()
	h, err := try(ctx, key.Name, opts...)
	if err == nil {
		w.useLease(c.receive(h, nil), long)
	}
	c.finish(err)
}

// resume continues a lease that another worker has detached, usually one of another client.
func (w *worker) resume(moved *Moved) {
	info := moved.Info
	o, opts := history.Op{TTL: info.TTL, Grace: moved.Grace}, []distlock.Option{distlock.WithGrace(moved.Grace)}
	if w.config.Varied && w.oneIn(2) {
		o, opts = w.drawTerms()
		opts = append(opts, distlock.WithTTL(o.TTL))
	}
	o.Token, o.Resumed, o.Bound = info.Token, true, w.config.callBound()
	opts = append(opts, w.drawRenewal(o.TTL)...)
	c := w.beginCall(o, info.Key)
	h, err := w.locker.Resume(c.ctx, info, opts...)
	if err == nil {
		w.useLease(c.receive(h, nil), w.oneIn(w.config.LongOneIn))
	}
	c.finish(err)
}

// useLease works under a lease that the worker must end itself.
func (w *worker) useLease(l *lease, long bool) {
	w.work(l, w.drawHold(l.ttl, long), long)
	if !l.shared && l.permits <= 1 && w.oneIn(10) && l.detach() {
		w.ask(Request{Kind: offerLease, Lease: &Moved{Info: l.handle.Info(), Grace: l.grace}})
		return
	}
	w.release(l)
}

// release calls Release, and sometimes calls it again.
func (w *worker) release(l *lease) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(l.call.ctx))
	defer cancel()
	if w.oneIn(4) {
		cancel() // Release must work with a context that has ended
	}
	err := l.release(ctx)
	for history.OutcomeOf(err) == history.Unavailable && w.oneIn(2) { // as the documentation recommends
		w.sleep(w.between(0, time.Millisecond))
		err = l.release(ctx)
	}
	if w.oneIn(6) {
		_ = l.release(ctx) // recorded
	}
}

// do calls Do.
func (w *worker) do(long bool) {
	key := w.drawKey(w.env.Keys().Locks)
	o, opts := w.drawTerms()
	wait := w.patience(0, 3*o.TTL, long)
	opts = append(append(opts, w.drawSharing(key, &o)...), distlock.WithWait(wait))
	o.Bound = w.config.acquireBound(key, o.Permits, wait)
	c := w.beginCall(o, key.Name)
	c.finish(w.locker.Do(c.ctx, key.Name, func(ctx context.Context) error {
		if l := c.receiveFrom(ctx); l != nil {
			w.work(l, w.drawHold(l.ttl, long), long)
			l.expectRelease()
		}
		return nil
	}, opts...))
}

// lockGroup calls DoAll or AcquireAll for up to three keys.
func (w *worker) lockGroup(long bool) {
	all := w.env.Keys().Locks
	var keys []string
	for _, i := range w.rand.Perm(len(all))[:min(len(all), 2+w.rand.IntN(2))] {
		keys = append(keys, all[i].Name)
	}
	o, opts := w.drawTerms()
	wait := w.patience(0, 3*o.TTL, long)
	opts = append(opts, distlock.WithWait(wait))
	o.Grouped, o.Bound = true, w.config.groupBound(wait)
	renewed := w.oneIn(2) // by DoAll
	brief := renewed && len(keys) > 1 && w.config.Repeatable
	c := w.beginCall(o, keys...)
	work := func(ctx context.Context, g *distlock.Group) error {
		var leases []*lease
		for _, key := range slices.Sorted(slices.Values(keys)) {
			leases = append(leases, c.receive(g.Handle(key), ctx.Done()))
		}
		hold := w.drawHold(o.TTL, long) / time.Duration(len(leases))
		if brief {
			hold = w.between(0, o.TTL/20)
		}
		for _, l := range leases {
			w.work(l, hold, long && !brief)
		}
		for _, l := range leases {
			l.expectRelease()
		}
		return nil
	}
	if renewed {
		c.finish(w.locker.DoAll(c.ctx, keys, work, opts...))
		return
	}
	g, err := w.locker.AcquireAll(c.ctx, keys, opts...)
	if err == nil {
		ctx, cancel := g.Context(c.ctx)
		defer cancel()
		_ = work(ctx, g)
		_ = g.Release(c.ctx) // the hooks record the result for each lease
	}
	c.finish(err)
}

// drawKey draws one of keys. It prefers those with permits or readers, which need several callers at once.
func (w *worker) drawKey(keys []Key) Key {
	if w.config.Varied && w.oneIn(3) {
		if used := w.keysInUse(keys); len(used) > 0 {
			keys = used
		}
	}
	isPlain := func(k Key) bool { return k.Permits == 0 && !k.Readers }
	if others := slices.DeleteFunc(slices.Clone(keys), isPlain); len(others) > 0 && len(others) < len(keys) && w.oneIn(5) {
		keys = others
	}
	return keys[w.rand.IntN(len(keys))]
}

// drawTerms draws the TTL and the grace of a lease. It returns the acquisition and its options.
func (w *worker) drawTerms() (o history.Op, opts []distlock.Option) {
	o.TTL = w.config.Locker.TTL
	if w.oneIn(2) {
		longest := []time.Duration{o.TTL / 2, w.config.LongestTTL}[w.rand.IntN(2)]
		o.TTL = w.between(max(o.TTL/8, 20*time.Millisecond), longest).Truncate(time.Millisecond)
		opts = append(opts, distlock.WithTTL(o.TTL))
	}
	opts = append(opts, w.drawGrace(&o)...)
	return o, opts
}

// drawGrace draws the grace of the acquisition o, and returns the options for it.
func (w *worker) drawGrace(o *history.Op) []distlock.Option {
	if w.config.Grace == 0 || !w.oneIn(w.config.GraceOneIn) {
		return nil
	}
	o.Grace = time.Duration(float64(o.TTL) * w.config.Grace)
	if w.config.Varied {
		o.Grace = w.between(o.Grace/4, o.Grace*3/2)
	}
	return []distlock.Option{distlock.WithGrace(o.Grace)}
}

func (w *worker) drawRenewal(ttl time.Duration) []distlock.Option {
	switch w.rand.IntN(12) {
	case 0:
		return []distlock.Option{distlock.WithMaxHold(w.between(1, ttl))}
	case 1, 2, 3:
		return []distlock.Option{distlock.WithAutoExtend()}
	default:
		return nil
	}
}

// drawSharing decides whether the acquisition o asks for a permit or a shared lease, and returns the
// options for that.
func (w *worker) drawSharing(key Key, o *history.Op) []distlock.Option {
	switch {
	case key.Readers && w.rand.IntN(5) < 3:
		o.Shared = true
		return []distlock.Option{distlock.WithShared()}
	case key.Permits > 0 && !w.oneIn(8):
		o.Permits = key.Permits
		if w.oneIn(6) { // callers may disagree
			o.Permits = 1 + w.rand.IntN(key.Permits)
		}
		return []distlock.Option{distlock.WithPermits(o.Permits)}
	default:
		return nil
	}
}
