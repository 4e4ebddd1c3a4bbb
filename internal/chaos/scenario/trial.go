package scenario

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/chaos/invariant"
	"github.com/lilith/distlock/internal/scripts"
)

// A trial is the life of one call, which the seed draws: its kind of lease, the leases that it waits for, what
// is done with its own, and how that ends. Most steps meet a fault. After each, the trial compares what the
// library has said with the keys on the nodes: see trial_truth.go.
//
// A finding that a delay can cause ends the play as late, so it counts only if it recurs.
type trial struct {
	*stage
	rand    *rand.Rand
	clients [2]*actor // the first makes the call
	keys    []string  // one, or those of a group
	permits int       // that most callers ask for; 0 if none does
	readers bool      // most callers are readers

	// The call's lease is short, so that the trial sees it renewed or expire. All other leases outlast the trial.
	brief bool

	// The call's lease will lose its key on some nodes. No request meets a fault before that, because a copy
	// that is still on its way could rightly set the key again.
	willRob bool

	call    call
	job     *job
	subject []*holding // the leases of the call
	held    []*holding // all leases, with those of the call
	foreign []foreignKey
	copies  lostCopies
	fault   *fault        // the latest one, or nil
	lead    time.Duration // of the last counter that was set ahead
	ended   time.Time     // when the work was told to return

	completed bool // a key may stay as the record of a success
	lingers   bool // a key may stay until it expires, as after Detach
}

// settling is how long the nodes may take to be as they should after a fault. It includes the three
// seconds for which they keep the turn of a waiter that has gone.
const settling = 4 * time.Second

func playTrial(s *stage, r *rand.Rand) {
	t := &trial{stage: s, rand: r, keys: []string{"a"}}
	takesTurns, isNotified := t.oneIn(5), false
	if takesTurns {
		t.permits = pick(t, 0, 0, 2, 3)
		// Without a fault, the notifications alone must bring each caller in.
		if isNotified = t.oneIn(3) && !s.setup.Existing && !s.cfg.NoWakeups; isNotified {
			s.cfg.RetryDelay, s.cfg.MaxRetryDelay = time.Minute, time.Minute
		} else if t.oneIn(2) { // and so must the polls
			s.cfg.NoWakeups = true
		}
	} else {
		t.drawKind()
	}
	s.cfg.NoPipelining = s.cfg.NoPipelining || t.oneIn(10)
	s.cfg.Owner = pick(t, s.cfg.Owner, "web/7")
	if t.brief && !s.setup.Existing && t.oneIn(2) {
		s.cfg.NodeTimeout = 40 * time.Millisecond // so that the answers to a renewal can be late, and still count
	}
	for i, name := range []string{"first", "second"} {
		t.clients[i] = s.enter(name, s.everyNode(), pick(t, 0, 0, time.Duration(i+1)*20*time.Second))
	}
	if takesTurns {
		t.takeTurns(!isNotified)
	} else if t.begin() {
		for n := r.IntN(4); n > 0 && t.isIntact(); n-- {
			pick(t, t.extend, t.extend, t.move, t.move, t.compete, t.inspect, t.reenter, t.deliverCopies, t.meetData)()
			t.audit()
		}
		if t.brief && t.isIntact() {
			t.outlive()
		}
		t.finish()
	}
	t.leavesNothing()
	s.pass("each result matched the keys in Redis")
}

// drawKind draws the kind of a trial's leases.
func (t *trial) drawKind() {
	t.brief = t.oneIn(6) && t.roundTrip < 3*time.Millisecond && t.n < 10 // or requests take too long
	t.willRob = !t.brief && t.oneIn(3)
	switch t.rand.IntN(9) / 2 { // a third of the trials have plain leases
	case 0:
		t.permits = 2 + t.rand.IntN(2)
	case 1:
		t.readers = !t.setup.NoReaders
	case 2:
		t.keys = []string{"a", "b", "c"}
	}
}

func (t *trial) oneIn(n int) bool { return t.rand.IntN(n) == 0 }

func pick[T any](t *trial, among ...T) T { return among[t.rand.IntN(len(among))] }

// begin makes the call behind other leases, and releases those until it starts. It reports whether the
// call has started: it may be cancelled instead.
func (t *trial) begin() bool {
	run, opts := t.drawCall()
	if t.call.period > 0 && t.oneIn(2) {
		t.succeedEarlier()
	}
	for range t.rand.IntN(t.permits + 2*len(t.keys) + 1) {
		t.compete()
	}
	caller := t.clients[0]
	t.raiseCounter("a")
	t.step("%s calls %v", caller.name, &t.call)
	f := t.aim(caller)
	t.job = caller.begin(run, "a", opts...)
	for since := t.job.called; t.isBlocked(t.call.terms, t.keys...); since = time.Now() {
		if t.awaitWait(since); isClosed(t.job.started) {
			break // admit finds the lease that was in the way
		}
		f.lift()
		t.prolongWait()
		// Only a lease that is still young is handed over, so the newest one often goes first.
		next := pick(t, t.held[len(t.held)-1], pick(t, t.held...))
		if f = t.aim(pick(t, caller, next.by)); t.oneIn(5) || len(t.keys) > 1 && t.oneIn(4) {
			t.giveUp(next, f)
			return false
		}
		t.release(next)
	}
	defer f.lift()
	t.awaitSubject(t.job)
	return true
}

