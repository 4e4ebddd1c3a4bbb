package scenario

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/invariant"
	"github.com/lilith/distlock/internal/chaos/phrase"
)

// This file has what a trial does between the start of its call and the end of the work.

// extend extends a lease of the call, or its whole group, by a TTL that may be longer or shorter.
// One that the nodes have not confirmed is often followed by another.
func (t *trial) extend() {
	l := pick(t, t.subject...)
	have := t.rob(l)
	if err := t.extendUnder(t.aim(l.by), l, have); errors.Is(err, distlock.ErrUnavailable) && l.robbed == 0 && t.oneIn(2) {
		t.audit()
		_ = t.extendUnder(nil, l, have) // it has judged the result
	}
}

// extendUnder makes one extension under a fault. The nodes in have had the key.
func (t *trial) extendUnder(f *fault, l *holding, have nodeSet) error {
	ttl := t.drawTTL(t.brief)
	all, extend := []*holding{l}, l.Extend
	if g := t.call.group; g != nil && t.oneIn(2) {
		all, extend = t.subject, g.Extend
	}
	before := make(map[*holding]time.Time)
	for _, l := range all {
		before[l], l.longest = l.ValidUntil(), max(l.longest, ttl)
	}
	began := time.Now()
	err := extend(f.context(t.ctx), ttl)
	f.lift()
	t.step("%s extends %q by %v: %s", l.by.name, l.Key(), ttl, history.OutcomeOf(err))
	t.judgeExtension("Extend", l, have, f, err)
	for _, l := range all {
		until := l.ValidUntil()
		if until.Before(before[l]) || err == nil && until.Before(began.Add(ttl-t.drift(ttl)-l.grace-3*time.Millisecond)) {
			t.violated(invariant.SafeExtension, "after an extension by %v, the lease on %q ends in %v",
				ttl, l.Key(), phrase.Duration(time.Until(until)))
		}
		if until.After(before[l]) && !t.brief { // a majority has confirmed the new end
			l.term, l.robbed = ttl, 0
		} else if t.brief { // the end may be that of a renewal, or of this request
			l.term = min(l.term, ttl)
		}
	}
	return err
}

// judgeExtension checks the result of a request to extend a lease whose key the nodes in have had.
func (t *trial) judgeExtension(method string, l *holding, have nodeSet, f *fault, err error) {
	isLost, hadMajority := errors.Is(err, distlock.ErrLost), have.len() >= t.quorum
	switch {
	case t.brief: // the lease may have expired meanwhile
	case err == nil && !hadMajority:
		t.late(invariant.SafeExtension, settling, "%s succeeded, although only %v had the key", method, have)
	case isLost && hadMajority:
		t.late(invariant.TrueResults, settling, "%s returned ErrLost, although %v had the key", method, have)
	case !isLost && t.n-have.len() >= t.quorum && !f.excuses():
		t.late(invariant.SafeExtension, settling, "%s did not return ErrLost, although only %v had the key", method, have)
	case isLost && l.IsHeld():
		t.violated(invariant.TimelySignal, "the lease on %q went on after %s had returned ErrLost", l.Key(), method)
	case !hadMajority:
		t.sleep(20 * time.Millisecond) // a request that sets the key would follow the answer
		if again := t.nodesWith(l) &^ have; again != 0 {
			t.late(invariant.SafeExtension, settling, "%s without a majority set the key again on %v", method, again)
		}
	case !f.excuses():
		t.works(err, method)
	}
}

