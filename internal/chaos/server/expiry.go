package server

import (
	"sync"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/alicebob/miniredis/v2/server"
)

// An expiryClock ages the keys of a miniredis only before a client's command. By itself, miniredis also does so
// before each command of a script. Redis expires no key while a script runs, and the library's scripts rely on that.
type expiryClock struct {
	m       *miniredis.Miniredis
	clients sync.Map   // the set of *server.Peer that are connections; a script's commands have other peers
	mu      sync.Mutex // keeps the clock from going back
}

// beforeCommand sets the clock, unless c is the peer of a script.
func (e *expiryClock) beforeCommand(c *server.Peer) {
	if _, isClient := e.clients.Load(c); !isClient {
		if c.Ctx != nil { // Only a new connection has none.
			return
		}
		e.clients.Store(c, nil)
		c.OnDisconnect(func() { e.clients.Delete(c) })
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.m.SetTime(time.Now())
}
