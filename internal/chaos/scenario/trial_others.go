package scenario

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/invariant"
	"github.com/lilith/distlock/internal/scripts"
)

// This file has what other callers do during a trial.

// compete makes one attempt for a key, of any kind and by either client. A lease that it gets stays.
func (t *trial) compete() {
	a, key, x := pick(t, t.clients[:]...), pick(t, t.keys...), t.drawTerms(false)
	isFree := !t.isBlocked(x, key)
	if !isFree && x.permits == 1 && !x.shared && t.oneIn(3) {
		t.findsBusy(a, key)
		return
	}
	t.raiseCounter(key)
	f := t.aim(a)
	h, err := a.TryAcquire(f.context(t.ctx), key, x.options()...)
	f.lift()
	if err != nil && isFree && (f == nil || t.oneIn(2)) { // an earlier key may still be on its way out
		h, err = a.WaitForLock(t.ctx, key, settling, x.options()...)
		if errors.Is(err, distlock.ErrHeld) {
			t.late(invariant.TrueResults, settling, "%s was told that %q is held, when it was free (%v)", a.name, key, x)
		}
		t.works(err, "an acquisition")
	}
	if err != nil {
		t.step("%s does not get %q (%v): %s", a.name, key, x, history.OutcomeOf(err))
		return
	}
	t.admit(a, key, h, x)
}

// works ends the trial if a call that has met no fault has failed.
func (t *trial) works(err error, what string) {
	if err == nil || errors.Is(err, distlock.ErrRejected) || t.brief {
		t.must(err, what)
		return
	}
	t.late(invariant.Recovery, t.cfg.NodeTimeout, "%s failed without a fault (%s)", what, history.OutcomeOf(err))
}

// findsBusy checks that a call of Once or of DoAll that may not wait fails on a key that is held.
func (t *trial) findsBusy(a *actor, key string) {
	if t.oneIn(3) && !t.brief {
		t.leavesTheQueue(key)
		return
	}
	name, ran := pick(t, "Once", "DoAll"), false
	var err error
	if name == "Once" {
		ran, err = a.Once(t.ctx, key, time.Minute, func(context.Context) error { return errJob }, distlock.WithWait(0))
	} else {
		inGroup := func(context.Context, *distlock.Group) error { ran = true; return nil }
		err = a.DoAll(t.ctx, []string{"a", "b", "c"}, inGroup, distlock.WithWait(0))
	}
	t.step("%s of %s on %q returns: %s", name, a.name, key, history.OutcomeOf(err))
	switch {
	case !t.isIntact():
	case ran:
		t.violated(invariant.OneHolder, "%s ran its work although %q was held", name, key)
	case err == nil:
		t.violated(invariant.OneSuccess, "%s returned no error although %q was held, and no work had succeeded", name, key)
	}
}

// leavesTheQueue checks that the end of its context wakes a caller that would not ask again for a minute.
func (t *trial) leavesTheQueue(key string) {
	usual := t.cfg
	t.cfg.RetryDelay, t.cfg.MaxRetryDelay = time.Minute, time.Minute
	a := t.newcomer("sleeper")
	t.cfg = usual
	j := a.queue(withDo, key)
	t.sleep(30 * time.Millisecond)
	j.cancel()
	if !t.await(settling, func() bool { return isClosed(j.returned) }) {
		t.late(invariant.BoundedCalls, settling, "a waiter did not return when its context was cancelled")
	}
	if isClosed(j.started) && t.isIntact() {
		t.violated(invariant.OneHolder, "Do ran its work although %q was held", key)
	}
}

// release releases a lease that is not the call's.
func (t *trial) release(l *holding) {
	t.held = slices.DeleteFunc(t.held, func(x *holding) bool { return x == l })
	err := l.Release(t.ctx)
	t.step("%s releases %q: %s", l.by.name, l.Key(), history.OutcomeOf(err))
	if errors.Is(err, distlock.ErrUnavailable) && t.oneIn(2) {
		if err = t.repeat("Release", func() error { return l.Release(t.ctx) }); err == nil {
			t.checkReleased(l)
		}
	}
	if errors.Is(err, distlock.ErrLost) {
		t.late(invariant.TrueResults, settling, "the release of a lease that was held returned ErrLost")
	}
	if l.IsHeld() || l.Extend(t.ctx, 0) == nil {
		t.violated(invariant.SafeExtension, "the lease on %q went on after its release", l.Key())
	}
}

// checkReleased checks that a release that has succeeded has not left the key to the clean-up.
func (t *trial) checkReleased(l *holding) {
	if have := t.nodesWith(l); have.len() >= t.quorum {
		t.late(invariant.TrueResults, settling, "the release of %q succeeded, but %v still have the key", l.Key(), have)
	}
}

// meetData asks for a lock whose key, or that of its counter, has data of the program. No call may change that.
func (t *trial) meetData() {
	if t.setup.Existing { // the data does not expire, and needs further permissions
		return
	}
	a, value := pick(t, t.clients[:]...), uuid.NewString()
	name := "data-" + value
	key, isLock := t.cfg.KeyPrefix+name, t.oneIn(2)
	if !isLock {
		key, value = scripts.FenceKey(key), "42"
	}
	kind := pick(t,
		[2][]any{{"set", key, value}, {"get", key}},
		[2][]any{{"hset", key, value, 1}, {"hget", key, value}},
		[2][]any{{"zadd", key, 1, value}, {"zrange", key, 0, -1}})
	read := func(node int) string { return fmt.Sprint(t.do(node, "pttl", key), t.do(node, kind[1]...)) }
	for i := range t.n {
		t.do(i, kind[0]...)
	}
	before := read(0)
	h, err := a.TryAcquire(t.ctx, name, pick(t, distlock.WithShared(), distlock.WithPermits(1)))
	_ = h.Release(t.ctx) // only the data matters
	_, resumed := a.Resume(t.ctx, distlock.Info{Key: name, Token: value})
	t.step("%s asks for a key with data of %s: %s", a.name, kind[0][0], history.OutcomeOf(err))
	if isLock && (err == nil || resumed == nil) {
		t.violated(invariant.ForeignData, "%s got a lease on a key that has the program's data", a.name)
	}
	for i := range t.n {
		if read(i) != before {
			t.violated(invariant.ForeignData, "the program's data on node %d was changed", i)
		}
	}
}
