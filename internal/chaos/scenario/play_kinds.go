package scenario

import (
	"errors"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/chaos/invariant"
)

// Scenarios for permits, readers, Once and leases that move. Each shows one case; [aimedFaults] has the others.

// permits puts the holders on different majorities. If each node counted its holders, most would have room.
func permits(s *stage) {
	s.describe("three clients on different nodes want two permits")
	const n = 2
	two := []distlock.Option{distlock.WithPermits(n), distlock.WithAutoExtend()}
	first, second, third := s.actor("first").reachOnly(s.low()), s.actor("second").reachOnly(s.high()), s.actor("third")
	held := []*distlock.Handle{first.take("pool", two...), second.take("pool", two...)}
	third.isKeptOut(invariant.SafeSharing, held, two...)
	if held[0].Permit() == held[1].Permit() {
		s.violated(invariant.SafeSharing, "two clients hold permit %d at once", held[0].Permit())
	}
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
	expiring := leaving.take("file", shared, distlock.WithTTL(s.ttl/4))
	for range 4 { // past the end of the short lease, and of the first term of the long one
		s.sleep(s.ttl * 3 / 10)
		writer.isKeptOut(invariant.SafeSharing, held)
	}
	_ = expiring.Release(s.ctx) // it has expired
	writer.isKeptOut(invariant.SafeSharing, held)
	s.pass("no writer got the lock while a reader held it")
}

var errJob = errors.New("the job failed")

// once checks that a job runs again after a failure, and not after a success. A run that has lost its key
// is no success.
func once(s *stage) {
	s.describe("a job of Once fails, and then succeeds")
	a, b, run := s.actor("first"), s.actor("second"), withOnce(time.Hour+2*s.ttl)
	failing := a.run(run, "job")
	next := b.queue(run, "job")
	s.stillHeld(failing.h)
	_ = failing.finish(errJob)
	s.step("the run of first fails")
	if !next.awaitStart(s.ttl + s.patience()) {
		if isClosed(next.returned) && next.err == nil {
			s.violated(invariant.OneSuccess, "a run that failed counted as a success")
		}
		s.miss("no run replaced the one that had failed")
	}
	s.must(next.finish(nil), "writing the completion record")
	s.step("the run of second succeeds")
	last := a.begin(run, "job")
	if last.awaitStart(s.ttl + s.patience()) {
		s.violated(invariant.OneSuccess, "the job ran again although it had succeeded within the period")
	}
	s.must(last.awaitReturn(), "the call of Once")
	lost := a.takeEverywhere()
	s.delete("lock", s.everyNode())
	if lost.Complete(s.ctx, s.ttl) == nil { // On a busy machine, a late copy of the acquisition can restore the key.
		s.late(invariant.OneSuccess, s.cfg.NodeTimeout, "a run whose key was deleted counted as a success")
	}
	s.pass("the job ran again after it failed, and not after it succeeded")
}

// leaseMoved hands a lease to another actor, and again after it was lost.
func leaseMoved(s *stage) {
	s.describe("another process resumes a lease, before and after it ends")
	holder, heir, rival := s.actor("holder"), s.actor("heir"), s.actor("rival")
	h := holder.takeEverywhere()
	nested := holder.begin(reentering(h), "lock")
	s.await(s.patience(), nested.isPastItsWait)
	info, err := h.Detach()
	s.must(err, "Detach")
	if nested.awaitReturn() == nil {
		s.violated(invariant.TimelySignal, "a nested call returned no error although its lease was detached")
	}
	moved, err := heir.Resume(s.ctx, info)
	s.must(err, "Resume")
	s.step("holder detaches %q, and heir resumes it", "lock")
	rival.isRefused(moved)
	s.delete("lock", s.everyNode())
	heir.findsLost(moved, rival.take("lock", distlock.WithAutoExtend()))
	if _, err := holder.Resume(s.ctx, info); err == nil {
		s.violated(invariant.SafeExtension, "Resume revived a lease that had ended")
	}
	s.pass("nobody else got the lock, and the ended lease could not be resumed")
}
