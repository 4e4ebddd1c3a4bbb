package node

import "sync"

// tokens is a set of owners' tokens. It forgets old ones rather than grow without end.
type tokens struct {
	size int // how many it remembers at least

	mu            sync.Mutex
	recent, older map[string]struct{}
}

func (s *tokens) add(token string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.recent) == s.size {
		s.older, s.recent = s.recent, nil
	}
	if s.recent == nil {
		s.recent = make(map[string]struct{})
	}
	s.recent[token] = struct{}{}
}

func (s *tokens) has(token string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, recent := s.recent[token]
	_, older := s.older[token]
	return recent || older
}
