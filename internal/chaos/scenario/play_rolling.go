package scenario

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/internal/chaos/invariant"
	"github.com/lilith/distlock/internal/chaos/phrase"
	"github.com/lilith/distlock/internal/chaos/wait"
	"github.com/lilith/distlock/internal/recovery"
)

// The pace of rollingRestart. It is that of an impatient script: the next node goes down while the last one may still
// be in its pause.
const (
	rollingStep  = 300 * time.Millisecond // how long a node is down, and how long all are up afterwards
	rollingCalls = 50 * time.Millisecond  // between the starts of two calls of a caller
)

// rollingRestart restarts one node after the other with its data, as an upgrade does. A holder must keep its lock,
// and the calls for free locks that fail are counted.
//
// Up to nine nodes restart, 0.6 s apart, while two callers each begin a call every 50 ms. At most a
// tenth of those calls may fail. The scenario is left out with a guard, for which an operator has
// to wait between two restarts.
func rollingRestart(s *stage) {
	s.describe("the nodes restart one after another, with their data")
	switch {
	case s.setup.Existing:
		s.conclude(report.NotRun, neverRestarts, withProcesses)
	case s.minority().len() == 0:
		s.skip("with " + phrase.Plural(s.n, "node") + ", locks stop when one restarts: see majority-down")
	case s.cfg.RestartGuard > 0:
		s.skip("with RestartGuard, a restarted node does not vote: wait for the guard before you restart the next one")
	}
	s.cfg.TTL = max(s.ttl, time.Minute) // A short TTL would shorten the pause of a restarted node.
	s.step("this attempt has a TTL of %v", s.cfg.TTL)
	holder, callers := s.actor("holder"), []*actor{s.actor("first caller"), s.actor("second caller")}
	h := holder.take("lock", distlock.WithAutoExtend())
	holder.awaitKeys(h)

	stop := s.countCalls(callers)
	const mostRestarts = 9 // so that a large quorum takes no longer
	for i := range min(s.n, mostRestarts) {
		s.sleep(rollingStep)
		s.kill(span{i, i + 1})
		s.sleep(rollingStep)
		s.must(s.cluster.Restart(s.ctx, i, true), "the restart")
		s.step("restart of node %d with its data", i)
	}
	s.sleep(recovery.Pause + rollingStep)
	calls := stop()

	if h.Extend(s.ctx, s.cfg.TTL) != nil {
		s.late(invariant.Recovery, rollingStep, "the holder lost its lock although a majority of the nodes was always up")
	}
	callers[0].isRefused(h)
	count := fmt.Sprintf("%d of %d calls failed", calls.failed, calls.all)
	if calls.failed > calls.all/10 { // A few may meet a node that is just back, and one that has just gone.
		s.late(invariant.Recovery, rollingStep, "%s although a majority of the nodes was always up", count)
	}
	s.pass("%s, the slowest took %v, and the holder kept its lock", count, phrase.Duration(calls.slowest))
}

// A callCount is what came of the calls of countCalls.
type callCount struct {
	all, failed int
	slowest     time.Duration
}

// countCalls lets each caller take and release free locks until stop is called. A call that waits holds up no other,
// or few calls would meet the bad moments.
func (s *stage) countCalls(callers []*actor) (stop func() callCount) {
	var mu sync.Mutex
	var count callCount
	var calling sync.WaitGroup
	running, cancel := context.WithCancel(s.ctx)
	call := func(a *actor, key string) {
		began := time.Now()
		err := a.Do(s.ctx, key, func(context.Context) error { return nil })
		mu.Lock()
		defer mu.Unlock()
		count.all, count.slowest = count.all+1, max(count.slowest, time.Since(began))
		if err != nil {
			count.failed++
		}
	}
	calling.Go(func() {
		for i := 0; wait.For(running, rollingCalls); i++ {
			for _, a := range callers {
				calling.Go(func() { call(a, fmt.Sprint(a.name, ":", i)) })
			}
		}
	})
	s.background.Go(calling.Wait) // in case the play ends before it calls stop
	return func() callCount {
		cancel()
		calling.Wait()
		return count
	}
}
