package scenario

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/internal/chaos/stall"
	"github.com/lilith/distlock/internal/chaos/wait"
	"github.com/lilith/distlock/internal/majority"
)

// A stage is one play of a scenario. Its methods belong to the play's goroutine. Those that end the
// play do not return, like FailNow of package testing.
type stage struct {
	setup  *Setup
	cfg    distlock.Config // of the actors
	ttl    time.Duration   // cfg.TTL
	n      int             // the number of nodes
	quorum int

	ctx        context.Context // ends with the play
	cancel     context.CancelFunc
	cluster    *Cluster // nil until the first actor needs it
	actors     []*actor
	background sync.WaitGroup
	began      time.Time
	tokens     map[permit]int64 // the newest fencing token

	stalls    *stall.Meter
	roundTrip time.Duration // the longest time until each node had granted a lock, without a fault
	wasHit    atomic.Bool   // a fault of a trial has met a request

	end       ending
	allowance time.Duration // if end is tooLate: the time that was exceeded
	result    Result
}

// An ending is how a play has ended: see the package's documentation.
type ending uint8

const (
	missed ending = iota
	tooLate
	derailed // missed, and another play would not help
	decided
)

func newStage(ctx context.Context, setup *Setup, name string, try int) *stage {
	cfg := setup.Config
	for _, d := range []*time.Duration{&cfg.TTL, &cfg.NodeTimeout, &cfg.RestartGuard} {
		*d *= setup.stretch(try)
	}
	s := &stage{
		setup: setup, cfg: cfg, ttl: cfg.TTL, n: setup.Nodes, quorum: majority.Of(setup.Nodes),
		began: time.Now(), tokens: make(map[permit]int64),
	}
	s.cfg.KeyPrefix += fmt.Sprintf("%s.%d:", name, try)
	s.result.Name = name
	// No schedule takes that long unless a call hangs.
	s.ctx, s.cancel = context.WithTimeout(ctx, s.cfg.RestartGuard+3*setup.FailoverGuard*setup.stretch(try)+10*s.ttl+30*time.Second)
	return s
}

// perform calls play, and then ends all that it has started.
func (s *stage) perform(play func(*stage)) {
	s.stalls = stall.Start()
	var playing sync.WaitGroup
	playing.Go(func() { play(s) })
	playing.Wait()
	s.stalls.Stop()
	s.cancel()
	var closing sync.WaitGroup
	for _, a := range s.actors {
		closing.Go(a.close)
	}
	closing.Wait()
	s.background.Wait()
	if s.cluster != nil && !s.cluster.isLent {
		_ = s.cluster.Close() // the result stands
	}
}

// describe sets what the scenario does.
func (s *stage) describe(format string, args ...any) { s.result.Fault = fmt.Sprintf(format, args...) }

// step records what has just happened.
func (s *stage) step(format string, args ...any) {
	s.result.Steps = append(s.result.Steps, fmt.Sprintf("%.3fs ", time.Since(s.began).Seconds())+fmt.Sprintf(format, args...))
}

// conclude ends the play with an outcome.
func (s *stage) conclude(outcome report.Outcome, result, remedy string) {
	s.end, s.result.Outcome, s.result.Result, s.result.Remedy = decided, outcome, result, remedy
	runtime.Goexit()
}

// pass ends a play whose fault did no harm.
func (s *stage) pass(format string, args ...any) {
	s.conclude(report.Passed, fmt.Sprintf(format, args...), "")
}

// skip ends a play that is not possible with these nodes or settings.
func (s *stage) skip(why string) { s.conclude(report.NotRun, why, "") }

// miss ends a play that could not keep its schedule.
func (s *stage) miss(format string, args ...any) {
	s.end, s.result.Result = missed, fmt.Sprintf(format, args...)
	runtime.Goexit()
}

// derail ends a play that has tested too little in all its time.
func (s *stage) derail(format string, args ...any) {
	s.end, s.result.Result = derailed, fmt.Sprintf(format, args...)
	runtime.Goexit()
}

// must ends the play if err is not nil. The text has no addresses, which are those of proxies.
func (s *stage) must(err error, what string) {
	if errors.Is(err, distlock.ErrRejected) {
		s.conclude(report.NotRun, "the servers rejected "+what, "give the Redis user the permissions in docs/production.md")
	}
	if err != nil {
		s.miss("%s failed (%s)", what, history.OutcomeOf(err))
	}
}

// violated ends a play in which the library has broken an invariant.
func (s *stage) violated(invariant, format string, args ...any) {
	s.accuse(decided, invariant, fmt.Sprintf(format, args...))
}

// late ends a play in which something did not happen within the time allowance, as the invariant
// demands. A busy machine or a slow network can cause that, too.
func (s *stage) late(invariant string, allowance time.Duration, format string, args ...any) {
	s.allowance = allowance
	s.accuse(tooLate, invariant, fmt.Sprintf(format, args...))
}

func (s *stage) accuse(end ending, invariant, text string) {
	if s.ctx.Err() != nil { // its end has cancelled the calls
		s.miss("the scenario was cut short")
	}
	s.step("%s", text)
	s.end, s.result.Outcome, s.result.Result = end, report.Broken, text
	s.result.Remedy = "report it as a bug of the library, with this report"
	s.result.Violation = &history.Violation{Invariant: invariant, Text: text, At: time.Since(s.began), Scenario: s.result.Name}
	runtime.Goexit()
}

// wasCalm reports whether the allowance of a play that ended late was ample. A request and its answer
// wake about ten goroutines, and each may be late.
func (s *stage) wasCalm() bool { return 10*(s.stalls.Worst()+s.roundTrip) < s.allowance }

// patience returns how long to wait for what takes a few requests.
func (s *stage) patience() time.Duration { return 4*s.cfg.NodeTimeout + time.Second }

// sleep waits for d.
func (s *stage) sleep(d time.Duration) {
	if !wait.For(s.ctx, d) {
		s.miss("a call did not return")
	}
}

// await polls until condition returns true, and reports whether it did within d.
func (s *stage) await(d time.Duration, condition func() bool) bool {
	deadline := time.Now().Add(d)
	for pause := time.Millisecond; !condition(); pause = min(2*pause, s.ttl/20) {
		if time.Now().After(deadline) {
			return false
		}
		s.sleep(pause)
	}
	return true
}
