package scenario

import (
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/chaos/invariant"
	"github.com/lilith/distlock/internal/chaos/phrase"
)

// Scenarios in which nodes do not answer.

func (s *stage) describeOutage(down int) {
	if down == 1 {
		s.describe("1 of %s %s", phrase.Plural(s.n, "node"), s.words("hangs, then crashes", "is silenced, then disconnected"))
		return
	}
	s.describe("%d of %d nodes %s", down, s.n, s.words("hang, then crash", "are silenced, then disconnected"))
}

// minorityDown checks that a lease is renewed, and other locks are as quick as before.
func minorityDown(s *stage) {
	down := s.minority()
	if down.len() == 0 {
		s.describe("a minority of the nodes fails")
		s.skip("with " + phrase.Plural(s.n, "node") + ", locks stop when one fails: see majority-down")
	}
	s.describeOutage(down.len())
	holder, rival := s.actor("holder"), s.actor("rival")
	h := holder.take("lock", distlock.WithAutoExtend())
	var slowest time.Duration
	for _, fault := range []func(span){s.hang, s.kill} {
		fault(down)
		for range 2 {
			s.sleep(s.ttl * 3 / 10) // together longer than a lease
			began := time.Now()
			other, err := rival.try("other")
			slowest = max(slowest, time.Since(began))
			if err != nil || !h.IsHeld() {
				s.late(invariant.Recovery, s.cfg.NodeTimeout, "locks stopped although a majority of the nodes was up")
			}
			rival.release(other)
		}
		rival.isRefused(h)
	}
	if slowest >= s.cfg.NodeTimeout {
		s.late(invariant.BoundedCalls, s.cfg.NodeTimeout,
			"an acquisition took %v: it waited for a node that it did not need", phrase.Duration(slowest))
	}
	s.pass("locking continued, and each acquisition took at most %v", phrase.Duration(slowest))
}

// majorityDown checks that the holder is told in time, nobody gets in, and locks return with the nodes.
func majorityDown(s *stage) {
	down := span{s.quorum - 1, s.n}
	s.describeOutage(down.len())
	holder, rival := s.actor("holder"), s.actor("rival")
	first := holder.run(withDo, "lock")
	s.hang(down)
	fault := time.Now()
	rival.hasNoMajority("free")
	first.awaitLoss(fault)
	if by := first.toldAt.Sub(fault.Add(s.ttl)); by > 0 {
		s.late(invariant.TimelySignal, by, "the holder was told to stop %v after its keys had expired", phrase.Duration(by))
	}
	next := rival.begin(withDo, "lock")
	s.step("rival waits for %q", "lock")
	s.sleep(s.ttl / 8)
	s.thaw(down)
	back := time.Now()
	next.takesOver(first.h, 0)
	recovery := phrase.Duration(max(next.startedAt.Sub(back), 0))
	s.kill(down)
	holder.hasNoMajority("another")
	s.pass("the holder was told in time, nobody else got the lock, and locking recovered in %v", recovery)
}

// networkSplit checks that only the side with a majority gets the lock, and neither of two halves does.
func networkSplit(s *stage) {
	s.describe("the network splits between two clients")
	if s.n == 1 {
		s.skip("one node cannot be split: see holder-cut-off")
	}
	if s.n%2 == 1 {
		s.actor("small side").reachOnly(s.minority()).hasNoMajority("lock")
		s.actor("large side").reachOnly(s.high()).take("lock")
		s.pass("only the side with a majority got the lock")
	}
	s.actor("one half").reachOnly(span{0, s.n / 2}).hasNoMajority("lock")
	s.actor("the other half").reachOnly(span{s.n / 2, s.n}).hasNoMajority("lock")
	s.pass("neither half got the lock")
}
