// Package memstore is the backend.Store of package memory. Tests use it to put a Store of their own in between.
//
// It has its own logic instead of running the scripts, because package memory would otherwise
// compile an interpreter for Lua.
package memstore

import (
	"slices"
	"sync"
	"weak"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/assemble"
)

// A Server is a memory.Server.
type Server struct {
	mu      sync.Mutex // guards all fields and what they refer to
	down    bool
	cutOff  map[lockerID]bool // the Lockers that are partitioned
	keys    map[string]*key
	sweepAt int   // the number of keys at which those without use are deleted
	fencing int64 // the largest fencing token; one counter serves all keys
}

// A lockerID identifies a Locker, and does not keep it in memory.
type lockerID = weak.Pointer[distlock.Locker]

// Store returns the Store for a new Locker.
func (s *Server) Store() assemble.Store { return &store{server: s} }

// Locker returns a Locker that shares the locks of s with all others.
func (s *Server) Locker(cfg distlock.Config) (*distlock.Locker, error) {
	cfg.NoPipelining = false
	connection := &store{server: s}
	l, err := assemble.Locker(connection, cfg)
	connection.locker = weak.Make(l)
	return l, err
}

// Delete deletes a key.
func (s *Server) Delete(name string) { s.update(name, func(k *key) { k.lease = nil }) }

// SetDown starts or ends an outage.
func (s *Server) SetDown(down bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.down = down
}

// SetPartitioned starts or ends an outage for l alone. l loses its places in the queues of waiters,
// as when Redis closes its subscription.
func (s *Server) SetPartitioned(l *distlock.Locker, partitioned bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	id := weak.Make(l)
	if !partitioned {
		delete(s.cutOff, id)
		return
	}
	if s.cutOff == nil {
		s.cutOff = make(map[lockerID]bool)
	}
	s.cutOff[id] = true
	for _, k := range s.keys {
		k.waiters = slices.DeleteFunc(k.waiters, func(w *waiter) bool { return w.store.locker == id })
	}
}
