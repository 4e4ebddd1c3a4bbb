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
	probedAt Instant // 0 if there has been no probe since the latest answer
}

// A Status is a snapshot of a Server.
type Status struct {
	// The state is whileAnswering before silentFrom, and whileSilent from then on.
	// silentFrom may be in the future, so that an answer becomes overdue without a timer.
	whileAnswering, whileSilent State
	silentFrom                  Instant

	DialErr    error         // why the latest request had no connection; nil after an answer
	SentAt     Instant       // of the latest pipeline, or of the latest ClaimRetry
	FailedAt   Instant       // of the latest pipeline without an answer
	AnsweredAt Instant       // of the latest answer; 0 if there has been none
	RoundTrip  time.Duration // of the latest answer
	Quickest   time.Duration // the shortest round trip since the latest failure; 0 if there is none
	Slowest    time.Duration // the longest round trip in the second before the latest answer
	slowestAt  Instant
}

// NewServer returns a Server that is Healthy.
func NewServer() *Server {
	return &Server{status: Status{whileSilent: Hanging, silentFrom: Never}}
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
		return s.whileAnswering
	}
	return s.whileSilent
}

// HasAnswered reports whether the latest answer is to a request that was written at t or later.
func (s Status) HasAnswered(t Instant) bool { return s.AnsweredAt > 0 && s.AnsweredAt-s.RoundTrip >= t }

// A Pipeline identifies requests that were sent together.
type Pipeline struct {
	Began   Instant
	Backlog int // the requests that were unanswered then, with its own

	// Server.mu guards these fields.
	requests int
	position int // the requests that the server had to answer when it was written, with its own
	last     int // how many requests have been written in all, up to the end of this pipeline
}

// Begin records that p, with so many requests, is about to be sent. Its answer, or the lack of
// one, must be recorded.
func (s *Server) Begin(p *Pipeline, now Instant, requests int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	*p = Pipeline{Began: now, Backlog: s.load.backlog() + requests, requests: requests}
	s.status.SentAt, s.load.connecting = now, append(s.load.connecting, p)
}

// RecordWrite records that p has got a connection, and so takes its place in the server's backlog.
func (s *Server) RecordWrite(p *Pipeline) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.load.write(p)
}

// ExpectAnswerBy makes the server silent from t on, unless it answers before.
func (s *Server) ExpectAnswerBy(t Instant) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.silentFrom = min(s.status.silentFrom, t)
}

// RecordAnswer records the server's answer to p. The new state is Healthy or Failing.
func (s *Server) RecordAnswer(p *Pipeline, now Instant, roundTrip time.Duration, state State) {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := &s.status
	s.load.measure(p, now, roundTrip, st.Slowest)
	s.endSilence()
	st.whileAnswering = state
	st.AnsweredAt, st.RoundTrip, st.Quickest = now, roundTrip, min(cmp.Or(st.Quickest, roundTrip), roundTrip)
	if roundTrip >= st.Slowest || now-st.slowestAt > time.Second {
		st.Slowest, st.slowestAt = roundTrip, now
	}
}

// RecordOvertakenAnswer records an answer to p that has come after the answer to a much later request, as when
// TCP has retransmitted a packet. It ends a silence, but its round trip is not the server's. If that counted, the
// next overdue request would get its probe later.
func (s *Server) RecordOvertakenAnswer(p *Pipeline) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.load.end(p)
	s.endSilence()
}

// endSilence records that the server has answered. s.mu must be held.
func (s *Server) endSilence() {
	s.status.whileSilent, s.status.silentFrom, s.status.DialErr, s.probedAt = Hanging, Never, nil, 0
}

// RecordNoAnswer records that p has ended without an answer. The new state is Hanging or Unreachable. If the server
// has answered on another connection since p began, the fault was in the connection of p, and the state stays.
func (s *Server) RecordNoAnswer(p *Pipeline, now Instant, dialErr error, state State) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.load.end(p)
	if st := &s.status; st.AnsweredAt <= p.Began {
		st.whileSilent, st.silentFrom, st.DialErr, st.Quickest = state, min(st.silentFrom, now), dialErr, 0
		st.FailedAt = now
	}
}

// ClaimProbe reports whether the caller may look for a connection that works, for all requests that are
// overdue. The first probe since an answer may go at once. A further probe may go once the interval has passed,
// and only if mayRepeat is true.
func (s *Server) ClaimProbe(now Instant, interval time.Duration, mayRepeat bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.probedAt != 0 && (!mayRepeat || now-s.probedAt < interval) {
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
	wait := max(s.status.SentAt+ProbeInterval-now, 0)
	if wait == 0 {
		s.status.SentAt = now
	}
	return wait
}