// move detaches the lease of the call, and lets a client resume it on terms of its own.
func (t *trial) move() {
	c, l := &t.call, t.subject[0]
	if c.name != "Acquire" && c.name != "Resume" || c.terms.shared || c.terms.permits > 1 {
		t.extend()
		return
	}
	have := t.rob(l)
	info, err := l.Detach()
	t.works(err, "Detach")
	t.step("%s detaches %q", l.by.name, l.Key())
	if !t.await(settling, func() bool { return isClosed(t.job.returned) }) { // after its Release, which must do nothing
		t.late(invariant.TimelySignal, settling, "work under a detached lease was not told to stop")
	}
	l.isDetached = true
	t.audit()
	heir, opts := pick(t, t.clients[:]...), t.drawResume()
	l.longest = max(l.longest, c.terms.ttl)
	var j *job
	resume := func() error {
		j = heir.begin(func(ctx context.Context, locker *distlock.Locker, _ string, fn work, _ ...distlock.Option) error {
			h, err := locker.Resume(ctx, info, opts...)
			return c.workUnder(ctx, h, err, fn)
		}, l.Key())
		if !t.await(settling, j.isPastItsWait) {
			t.late(invariant.BoundedCalls, settling, "Resume did not return")
		}
		if isClosed(j.started) {
			return nil
		}
		return j.err
	}
	f := t.aim(heir)
	err = resume()
	f.lift()
	t.step("%s resumes %q (%v): %s", heir.name, l.Key(), c.terms, history.OutcomeOf(err))
	if errors.Is(err, distlock.ErrUnavailable) && !t.brief && l.robbed == 0 {
		err = t.repeat("Resume", resume)
	}
	t.judgeExtension("Resume", l, have, f, err)
	if err != nil {
		// No handle is left to release the key. Resume does that only for a lease that it finds lost.
		t.held = slices.DeleteFunc(t.held, func(x *holding) bool { return x == l })
		t.lingers = f != nil || !errors.Is(err, distlock.ErrLost)
		t.leavesNothing()
		t.pass("each result matched the keys in Redis")
	}
	if j.h.Token() != l.Token() || j.h.FencingToken() != l.FencingToken() {
		t.violated(invariant.RisingTokens, "Resume changed the tokens of the lease")
	}
	t.job, *l = j, holding{Handle: j.h, terms: c.terms, by: heir, term: c.terms.ttl, longest: l.longest}
}

// drawResume makes Resume the call of the trial, and returns its options.
func (t *trial) drawResume() []distlock.Option {
	c := &t.call
	opts := []distlock.Option{distlock.WithGrace(c.terms.grace)} // the TTL is that of the Info
	if c.name, c.limit = "Resume", 0; !t.oneIn(3) {
		c.terms.ttl = t.drawTTL(t.brief)
		c.terms.grace = pick(t, 0, c.terms.ttl/4)
		opts = c.terms.options()
	}
	if c.renews {
		opts = append(opts, distlock.WithAutoExtend())
	}
	return opts
}

// inspect checks that a lease of the call is seen by a client.
func (t *trial) inspect() {
	a, l := pick(t, t.clients[:]...), pick(t, t.subject...)
	if t.brief {
		return
	}
	if t.setup.Embedded { // other servers have the keys of other trials to scan
		var entries []distlock.Entry
		err := t.ask("List", func() (err error) { entries, err = a.List(t.ctx, ""); return err })
		isListed := func(e distlock.Entry) bool {
			return e.Key == l.Key() && (slices.Contains(e.Permits, l.Permit()) || e.Permits == nil && l.Permit() == 0)
		}
		if err == nil && !slices.ContainsFunc(entries, isListed) {
			t.late(invariant.TrueResults, settling, "List lacks the lease on %q", l.Key())
		}
	}
	if l.Permit() > 0 {
		return // Inspect sees only permit 0
	}
	f := t.aim(a)
	locked, err := a.IsLocked(t.ctx, l.Key())
	f.lift()
	if err == nil && !locked {
		t.late(invariant.TrueResults, settling, "IsLocked called %q free while it was held", l.Key())
	}
	var status distlock.Status
	err = t.ask("Inspect", func() (err error) { status, err = a.Inspect(t.ctx, l.Key()); return err })
	t.step("%s inspects %q: %s", a.name, l.Key(), history.OutcomeOf(err))
	isOwner := status.Token == l.Token() && (status.FencingToken == 0 || status.FencingToken == l.FencingToken())
	if err == nil && (!status.Locked || status.Completed || l.shared != (status.Readers > 0) || !l.shared && !isOwner) {
		t.late(invariant.TrueResults, settling, "Inspect does not describe the holder of %q", l.Key())
	}
}

