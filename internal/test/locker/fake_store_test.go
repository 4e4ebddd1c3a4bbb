package locker_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/memstore"
	"github.com/lilith/distlock/internal/owner"
)

// A fakeStore stores its locks in a memstore.Server and records the requests. A test can delay the answers, set
// their verdicts and send notifications.
type fakeStore struct {
	assemble.Store // for the methods that no test changes

	server *memstore.Server
	store  assemble.Store // of server

	mu     sync.Mutex
	calls  []storeCall
	delay  map[string]time.Duration // before the answer, by operation
	answer map[string]backend.Verdict
	err    error // of a vote that is Unanswered or Rejected
	woken  bool  // a release notifies another process
	split  bool  // no attempt gets a majority
	yields bool  // other processes wait, so an attempt that yields is refused
	wakes  int   // calls of Await
	wake   func(released bool)
}

type storeCall struct {
	backend.Limits // of req

	op  string
	req any // the request of op: see sent
	at  time.Time
}

func newFakeStore() *fakeStore {
	server := new(memstore.Server)
	store := server.Store()
	return &fakeStore{
		Store: store, server: server, store: store,
		delay: make(map[string]time.Duration), answer: make(map[string]backend.Verdict),
	}
}

func newLocker(t *testing.T, cfg distlock.Config) (*distlock.Locker, *fakeStore) {
	t.Helper()
	store := newFakeStore()
	l, err := assemble.Locker(store, cfg)
	require.NoError(t, err)
	return l, store
}

// setVerdict makes later requests of op fail with v. With Agreed they succeed again.
func (s *fakeStore) setVerdict(op string, v backend.Verdict) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.answer[op] = v
}

// setDelay delays the answers to later requests of op.
func (s *fakeStore) setDelay(op string, d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.delay[op] = d
}

// lockAsOther locks key for another owner for d. That owner is one who notifies of its release.
func (s *fakeStore) lockAsOther(key string, d time.Duration) { s.lockAs(another, key, d) }

var another = owner.Token("", owner.NewID(true))

func (s *fakeStore) lockAs(token, key string, d time.Duration) {
	s.deleteKey(key)
	s.store.Acquire(background, backend.AcquireRequest{Key: key, Token: token, TTL: d})
}

func (s *fakeStore) deleteKey(key string) { s.server.Delete(key) }

func (s *fakeStore) owner(key string) string {
	return s.store.Inspect(background, backend.InspectRequest{Key: key}).Owner
}

// requests returns the requests of op so far.
func (s *fakeStore) requests(op string) (calls []storeCall) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.calls {
		if c.op == op {
			calls = append(calls, c)
		}
	}
	return calls
}

// sent returns the requests of one type so far.
func sent[Request any](s *fakeStore) (requests []Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.calls {
		if req, is := c.req.(Request); is {
			requests = append(requests, req)
		}
	}
	return requests
}

// begin records the call and waits for the delay. If ok is false, d is the answer.
func (s *fakeStore) begin(ctx context.Context, call storeCall, onVote func(backend.Vote)) (d backend.Decision, ok bool) {
	s.mu.Lock()
	call.at = time.Now()
	s.calls = append(s.calls, call)
	delay, answer := s.delay[call.op], backend.Agreed
	if v, set := s.answer[call.op]; set {
		answer = v
	}
	s.mu.Unlock()
	if answer == backend.Unanswered && delay == 0 {
		delay = call.NodeTimeout
	}
	if delay > 0 {
		select {
		case <-time.After(delay):
		case <-ctx.Done():
			return failed(onVote, backend.Unanswered, ctx.Err()), false
		}
	}
	if answer == backend.Agreed {
		return d, true
	}
	return failed(onVote, answer, s.err), false
}

// failed returns the decision on a request that was not executed, and reports its vote to onVote, which may be nil.
func failed(onVote func(backend.Vote), v backend.Verdict, err error) backend.Decision {
	vote := backend.Vote{Node: "memory", Err: err}
	if v == backend.Denied {
		vote.Outcome = backend.Refused
	}
	if onVote != nil {
		onVote(vote)
	}
	return backend.Decision{Verdict: v, Votes: []backend.Vote{vote}}
}

