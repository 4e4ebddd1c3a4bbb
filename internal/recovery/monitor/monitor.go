// Package monitor finds out when the servers behind one node restart, are promoted or are replaced. It gathers their
// reports, and package recovery decides what follows from them. It knows no token and no vote.
package monitor

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/recovery"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/transport"
)

// Config has all that a Monitor may use of its node.
type Config struct {
	Client    *transport.Client
	InQuorum  bool
	KeyPrefix string
	Closing   <-chan struct{} // closed when the Locker begins to close

	// Health returns the state of the server of key.
	Health func(key string) health.State

	// IsRefusal reports whether the server will always refuse the command that has failed with err.
	IsRefusal func(err error) bool

	// Query sends e, or direct unless that is nil, on the connections that the locks use.
	Query func(ctx context.Context, e scripts.Eval, direct *transport.Direct) (any, error)
}

// A Monitor has what a Locker knows about each server behind one node. Its methods are safe for concurrent use.
type Monitor struct {
	cfg Config

	mu       sync.Mutex // also guards the values of byServer
	byServer map[transport.Server]*server
}

// New returns a Monitor. It sends nothing.
func New(cfg Config) *Monitor {
	return &Monitor{cfg: cfg, byServer: make(map[transport.Server]*server)}
}

type server struct {
	history recovery.History
	usual   formattedTerms // for the history, once that is Serving; the zero value until then
	watch   recovery.Watch
	aside   transport.Aside // for the questions of the watch; it needs no mutex
	warning error           // for the votes of a server that is Unsupported; it may be nil even then
	audit   audit

	isAskingPool  atomic.Bool // see askForEpoch
	isSeeking     atomic.Bool // see seekSuccessor
	askedReplicas sync.Map    // those that have not answered it yet
	successor     atomic.Pointer[successor]
}

// formattedTerms are the Conditions for the inquiries with one memory.
type formattedTerms struct {
	riskPeriod time.Duration
	word       scripts.Word
}

func (s *server) setHistory(h recovery.History) { s.history, s.usual = h, formattedTerms{} }

// lockServer locks the mutex, and returns the state of the server of key.
func (m *Monitor) lockServer(key string) *server {
	id, _ := m.cfg.Client.ServerOf(key)
	m.mu.Lock()
	s := m.byServer[id]
	if s == nil {
		s = new(server)
		m.byServer[id] = s
	}
	return s
}

// History returns what is known of the restarts of the server of key.
func (m *Monitor) History(key string) recovery.History {
	s := m.lockServer(key)
	defer m.mu.Unlock()
	return s.history
}

// A runner runs a script, and returns its answer.
type runner = func(scripts.Eval) (any, error)

// runner returns one for queries with the values of ctx.
func (m *Monitor) runner(ctx context.Context) runner {
	return func(e scripts.Eval) (any, error) { return m.cfg.Query(ctx, e, nil) }
}
