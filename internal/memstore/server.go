// Package memstore is the backend.Store of package memory. Tests use it to put a Store of their own in between.
package memstore

import (
	"sync"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/assemble"
)

// A Server is a memory.Server.
type Server struct {
	mu      sync.Mutex // guards all fields and what they refer to
	down    bool
	keys    map[string]*key
	sweepAt int   // the number of keys at which those without use are deleted
	fencing int64 // the largest fencing token; one counter serves all keys
}

// Store returns the Store for a new Locker.
func (s *Server) Store() assemble.Store { return &store{s} }

// Locker returns a Locker that shares the locks of s with all others.
func (s *Server) Locker(cfg distlock.Config) (*distlock.Locker, error) {
	cfg.NoPipelining = false
	return assemble.Locker(s.Store(), cfg)
}

// Delete deletes a key.
func (s *Server) Delete(name string) { s.update(name, func(k *key) { k.lease = nil }) }

// SetDown starts or ends an outage.
func (s *Server) SetDown(down bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.down = down
}
