package scenario

import (
	"context"
	"errors"
	"time"

	"github.com/lilith/distlock"
)

// Scenarios for permits, readers, Once and leases that move.

// permits puts the holders on different majorities. If each node counted its holders, most would have room.
func permits(s *stage) {
	s.describe("three clients on different nodes want two permits")
	const n = 2
	two := []distlock.Option{distlock.WithPermits(n), distlock.WithAutoExtend()}
	first, second, third := s.actor("first").reachOnly(s.low()), s.actor("second").reachOnly(s.high()), s.actor("third")
	var held []*distlock.Handle
	admit := func(a *actor) {
		h := a.take("pool", two...)
		if h.Permit() < 0 || h.Permit() >= n {
			s.violated("I15", "%s asked for one of %d permits, and got permit %d", a.name, n, h.Permit())
		}
		for _, other := range held {
			if s.stillHeld(other); other.Permit() == h.Permit() {
				s.violated("I15", "two clients hold permit %d at once", h.Permit())
			}
		}
		held = append(held, h)
	}
	admit(first)
	admit(second)
	third.isKeptOut("I15", held, two...)
	s.sleep(s.ttl * 11 / 10) // both are renewed
	third.isKeptOut("I15", held, two...)
	second.release(held[1])
	held = held[:1]
	admit(third)
	second.isKeptOut("I15", held, two...)
	s.pass("never more than two holders, each with a permit of its own")
}

// readers lets readers come and go on different majorities. The last one keeps the writer out.
func readers(s *stage) {
	s.describe("readers on different nodes leave or expire")
	shared := distlock.WithShared()
	staying, leaving := s.actor("reader").reachOnly(s.high()), s.actor("second reader").reachOnly(s.low())
	writer := s.actor("writer")
	held := []*distlock.Handle{staying.take("file", shared, distlock.WithAutoExtend())}
	leaving.release(leaving.take("file", shared))
	writer.isKeptOut("I15", held)

	expiring := leaving.take("file", shared, distlock.WithTTL(s.ttl/4))
	for range 4 { // past the end of the short lease, and of the first term of the long one
		s.sleep(s.ttl * 3 / 10)
		writer.isKeptOut("I15", held)
	}
	_ = expiring.Release(s.ctx) // it has expired
	writer.isKeptOut("I15", held)

	staying.release(held[0])
	held[0] = writer.take("file", distlock.WithAutoExtend())
	staying.isKeptOut("I15", held, shared)
	s.pass("no writer got in beside a reader, and no reader beside the writer")
}

var errJob = errors.New("the job failed")

// once checks that a job runs again after a failure, and not after a success.
func once(s *stage) {
	s.describe("a job of Once fails, overruns its period, succeeds")
	a, b := s.actor("first"), s.actor("second")
	long, short := withOnce(time.Hour+2*s.ttl), withOnce(s.ttl/8)
	failing := a.run(long, "job")
	next := b.queue(long, "job")
	s.stillHeld(failing.h)
	_ = failing.finish(errJob)
	s.step("the run of first fails")
	if !next.awaitStart(s.ttl + s.patience()) {
		if isClosed(next.returned) && next.err == nil {
			s.violated("I14", "a run that failed counted as a success")
		}
		s.miss("no run replaced the one that had failed")
	}
	s.must(next.finish(nil), "recording the success")
	s.step("the run of second succeeds")
	a.begin(long, "job").isSkipped("within the period of a success")

	overrunning := a.run(short, "long job")
	waiting := b.queue(short, "long job")
	s.sleep(s.ttl / 2)
	s.must(overrunning.finish(nil), "recording the success")
	s.step("the run of first succeeds after its period")
	waiting.isSkipped("for a caller that had waited for the success")
	s.pass("it ran again after the failure, and not after a success")
}

// isSkipped checks that a call of Once returns without a run.
func (j *job) isSkipped(when string) {
	s := j.a.s
	if j.awaitStart(s.ttl + s.patience()) {
		s.violated("I14", "the job ran again %s", when)
	}
	s.must(j.awaitReturn(), "the call of Once")
	s.step("%s finds %q done", j.a.name, j.key)
}

// leaseMoved hands a lease to another actor while work runs under it, and again after it has ended.
func leaseMoved(s *stage) {
	s.describe("a lease moves to another process, and again too late")
	holder, heir, rival := s.actor("holder"), s.actor("heir"), s.actor("rival")
	h := holder.takeEverywhere("lock")
	under, cancel := h.Context(s.ctx)
	defer cancel()
	nested := holder.begin(func(_ context.Context, l *distlock.Locker, key string, fn work, _ ...distlock.Option) error {
		return l.Do(under, key, fn, distlock.WithReentry())
	}, "lock")
	if !s.await(s.patience(), func() bool { return isClosed(nested.started) }) {
		s.miss("the nested call did not start")
	}
	info, err := h.Detach()
	s.must(err, "Detach")
	s.step("holder detaches %q while a nested call works under it", "lock")
	if !s.await(s.patience(), func() bool { return isClosed(nested.told) }) {
		s.late("I10", s.patience(), "work under a detached lease was not told to stop")
	}
	if nested.awaitReturn() == nil {
		s.violated("I10", "a nested call returned no error although the lease had ended before it")
	}

	began := time.Now()
	moved, err := heir.Resume(s.ctx, info)
	s.must(err, "Resume")
	s.step("heir resumes %q", "lock")
	heir.checkTerm(moved, began, s.ttl, 0)
	s.checkKeys("I7", moved, 0, s.everyNode(), s.quorum)
	rival.isRefused(moved)
	heir.release(moved)
	for _, state := range []string{"released", "held by another"} {
		if _, err := holder.Resume(s.ctx, info); err == nil {
			s.violated("I6", "Resume revived a lease whose key was %s", state)
		}
		s.step("holder cannot resume a key that is %s", state)
		if state == "released" {
			rival.take("lock")
		}
	}
	s.pass("the old holder was told, nobody got in between, and an ended lease stayed ended")
}