// reenter calls Do with WithReentry under a lease of the call, for any kind of lease.
func (t *trial) reenter() {
	l, key, x := pick(t, t.subject...), pick(t, t.keys...), t.drawTerms(false)
	admits := key == l.Key() && l.Permit() < x.permits && (x.shared || !l.shared)
	under, cancel := l.Context(t.ctx)
	defer cancel()
	err := l.by.Do(under, key, func(ctx context.Context) error {
		if h := distlock.FromContext(ctx); h != l.Handle {
			t.admit(l.by, key, h, x)
			t.held = t.held[:len(t.held)-1] // Do releases it
		} else if !admits {
			t.violated(invariant.SafeSharing, "a call for %q (%v) ran under a lease that does not admit it", key, x)
		}
		return nil
	}, append(x.options(), distlock.WithReentry(), distlock.WithWait(0))...)
	t.step("%s reenters %q (%v): %s", l.by.name, key, x, history.OutcomeOf(err))
	if !t.brief && (!l.IsHeld() || admits && errors.Is(err, distlock.ErrHeld)) {
		t.late(invariant.TrueResults, settling, "a nested call has ended the outer lease, or was refused by it")
	}
}

// outlive lets a TTL pass. The lease must go on if it is renewed, and otherwise the work must be told in time.
func (t *trial) outlive() {
	c, l := &t.call, pick(t, t.subject...)
	ttl, isCut := c.terms.ttl, t.oneIn(3)
	// A lease that is fresh and on all nodes has to outlast a short outage, and that of a minority.
	wasEverywhere := !slices.ContainsFunc(t.subject, func(l *holding) bool {
		return t.nodesWith(l).len() < t.n || time.Until(l.ValidUntil()) < (ttl-c.terms.grace)*3/5
	})
	f := &fault{actor: l.by, effect: pick(t, loseRequests, loseReplies), nodes: t.drawNodes(t.quorum), lasts: forever}
	switch {
	case isCut && t.oneIn(2): // the renewal hangs until after the end of the lease
		f.effect, f.key, f.lasts = slowRequests, t.keyOf(l.Handle), l.longest+ttl/2
	case isCut:
		f.key = t.keyOf(l.Handle)
	case t.oneIn(2):
		f.effect, f.nodes, f.delay = slowReplies, t.drawNodes(t.n), ttl/4
	case t.oneIn(2):
		f.lasts = (ttl - c.terms.grace) * 2 / 5
	default:
		f.nodes = t.drawNodes(t.n - t.quorum)
	}
	t.impose(f)
	defer f.lift()
	latest := time.Now().Add(l.longest) // if no further renewal succeeds
	goesOn := c.renews && c.limit == 0 && !isCut
	if c.limit > 0 && !isCut {
		latest = latest.Add(c.limit)
	}
	// This loop must not call IsHeld, which would end a lease whose timer is late.
	for end := time.Now().Add(ttl); !isClosed(t.job.told) && (!goesOn || time.Now().Before(end)); {
		t.audit()
		if !goesOn && l.ValidUntil().After(latest) {
			t.late(invariant.EndsBeforeKeys, ttl, "the lease on %q was renewed when it should have ended", l.Key())
		}
		if time.Since(l.ValidUntil()) > settling {
			t.late(invariant.TimelySignal, settling, "the work of %s was not told to stop when its lease ended", c.name)
		}
		t.await(ttl/8, func() bool { return isClosed(t.job.told) })
	}
	if !isClosed(t.job.told) {
		t.step("the lease on %q has outlived its TTL", l.Key())
		return
	}
	t.step("the work is told to stop")
	first := slices.MinFunc(t.subject, func(a, b *holding) int { return a.ValidUntil().Compare(b.ValidUntil()) })
	if by := t.job.toldAt.Sub(first.ValidUntil()); by > 50*time.Millisecond {
		t.late(invariant.TimelySignal, by,
			"the work of %s was told to stop %v after its lease had ended", c.name, phrase.Duration(by))
	}
	if goesOn && f.effect != slowReplies && wasEverywhere {
		t.late(invariant.Recovery, ttl/8, "the lease of %s was not renewed", c.name)
	}
}
