package scenario

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/internal/chaos/phrase"
	"github.com/lilith/distlock/internal/majority"
)

const (
	// Trials begin for some time, but no more than maxTrials. On a quorum each costs more, and more can go wrong.
	// While there are too few, as on a busy machine, they go on for up to overtime.
	timeOnOne, timeOnQuorum, overtime = 3 * time.Second, 5 * time.Second, 15 * time.Second
	maxTrials                         = 2000

	maxSuspects, maxMissed = 6, 3 // trials that ended late, or were missed, and are played again
)

// aimedFaults plays many trials, which the seed draws. Each has keys of its own.
//
// A default run plays about 600 trials, with TTLs and retry delays of their own and no restart
// guard. Three nodes stand in for the five of that run, which allows more trials. For each trial,
// the seed draws:
//
//   - a call, its kind of lease and its TTL, and the leases that it waits for
//   - extensions, renewals, Resume, nested calls, and the way in which the lease ends
//   - for each step, a fault for some nodes and perhaps one key. A request or a reply is lost or
//     late, a node answers with an error, a copy arrives after the release, or the key is deleted
//     or taken.
//   - whether a request that has failed is repeated after the fault
//
// Some steps get no fault, and about a fifth of the faults meet no request, so they excuse nothing.
// If no fault has hit a request, the scenario has derailed. So it has if too few trials pass,
// although a busy machine gets 15 more seconds for them.
//
// In a fifth of the trials, callers of two Lockers take turns on one key instead. A third of those
// trials have no fault and no polling, so notifications alone must bring each caller in.
func aimedFaults(s *stage) {
	s.describe("requests are lost, delayed or repeated, or their keys are deleted")
	if s.setup.StartFewer != nil {
		fewer := *s.setup
		fewer.Nodes, fewer.Start = 3, fewer.StartFewer
		s.setup, s.n, s.quorum = &fewer, fewer.Nodes, majority.Of(fewer.Nodes)
	}
	s.cfg.RestartGuard = 0 // no node restarts, and leases last up to hours
	s.cfg.TTL = max(s.ttl, time.Minute)
	s.cfg.RetryDelay, s.cfg.MaxRetryDelay = 10*time.Millisecond, 80*time.Millisecond // far below settling
	s.start()
	if s.setup.Existing {
		s.actor("probe") // measures the round trip
	}
	t := tally{ends: time.Now().Add(timeOnQuorum), needed: s.neededTrials()}
	if s.n == 1 {
		t.ends = time.Now().Add(timeOnOne)
	}
	var lanes sync.WaitGroup
	for range s.lanes() {
		lanes.Go(func() { s.playLane(&t) })
	}
	lanes.Wait()
	if s.ctx.Err() != nil {
		t.missed = nil
	}
	for _, i := range slices.Concat(t.suspects, t.missed) { // one at a time, so that the machine is calm
		if t.final != nil {
			break
		}
		switch r := s.trial(i).run(s.ctx, s.setupOn(s.cluster)); r.Outcome {
		case report.Passed:
		case report.NotRun:
			t.doubt = r.Result
		default:
			t.final = &r
		}
	}
	s.concludeTrials(&t)
}

// concludeTrials ends the scenario with what its trials have observed.
func (s *stage) concludeTrials(t *tally) {
	switch r := t.final; {
	case r != nil:
		if s.result.Steps, s.result.Violation = r.Steps, r.Violation; r.Violation != nil {
			r.Violation.Scenario = Aimed
		}
		s.conclude(r.Outcome, r.Result, r.Remedy)
	case t.doubt != "" || len(t.suspects) >= maxSuspects && t.passed < t.needed:
		s.miss("%s", cmp.Or(t.doubt, "several trials ended late"))
	case t.passed < max(t.needed, t.begun/2):
		s.derail("only %d trials kept their schedule, and %d are needed", t.passed, max(t.needed, t.begun/2))
	case t.hit == 0:
		s.derail("no fault hit a request in %d trials", t.passed)
	}
	s.pass("in %d trials on %s, each result matched the keys in Redis; a fault hit a request in %d of them%s",
		t.passed, phrase.Plural(s.n, "node"), t.hit, onlyIf(t.spoiled > 0, fmt.Sprintf("; %d more had no verdict", t.spoiled)))
}

