// Package health answers two questions about one Redis server: is it well, and what may be sent to it?
//
// Package transport reports each pipeline and its outcome here. Timeouts, probes, retries of renewals,
// the clean-up and the admission of new attempts all read the result, so that each of them learns what
// the others have seen. The package does no I/O, and no safety depends on it.
package health

import (
	"cmp"
	"sync"
	"time"
)

// An Instant is a time since an origin that the caller chooses.
type Instant = time.Duration

// Never is later than any other Instant.
const Never Instant = 1 << 62

// ProbeInterval is how often a server that is not Healthy is asked on behalf of all that wait for it.
const ProbeInterval = time.Second

// A State says how a server has behaved lately.
//
//	┌─ answering ──────────────┐   an answer is overdue,   ┌─ silent ─────────────────────┐
//	│          error reply     │   or a request fails      │         other failure        │
//	│ Healthy ───────► Failing │ ────────────────────────► │ Hanging ───────► Unreachable │
//	│         ◄───────         │ ◄──────────────────────── │         ◄───────             │
//	│          other reply     │         any reply         │           timeout            │
//	└──────────────────────────┘                           └──────────────────────────────┘
//
// Time alone never improves the state: a failure stays known until the server answers.
type State uint8

// The states.
const (
	Healthy     State = iota
	Failing           // the server replies with errors, such as LOADING or READONLY
	Hanging           // requests wait in vain: the server hangs, or its connections are dead
	Unreachable       // requests fail before their timeout: connections are refused or reset, or replicas are missing
)

// IsSilent reports whether the server has left its latest request unanswered.
func (s State) IsSilent() bool { return s >= Hanging }

// A Server tracks the health of one server. All methods are safe for concurrent use.
type Server struct {
	Sleepers Sleepers
	Gate     Gate

	mu       sync.Mutex
	status   Status
	load     load
	sentAt   Instant // of the latest pipeline, or of the latest ClaimRetry
	probedAt Instant // of the latest probe since the latest answer, or -Never
}

// A Status is a snapshot of a Server.
type Status struct {
	// The server is in the state answering before silentFrom, and in the state silent from then on.
	// silentFrom may be in the future, so that an answer becomes overdue without a timer.
	answering, silent State
	silentFrom        Instant

	DialErr    error         // why the latest request had no connection; nil after an answer
	AnsweredAt Instant       // of the latest answer; 0 if there has been none
	RoundTrip  time.Duration // of the latest answer
	Quickest   time.Duration // of the round trips since the latest failure, so without load; 0 if there is none
	Slowest    time.Duration // of the round trips in about the last second with answers
	slowestAt  Instant
}

// NewServer returns a Server that is Healthy.
func NewServer() *Server {
	return &Server{status: Status{silent: Hanging, silentFrom: Never}, probedAt: -Never}
}

// Status returns what is known now.
func (s *Server) Status() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status
}

// At returns the state at t. A silence that an answer has ended is forgotten.
func (s Status) At(t Instant) State {
	if t < s.silentFrom {
		return s.answering
	}
	return s.silent
}

// HasAnswered reports whether the latest answer is to a request that was written at t or later.
func (s Status) HasAnswered(t Instant) bool { return s.AnsweredAt > 0 && s.AnsweredAt-s.RoundTrip >= t }

// A Pipeline identifies requests that were sent together.
type Pipeline struct {
	Began Instant

	last    int // how many requests the server has been sent in all, up to the end of this pipeline
	backlog int // how many of those were unanswered when it began
}

// Begin records that a pipeline of so many requests is about to be sent. Answer or Fail must follow.
func (s *Server) Begin(now Instant, requests int) Pipeline {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sentAt, s.load.sent = now, s.load.sent+requests
	return Pipeline{Began: now, last: s.load.sent, backlog: s.load.backlog()}
}

// Expect makes the server silent from t on, unless it answers before.
func (s *Server) Expect(t Instant) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.silentFrom = min(s.status.silentFrom, t)
}

// Answer records the server's answer to p. The new state is Healthy or Failing.
func (s *Server) Answer(p Pipeline, now Instant, roundTrip time.Duration, state State) {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := &s.status
	s.load.measure(p, now, roundTrip, st.Slowest, s.Gate.Waiting() > 0)
	st.answering, st.silent, st.silentFrom, st.DialErr = state, Hanging, Never, nil
	st.AnsweredAt, st.RoundTrip, st.Quickest = now, roundTrip, min(cmp.Or(st.Quickest, roundTrip), roundTrip)
	if roundTrip >= st.Slowest || now-st.slowestAt > time.Second {
		st.Slowest, st.slowestAt = roundTrip, now
	}
	s.probedAt = -Never
}

// Fail records that p has ended without an answer. The new state is Hanging or Unreachable. If the server
// has answered on another connection since p began, only that of p was at fault, and nothing changes.
func (s *Server) Fail(p Pipeline, now Instant, dialErr error, state State) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.load.done = max(s.load.done, p.last)
	if st := &s.status; st.AnsweredAt <= p.Began {
		st.silent, st.silentFrom, st.DialErr, st.Quickest = state, min(st.silentFrom, now), dialErr, 0
	}
}

// ClaimProbe reports whether the caller may look for a connection that works, for all requests that are
// overdue. The first probe since an answer may go at once. Further probes go once in each ProbeInterval, and
// only if mayRepeat is true.
func (s *Server) ClaimProbe(now Instant, mayRepeat bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now < s.probedAt+ProbeInterval || s.probedAt != -Never && !mayRepeat {
		return false
	}
	s.probedAt = now
	return true
}

// ClaimRetry returns 0 if nothing was sent to the server for a ProbeInterval. The caller should then cut its
// backoff short, to find out whether the server is back. Otherwise ClaimRetry returns when to ask again.
func (s *Server) ClaimRetry(now Instant) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	wait := max(s.sentAt+ProbeInterval-now, 0)
	if wait == 0 {
		s.sentAt = now
	}
	return wait
}
