package health

import (
	"container/list"
	"sync"
)

// Sleepers are the renewals and waiters that back off after a failure of the server. The zero value has none.
//
// Each request that succeeds wakes a few of them, like the retry budget of gRPC. If the server is back, their
// requests succeed too, and all are awake after a few round trips. If it serves only some requests, as a
// replica does, the early retries stay in proportion to those.
type Sleepers struct {
	mu    sync.Mutex
	wakes list.List // of func(), oldest first
}

const wakesPerSuccess = 2

// Add calls wake once when the sleeper's turn has come, unless remove is called first. wake must not block.
func (s *Sleepers) Add(wake func()) (remove func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	sleeper := s.wakes.PushBack(wake)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.wakes.Remove(sleeper)
	}
}

// RecordSuccesses wakes as many sleepers as the given number of successful requests allows.
func (s *Sleepers) RecordSuccesses(successes int) {
	var woken []func()
	s.mu.Lock()
	for s.wakes.Len() > 0 && len(woken) < successes*wakesPerSuccess {
		woken = append(woken, s.wakes.Remove(s.wakes.Front()).(func()))
	}
	s.mu.Unlock()
	for _, wake := range woken { // without the mutex, because sleepers call remove with their own held
		wake()
	}
}
