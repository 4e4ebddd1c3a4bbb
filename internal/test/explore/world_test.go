package explore

import (
	"fmt"
	"math/bits"
	"math/rand/v2"
	"slices"
	"sync"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
)

const (
	ms      = time.Millisecond
	forever = 24 * time.Hour
)

// A world is one run of a program under one plan. Only the goroutine of run touches its state, and only
// while all others are blocked. Those hand it their changes with post or apply.
type world struct {
	program *program
	plan    plan
	began   time.Time

	nodes            []*node
	processes        []*process
	events           []event    // in the order of their times
	arrived          []*request // at this moment
	hasLoadedScripts bool       // a script was new to this process, which cost a request
	running          int        // goroutines of the program

	// What the faults have done.
	clientOffset     time.Duration // of the clock of processes that start from now on
	wrongBy          time.Duration // the one clock that is or was wrong
	latestReply      time.Duration // the longest that a reply was under way
	idled            time.Duration
	idles            bool // the present pause is a long one
	hasLostKeys      bool // to a fault
	hasDeletedKeys   bool // an operator has deleted one
	hasLostOtherKeys bool // to one that is no restart with the recovery
	mayOverlap       bool // that fault is outside the guarantees, or a restart with a guard
	hasCountersAhead bool // of all clocks
	reboots          []*reboot
	delayed          []delay
	hasLostCounters  bool
	outage           outage
	afterFailover    func() // a part of the program that begins with its first promotion, or nil

	// What the rules look at.
	holders []*holder
	runs    []*run
	calls   []*call
	tokens  map[string]*token

	choices   [][]*fault // the faults that each step could have had
	log       []func() string
	violation string

	mu     sync.Mutex
	posted []func()
	wake   chan struct{}
	over   chan struct{}
}

type event struct {
	at time.Duration
	do func()
}

// A token is what the nodes have seen of one value of a lock.
type token struct {
	setOn, extendedOn, releasedOn nodeSet                   // releasedOn has those that were sent a release
	grantedOn                     nodeSet                   // the part of setOn that no restoration has added
	granted                       time.Duration             // when a majority had first set it
	recorded                      time.Duration             // when a node last recorded its success
	asked                         time.Duration             // when its first request was sent
	extensions                    [maxNodes][]time.Duration // when each was sent, by node
	isOverdue                     bool                      // its latest renewal has met an outage
	isDetached                    bool
	isSeenFree                    bool    // a node that was past its pause has found the lock free for it
	refusedOn                     nodeSet // those whose refusal has reached its process without a delay
}

// A nodeSet has a bit for each node.
type nodeSet uint8

const maxNodes = 5

func (w *world) isMajority(s nodeSet) bool { return 2*bits.OnesCount8(uint8(s)) > len(w.nodes) }

func (w *world) token(value string) *token {
	if w.tokens[value] == nil {
		w.tokens[value] = &token{asked: w.now()}
	}
	return w.tokens[value]
}

func (w *world) now() time.Duration { return time.Since(w.began) }

// logf adds an event to the log. Nearly no log is printed, so it formats nothing yet.
func (w *world) logf(format string, args ...any) {
	now := w.now()
	w.log = append(w.log, func() string { return fmt.Sprintf("%12v  %s", now, fmt.Sprintf(format, args...)) })
}

func (w *world) violate(format string, args ...any) {
	if w.violation == "" {
		w.violation = fmt.Sprintf(format, args...)
		w.logf("%s", w.violation)
	}
}

// after schedules an event. Events of one moment happen in the order in which they were scheduled.
func (w *world) after(d time.Duration, do func()) {
	e := event{w.now() + d, do}
	i := slices.IndexFunc(w.events, func(other event) bool { return other.at > e.at })
	if i < 0 {
		i = len(w.events)
	}
	w.events = slices.Insert(w.events, i, e)
}

// post has the goroutine of run call change at this moment. It does not block.
func (w *world) post(change func()) {
	w.mu.Lock()
	w.posted = append(w.posted, change)
	w.mu.Unlock()
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// apply is like post, and waits for the call.
func (w *world) apply(change func()) {
	done := make(chan struct{})
	w.post(func() {
		change()
		close(done)
	})
	select {
	case <-done:
	case <-w.over:
	}
}

// start runs f on a goroutine of the program, after the given time.
func (w *world) start(after time.Duration, f func()) {
	w.post(func() { w.running++ })
	time.AfterFunc(after, func() {
		defer w.post(func() { w.running-- }) // also after runtime.Goexit
		f()
	})
}

// run plays the program until it has ended and its requests have settled, or until a rule is broken.
func (w *world) run() {
	const settleTime, timeLimit = 150 * ms, time.Hour
	uuid.SetRand(&sameBytes{source: rand.NewChaCha8([32]byte{})})
	time.Sleep(900 * ms) // an uptime counts whole seconds, so it is now nearly one too high
	w.began, w.tokens = time.Now(), make(map[string]*token)
	w.wake, w.over = make(chan struct{}, 1), make(chan struct{})
	for i := range w.program.nodes {
		w.nodes = append(w.nodes, w.newNode(i))
	}
	defer w.end()
	w.start(0, func() { w.program.play(w) })
	for busyAt := time.Duration(0); w.violation == ""; {
		synctest.Wait()
		if w.takePosted() {
			continue
		}
		next := w.checkOneOwner()
		w.checkOneSuccess()
		w.noteOwners()
		w.sendArrived()
		if w.running > 0 || len(w.events) > 0 {
			busyAt = w.now()
		} else if quiet := w.now() - busyAt; quiet >= settleTime && w.checkNothingIsLeft(quiet) {
			return
		} else {
			next = min(next, w.now()+settleTime)
		}
		switch {
		case w.now() > timeLimit:
			w.violate("the program does not end")
		case len(w.events) > 0 && w.events[0].at <= w.now():
			e := w.events[0]
			w.events = w.events[1:]
			e.do()
		case len(w.events) > 0:
			w.sleep(min(next, w.events[0].at))
		default:
			w.sleep(next)
		}
	}
}

// takePosted makes the posted changes, and reports whether there were any.
func (w *world) takePosted() bool {
	w.mu.Lock()
	posted := w.posted
	w.posted = nil
	w.mu.Unlock()
	for _, change := range posted {
		change()
	}
	return len(posted) > 0
}

func (w *world) sleep(until time.Duration) {
	timer := time.NewTimer(until - w.now())
	defer timer.Stop()
	select {
	case <-w.wake:
	case <-timer.C:
	}
}

// end fails all requests, and waits for the goroutines of the program and of the library.
func (w *world) end() {
	close(w.over)
	for _, p := range w.processes {
		_ = p.Close()
	}
	time.Sleep(time.Hour)
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// sameBytes gives each run the same tokens, and so the same backoffs.
type sameBytes struct {
	mu     sync.Mutex
	source *rand.ChaCha8
}

func (s *sameBytes) Read(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.source.Read(p)
}
