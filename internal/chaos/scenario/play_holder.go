package scenario

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/internal/chaos/invariant"
	"github.com/lilith/distlock/internal/chaos/phrase"
	"github.com/lilith/distlock/internal/chaos/proxy"
	"github.com/lilith/distlock/internal/chaos/wait"
)

// Scenarios in which the holder fails.

// A succession is a job, and another actor's job that waits for its key.
type succession struct {
	first, next *job
	grace       time.Duration
}

// lineUp starts a succession on key.
func lineUp(holder, rival *actor, run recipe, key string, grace time.Duration) succession {
	first := holder.run(run, key, distlock.WithGrace(grace))
	return succession{first, rival.queue(run, key), grace}
}

// holderKilled closes the holder's connections for good, which is all that nodes see of a kill.
func holderKilled(s *stage) {
	s.describe("the holder dies without a release")
	holder, rival := s.actor("holder"), s.actor("rival")
	all := []succession{lineUp(holder, rival, withDo, "lock", 0), lineUp(holder, rival, withOnce(time.Hour), "job", 0)}
	s.sleep(s.ttl / 2) // until after a renewal
	for _, x := range all {
		s.stillHeld(x.first.h)
	}
	holder.reachOnly(span{})
	fault := time.Now()
	s.step("holder vanishes")
	var took time.Duration
	for _, x := range all {
		x.next.takesOver(x.first.h, 0)
		took = max(took, x.next.startedAt.Sub(fault))
	}
	s.pass("another process took over the lock and the job of Once in %v", phrase.Duration(took))
}

// holderCutOff drops the holder's traffic while it works with each recipe.
func holderCutOff(s *stage) {
	s.describe("the holder loses its network")
	holder, rival := s.actor("holder"), s.actor("rival")
	all := []succession{
		lineUp(holder, rival, withDo, "do", 0),
		lineUp(holder, rival, withLead, "lead", 0),
		lineUp(holder, rival, withOnce(time.Hour), "once", 0),
		lineUp(holder, rival, withDoAll, "group", 0),
		lineUp(holder, rival, withDo, "grace", min(s.ttl/6, 5*time.Second)), // as by default
	}
	s.sleep(s.ttl / 2) // until after a renewal
	checkSignals := holder.watchSignals()
	holder.trouble(proxy.Faults{DropRequests: true, DropReplies: true})
	fault := time.Now()
	s.step("all traffic of holder is dropped")
	var margin time.Duration
	for _, x := range all {
		x.first.awaitLoss(fault)
		x.next.takesOver(x.first.h, x.grace)
		ahead := x.next.startedAt.Sub(x.first.toldAt)
		if ahead < 0 {
			s.late(invariant.TimelySignal, -ahead,
				"the work on %q was told to stop %v after the next had started", x.first.key, phrase.Duration(-ahead))
		}
		if x.first.awaitReturn() == nil {
			s.violated(invariant.TimelySignal, "the call on %q returned no error although its lease was lost", x.first.key)
		}
		if x.grace > 0 {
			margin = ahead
		}
	}
	checkSignals()
	s.conclude(report.Passed, fmt.Sprintf("the holder was told to stop %v before the next one started", phrase.Duration(margin)),
		"that is the default grace period at this TTL; if work needs longer to stop, set Config.Grace")
}

// signalLead is how long before its end a lease may be over for its holder: see Handle.Done.
const signalLead = 3 * time.Millisecond

// watchSignals acquires leases that expire one after the other. check finds that their signals come late
// by however little: it compares them with timers of its own, which a busy machine delays as much.
func (a *actor) watchSignals() (check func()) {
	const leases = 12
	s := a.s
	var watchers sync.WaitGroup
	var signals, timers atomic.Int64 // that came in time
	for i := range leases {
		h, err := a.TryAcquire(s.ctx, fmt.Sprint("signal-", i), distlock.WithTTL(s.ttl-s.ttl*time.Duration(i)/(3*leases)))
		s.must(err, "the acquisition of a free key")
		end := h.ValidUntil()
		count := func(inTime *atomic.Int64) {
			if time.Now().Before(end) {
				inTime.Add(1)
			}
		}
		watchers.Go(func() {
			select {
			case <-h.Done():
				count(&signals)
			case <-time.After(time.Until(end) + s.patience()):
			case <-s.ctx.Done():
			}
		})
		watchers.Go(func() {
			if wait.For(s.ctx, time.Until(end)-signalLead) {
				count(&timers)
			}
		})
	}
	s.background.Go(watchers.Wait)
	return func() {
		watchers.Wait()
		if signals.Load() == 0 && timers.Load() >= leases/2 {
			s.late(invariant.TimelySignal, forever, "Done was closed after the end of each of %d leases", leases)
		}
	}
}

// holderPaused lets a holder that has checked its lease write after the next holder has.
func holderPaused(s *stage) {
	s.describe("the holder pauses for longer than its lease")
	holder, rival := s.actor("holder"), s.actor("rival")
	h := holder.take("lock")
	next := rival.queue(withDo, "lock")
	s.stillHeld(h)
	s.step("holder has checked its lease, and pauses")
	next.takesOver(h, 0)
	s.step("holder continues")
	s.fence(h, next.h)
	holder.findsLost(h, next.h)
	s.needsFencing("the paused holder wrote after the next holder")
}