// neededTrials returns how many trials must pass. On nodes of the run, that is about half of what two idle
// processors play.
func (s *stage) neededTrials() int {
	const few = 40
	if s.setup.Existing {
		return few
	}
	return cmp.Or(s.setup.NeededTrials, max(400/(s.n+1), few/2))
}

// lanes returns how many trials are played at a time. They wait for most of it.
func (s *stage) lanes() int {
	if s.setup.Existing {
		return 4
	}
	return max(80/(s.n+1), 1)
}

// trial returns the trial with the given number as a scenario.
func (s *stage) trial(i int) scenario {
	seed, stream := s.setup.Seed, uint64(s.n)<<32|uint64(i)
	return scenario{strconv.Itoa(i), func(play *stage) {
		play.roundTrip = s.roundTrip
		playTrial(play, rand.New(rand.NewPCG(seed, stream)))
	}}
}

// setupOn returns the setup for trials on the nodes of c, which outlast them.
func (s *stage) setupOn(c *Cluster) *Setup {
	lent, setup := *c, *s.setup
	lent.isLent = true
	setup.Config, setup.Start = s.cfg, func(string) (*Cluster, error) { return &lent, nil }
	return &setup
}

// playLane plays one trial after the other. Unlike other methods, it may be called from any goroutine.
func (s *stage) playLane(t *tally) {
	c := s.cluster
	// Each command costs an embedded node time for all its keys, so a lane keeps nodes of its own empty.
	if s.setup.Embedded {
		var err error
		if c, err = s.setup.Start(s.cfg.KeyPrefix); err != nil {
			return // the other lanes play its trials
		}
		defer c.Close()
	}
	setup := s.setupOn(c)
	for i, ok := t.next(); ok && s.ctx.Err() == nil; i, ok = t.next() {
		sc := s.trial(i)
		play := newStage(s.ctx, setup, sc.name, 0)
		play.perform(sc.play)
		if s.ctx.Err() != nil {
			return // distant servers can use up the time; the trials so far count
		}
		t.add(i, play)
		if s.setup.Embedded {
			for _, node := range c.Nodes {
				_, _ = node.Do(s.ctx, "flushall") // it only saves time
			}
		}
	}
}

// A tally has the results of trials. Its methods are safe for concurrent use.
type tally struct {
	ends   time.Time
	needed int

	mu            sync.Mutex
	begun, passed int
	hit           int     // passed, and a fault had met a request
	spoiled       int     // ended without an outcome
	suspects      []int   // trials that ended late
	missed        []int   // the first that were missed
	doubt         string  // what a suspect could not clear up
	final         *Result // of a trial that ends the scenario
}

// next returns the number of the next trial, if one should begin.
func (t *tally) next() (int, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	over := time.Since(t.ends)
	isOver := t.begun >= maxTrials || over > overtime || over > 0 && t.begun-t.spoiled >= t.needed
	if isOver || t.final != nil || len(t.suspects) >= maxSuspects {
		return 0, false
	}
	t.begun++
	return t.begun, true
}

func (t *tally) add(i int, play *stage) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if play.end != decided {
		t.spoiled++
	}
	switch {
	case play.end == tooLate && len(t.suspects) < maxSuspects:
		t.suspects = append(t.suspects, i)
	case play.end == missed && len(t.missed) < maxMissed:
		t.missed = append(t.missed, i)
	case play.end != decided:
	case play.result.Outcome == report.Passed:
		t.passed++
		if play.wasHit.Load() {
			t.hit++
		}
	default:
		t.final = cmp.Or(t.final, &play.result)
	}
}
