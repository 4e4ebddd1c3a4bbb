package chaos

import (
	"sync"
	"time"
)

// A Recorder records a [History]. Its methods are safe for concurrent use.
type Recorder struct {
	now func() time.Duration

	mu sync.Mutex
	h  History
}

// NewRecorder returns a Recorder for a history that starts now.
func NewRecorder() *Recorder {
	start := time.Now()
	return &Recorder{now: func() time.Duration { return time.Since(start) }}
}

// Now returns the time since the start of the history.
func (r *Recorder) Now() time.Duration { return r.now() }

// Op records an operation.
func (r *Recorder) Op(o Op) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.h.Ops = append(r.h.Ops, o)
}

// Injection records a fault that was injected. Call the returned function when the fault is healed;
// until then its End is the end of the history.
func (r *Recorder) Injection(in Injection) (healed func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := len(r.h.Injections)
	in.End = -1
	r.h.Injections = append(r.h.Injections, in)
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.h.Injections[i].End = r.now()
	}
}

// History returns a copy of the history so far.
func (r *Recorder) History() *History {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.h
	h.Elapsed = r.now()
	h.Ops = append([]Op(nil), h.Ops...)
	h.Injections = append([]Injection(nil), h.Injections...)
	for i := range h.Injections {
		if h.Injections[i].End < 0 {
			h.Injections[i].End = h.Elapsed
		}
	}
	return &h
}

// Amend calls change with the history, under the recorder's lock.
func (r *Recorder) Amend(change func(*History)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.h)
}

// NewRecorderAt returns a Recorder that uses the caller's clock. now returns the time since the
// start of the history.
func NewRecorderAt(now func() time.Duration) *Recorder { return &Recorder{now: now} }
