package memstore

// Keys returns how many keys s stores.
func Keys(s *Server) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.keys)
}