func (s *fakeStore) Acquire(ctx context.Context, req backend.AcquireRequest) (res backend.AcquireResult) {
	d, ok := s.begin(ctx, storeCall{op: "acquire", req: req, Limits: req.Limits}, req.OnVote)
	switch {
	case !ok:
		res.Decision = d
	case s.split:
		res.Decision, res.Split = failed(req.OnVote, backend.Denied, nil), true
	case s.yields && req.Yields:
		res.Verdict, res.Owner, res.Remaining = backend.Denied, owner.Waiters, turnOfOthers
	default:
		res = s.store.Acquire(ctx, req)
	}
	return res
}

// turnOfOthers is how long a fakeStore that yields leaves the lock to others.
const turnOfOthers = 20 * time.Millisecond

func (s *fakeStore) Extend(ctx context.Context, req backend.ExtendRequest) backend.ExtendResult {
	if d, ok := s.begin(ctx, storeCall{op: "extend", req: req, Limits: req.Limits}, req.OnVote); !ok {
		return backend.ExtendResult{Decision: d}
	}
	return s.store.Extend(ctx, req)
}

func (s *fakeStore) Release(ctx context.Context, req backend.ReleaseRequest) backend.ReleaseResult {
	if d, ok := s.begin(ctx, storeCall{op: "release", req: req, Limits: req.Limits}, req.OnVote); !ok {
		return backend.ReleaseResult{Decision: d}
	}
	return backend.ReleaseResult{Decision: s.store.Release(ctx, req).Decision, Woken: s.woken}
}

func (s *fakeStore) Complete(ctx context.Context, req backend.CompleteRequest) backend.CompleteResult {
	if d, ok := s.begin(ctx, storeCall{op: "complete", req: req, Limits: req.Limits}, req.OnVote); !ok {
		return backend.CompleteResult{Decision: d}
	}
	return s.store.Complete(ctx, req)
}

func (s *fakeStore) Inspect(ctx context.Context, req backend.InspectRequest) backend.InspectResult {
	if d, ok := s.begin(ctx, storeCall{op: "inspect", req: req, Limits: req.Limits}, req.OnVote); !ok {
		return backend.InspectResult{Decision: d}
	}
	return s.store.Inspect(ctx, req)
}

func (s *fakeStore) FreePermits(ctx context.Context, req backend.FreePermitsRequest) backend.FreePermitsResult {
	if d, ok := s.begin(ctx, storeCall{op: "survey", req: req, Limits: req.Limits}, req.OnVote); !ok {
		return backend.FreePermitsResult{Decision: d}
	}
	return s.store.FreePermits(ctx, req)
}

func (s *fakeStore) HandOver(ctx context.Context, req backend.HandOverRequest) backend.ReleaseResult {
	if d, ok := s.begin(ctx, storeCall{op: "handover", req: req, Limits: req.Release.Limits}, req.Release.OnVote); !ok {
		req.OnAcquired(backend.AcquireResult{Decision: failed(req.Acquire.OnVote, d.Verdict, s.err)})
		return backend.ReleaseResult{Decision: d}
	}
	return s.store.HandOver(ctx, req)
}

func (s *fakeStore) Announce(ctx context.Context, req backend.AnnounceRequest) {
	if _, ok := s.begin(ctx, storeCall{op: "announce", req: req, Limits: req.Limits}, nil); ok {
		s.store.Announce(ctx, req)
	}
}

func (s *fakeStore) Await(req backend.AwaitRequest) (stop func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls = append(s.calls, storeCall{op: "await", req: req, at: time.Now()})
	s.wakes++
	s.wake = req.OnWake
	id := s.wakes
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if id == s.wakes { // otherwise a later Await has replaced it
			s.wake = nil
		}
	}
}

// notifyRelease sends the notification of a release. It reports whether there is a subscription.
func (s *fakeStore) notifyRelease() bool { return s.notify(true) }

func (s *fakeStore) notify(released bool) bool {
	s.mu.Lock()
	wake := s.wake
	s.mu.Unlock()
	if wake != nil {
		wake(released)
	}
	return wake != nil
}
