package chaos

import (
	"slices"
	"sync"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/check"
	"github.com/lilith/distlock/internal/chaos/stall"
)

// A Recorder records what happens in a test: the operations of Lockers with [Recorder.Trace], the
// work that they protect with [Recorder.Section], its writes with [Recorder.Write], and the faults of a
// nemesis or of [Inject]. Create one with [NewRecorder]. Its methods are safe for concurrent use.
type Recorder struct {
	now    func() time.Duration
	boards sync.Map // of *effect.Board: see boardOf
	writes writeLog
	offers chan heldWrite // unbuffered; the nemesis receives from it when it wants to hold a write back

	mu           sync.Mutex
	h            history.History
	releasing    map[string]history.Op // releases that have not returned, by token
	sections     []check.Section       // in the order of their starts
	openSections int
	delays       []check.Delay
	firstTTL     time.Duration   // of the first lease; 0 before it
	granted      chan struct{}   // closed at the next lease; nil if nobody waits for one
	seed         uint64          // of StartNemesis; 0 without it
	asked        []history.Row   // the kinds of faults of StartNemesis
	traced       []string        // the clients of Trace
	nodes        []watchedNode   // of the clusters that have got faults
	customNodes  []string        // the nodes that the program implements, whose requests cannot be seen
	dialed       []*dialedClient // that have got faults
	stalls       *stall.Log      // nil before the first call of Trace
}

// NewRecorder returns a Recorder for a history that starts now.
func NewRecorder() *Recorder {
	start := time.Now()
	return NewRecorderAt(func() time.Duration { return time.Since(start) })
}

// NewRecorderAt returns a Recorder that uses the caller's clock. now returns the time since the
// start of the history.
func NewRecorderAt(now func() time.Duration) *Recorder {
	return &Recorder{now: now, releasing: make(map[string]history.Op), offers: make(chan heldWrite)}
}

// Now returns the time since the start of the history.
func (r *Recorder) Now() time.Duration { return r.now() }

// Op records an operation that has ended.
func (r *Recorder) Op(o history.Op) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if begun, ok := r.releasing[o.Token]; ok && o.Kind == history.OpRelease {
		o.Start = min(o.Start, begun.Start)
		delete(r.releasing, o.Token)
	}
	r.h.Ops = append(r.h.Ops, o)
	if o.Kind == history.OpAcquire && o.Outcome == history.Done {
		setDefault(&r.firstTTL, o.TTL)
		if r.granted != nil {
			close(r.granted)
			r.granted = nil
		}
	}
}

// nextLease returns a channel that is closed when the next lease is recorded, and the TTL of the
// first lease, or 0 if there has been none.
func (r *Recorder) nextLease() (granted <-chan struct{}, firstTTL time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.granted == nil {
		r.granted = make(chan struct{})
	}
	return r.granted, r.firstTTL
}

// Injection records a fault that was injected. Call the returned function when the fault is healed;
// until then its End is the end of the history.
func (r *Recorder) Injection(in history.Injection) (healed func()) {
	return r.beginInjection(in, func(*history.Injection) {})
}

// beginInjection is Injection, and lets correct change the record once its end is known.
func (r *Recorder) beginInjection(in history.Injection, correct func(*history.Injection)) (healed func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := len(r.h.Injections)
	in.End = -1
	r.h.Injections = append(r.h.Injections, in)
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.h.Injections[i].End = r.now()
		correct(&r.h.Injections[i])
	}
}

// History returns a copy of the history so far. A release in progress has the outcome [history.Unknown].
func (r *Recorder) History() *history.History {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.historyLocked()
}

func (r *Recorder) historyLocked() *history.History {
	h := r.h
	h.Elapsed = r.now()
	h.Ops = slices.Clone(h.Ops)
	for _, o := range r.releasing {
		o.End, o.Outcome = h.Elapsed, history.Unknown
		h.Ops = append(h.Ops, o)
	}
	h.Votes, h.Used = slices.Clone(h.Votes), r.usedNodesLocked()
	h.Injections = slices.Clone(h.Injections)
	for i := range h.Injections {
		if h.Injections[i].End < 0 {
			h.Injections[i].End = h.Elapsed
		}
	}
	r.nameClientsLocked(h.Injections)
	return &h
}

// Amend calls change with the history, under the recorder's lock.
func (r *Recorder) Amend(change func(*history.History)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.h)
}
