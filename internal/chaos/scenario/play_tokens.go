package scenario

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/internal/chaos/invariant"
	"github.com/lilith/distlock/internal/scripts"
)

// tokens checks the order of fencing tokens where the clients' clocks do not provide it: the counters
// are ahead of them, and differ between the nodes.
func tokens(s *stage) {
	s.describe("fencing counters differ between nodes, and are ahead")
	if s.cfg.NoFencing {
		s.skip("NoFencing is set")
	}
	first, second := s.actor("first").reachOnly(s.low()), s.actor("second").reachOnly(s.high())
	ahead := first.take("base").FencingToken()
	next := func() int64 { // a counter above the clocks, and above all that the actors have seen
		ahead += (20 * time.Second).Microseconds()
		return ahead
	}
	s.setCounter("lock", 0, next())
	first.release(first.take("lock"))
	second.release(second.take("lock"))

	if s.minority().len() > 0 {
		overtake(first, second, "overtaken", next(), false)
		overtake(first, second, "copied", next(), true)
	}
	s.pass("each holder got a larger fencing token than the one before")
}

// setCounter raises a fencing counter on one node, as the failed attempt of a client with a fast clock does.
func (s *stage) setCounter(key string, node int, counter int64) {
	s.do(node, "set", scripts.FenceKey(s.cfg.KeyPrefix+key), counter, "px", time.Hour.Milliseconds())
	s.step("the fencing counter of %q on node %d is set ahead, to %d", key, node, counter)
}

// overtake makes two actors propose the same fencing token. The proposal of first is delayed, the pivot
// loses its key, and second gets the token. With copied, second then releases the lock, and a late copy of
// the request of first sets its key again.
func overtake(first, second *actor, key string, counter int64, copied bool) {
	s := first.s
	s.setCounter(key, 0, counter)
	s.setCounter(key, s.n-1, counter)
	proposal, began := strconv.FormatInt(counter+1, 10), time.Now()
	onPivot := func(r request) bool { return r.node >= s.pivot().from }
	letGo := first.hold(func(r request) bool { return onPivot(r) && slices.Contains(r.words, proposal) })
	var late *distlock.Handle
	returned := make(chan struct{})
	s.background.Go(func() {
		defer close(returned)
		late, _ = first.TryAcquire(s.ctx, key) // it should fail
	})
	s.await(s.patience(), func() bool {
		return isClosed(returned) || slices.ContainsFunc(first.requests(began, proposal), onPivot)
	})
	if isClosed(returned) {
		s.miss("first did not propose a token")
	}
	s.step("first proposes a token for %q, and the request is delayed", key)
	s.delete(key, s.pivot())
	h := second.take(key)
	if copied {
		second.release(h)
		first.copyGrant(key, began, proposal)
	}
	if isClosed(returned) {
		s.miss("first gave up before it was overtaken")
	}
	letGo()
	<-returned
	if late != nil && late.FencingToken() == h.FencingToken() {
		s.violated(invariant.RisingTokens, "two holders got the fencing token %d", h.FencingToken())
	}
	s.step("the proposal of first arrives, and is refused")
}

// copyGrant repeats on the pivot the last request for key that the actor sent before its proposal.
func (a *actor) copyGrant(key string, since time.Time, proposal string) {
	s := a.s
	sent := a.requests(since, s.cfg.KeyPrefix+key)
	for i := range s.pivot().all {
		var args []any
		for _, r := range sent {
			if r.node != i {
				continue
			}
			if slices.Contains(r.words, proposal) {
				break
			}
			args = args[:0]
			for _, word := range r.words {
				args = append(args, word)
			}
		}
		s.do(i, args...)
	}
	s.step("a copy of the request of %s arrives at %v", a.name, s.pivot())
}

// clientClock passes a lock among clients whose clocks differ, on different majorities. Then the nodes lose
// the counter, as when it expires, and only clocks are left to order the tokens.
func clientClock(s *stage) {
	s.describe("the clients' clocks differ by seconds, and by hours")
	if s.cfg.NoFencing {
		s.skip("NoFencing is set")
	}
	s.cfg.RestartGuard = 0 // to outlast it, embedded nodes would set their clocks ahead
	var clients []*actor
	for i, offset := range []time.Duration{-30 * time.Second, 0, -2 * time.Hour, 2 * time.Hour, 30 * time.Second, 50 * time.Minute} {
		a := s.enter(fmt.Sprintf("the client whose clock is off by %v", offset), s.everyNode(), offset)
		clients = append(clients, a.reachOnly([]span{s.low(), s.high()}[i%2]))
	}
	pass := func(key string, order ...int) {
		for _, i := range order {
			clients[i].release(clients[i].take(key))
		}
	}
	pass("lock", 1, 0, 2, 3)
	// The nodes' clocks have decided those tokens, and may be anywhere on existing servers.
	if !s.setup.Existing {
		for _, next := range []int{1, 2} { // a correct clock, and one that is hours behind
			s.sleep(time.Millisecond)
			for i := range s.everyNode().all {
				s.do(i, "del", scripts.FenceKey(s.cfg.KeyPrefix+"lock"))
			}
			s.step("all nodes lose the fencing counter")
			pass("lock", next)
		}
	}
	pass("lock", 4, 1, 0, 5, 2, 1, 4, 3, 0)
	s.conclude(report.Passed, "each holder got a larger fencing token than the one before",
		"keep clocks in sync all the same: after a loss of data, only they order the tokens")
}