// awaitWait gives the call time to get to the first key that is held: until it has asked for that key since a time.
func (t *trial) awaitWait(since time.Time) {
	key := t.keys[slices.IndexFunc(t.keys, func(key string) bool { return t.isBlocked(t.call.terms, key) })]
	if since.Equal(t.job.called) || len(t.keys) > 1 {
		t.await(settling/20, func() bool { return len(t.job.a.requests(since, t.cfg.KeyPrefix+key)) > 0 })
	}
	t.await(10*time.Millisecond, func() bool { return isClosed(t.job.started) })
}

// raiseCounter may set the fencing counter of a key ahead on one node, so that the next grant needs a second phase.
func (t *trial) raiseCounter(key string) {
	if t.n == 1 || t.setup.Existing || t.cfg.NoFencing || !t.oneIn(4) || t.isBlocked(terms{permits: 1}, key) {
		return
	}
	t.lead += time.Minute // more than the clocks of the clients
	t.setCounter(key, t.rand.IntN(t.n), time.Now().Add(t.lead).UnixMicro())
}

// succeedEarlier leaves the record of a success from an earlier period.
func (t *trial) succeedEarlier() {
	a := pick(t, t.clients[:]...)
	_, err := a.Once(t.ctx, "a", time.Millisecond, func(ctx context.Context) error {
		a.awaitKeys(distlock.FromContext(ctx)) // so that each node records the success
		return nil
	})
	t.works(err, "Once")
	record := scripts.SuccessKey(t.cfg.KeyPrefix + "a")
	for i := range t.n {
		if !t.await(settling/4, func() bool { return t.value(i, record) != "" && t.value(i, t.cfg.KeyPrefix+"a") == "" }) {
			t.miss("node %d has no completion record", i)
		}
		t.do(i, "pexpire", record, time.Hour.Milliseconds()) // its expiry tells its age
	}
	t.step("the job has succeeded in an earlier period")
}

// giveUp cancels the call, perhaps while a lease in its way is released. It may then get the lock first.
func (t *trial) giveUp(inTheWay *holding, f *fault) {
	t.step("%s gives up", t.job.a.name)
	time.AfterFunc(time.Duration(t.rand.IntN(3000))*time.Microsecond, t.job.cancel)
	if !t.oneIn(3) {
		t.release(inTheWay)
	}
	if !t.await(settling, func() bool { return isClosed(t.job.returned) }) {
		t.late(invariant.BoundedCalls, settling, "%s did not return when its context was cancelled", t.call.name)
	}
	f.lift()
	t.completed = t.call.period > 0 && isClosed(t.job.started)
	t.lingers = t.completed && t.job.err != nil
}

// prolongWait may let a call wait for longer than its TTL, or delete the key that a group holds meanwhile.
func (t *trial) prolongWait() {
	caller, x := t.job.a, t.call.terms
	if t.brief && t.oneIn(4) {
		t.await(x.ttl, func() bool { return isClosed(t.job.started) })
	}
	if !t.willRob || len(t.keys) == 1 || t.isBlocked(x, "a") || !t.isBlocked(x, "b") {
		return
	}
	waits := func() bool { return len(caller.requests(t.job.called, t.cfg.KeyPrefix+"b")) > 3*t.n }
	if t.await(settling/10, waits) {
		t.willRob = false
		t.delete("a", t.everyNode())
	}
}

// awaitSubject waits until a call that nothing keeps out has started, and admits its leases.
func (t *trial) awaitSubject(j *job) {
	t.await(settling, j.isPastItsWait)
	if !isClosed(j.started) {
		if isClosed(j.returned) && j.err == nil {
			t.violated(invariant.OneSuccess, "%s returned no error, although no work has succeeded", t.call.name)
		}
		if isClosed(j.returned) && errors.Is(j.err, distlock.ErrRejected) {
			t.must(j.err, t.call.name)
		}
		t.late(invariant.Recovery, settling, "%s did not get a lock that was free", t.call.name)
	}
	t.job, t.subject = j, nil
	for _, key := range t.keys {
		h := j.h
		if g := t.call.group; g != nil {
			h = g.Handle(key)
		}
		t.subject = append(t.subject, t.admit(j.a, key, h, t.call.terms))
		if h.ValidUntil().Before(j.startedAt) {
			t.late(invariant.EndsBeforeKeys, t.call.terms.ttl/2,
				"the work of %s began after its lease on %q had ended", t.call.name, key)
		}
	}
}
