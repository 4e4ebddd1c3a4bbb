package monitor

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/recovery"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/transport"
)

// Config has everything that a Monitor may use of its node.
type Config struct {
	Client    *transport.Client
	InQuorum  bool            // the Locker has other nodes too
	KeyPrefix string          // of the Locker, for the names of markers
	Closing   <-chan struct{} // closed when the Locker begins to close

	// Health returns how the latest requests to the server of key have fared.
	Health func(key string) health.State

	// IsRejection reports whether err is a permanent rejection of a command, such as a missing permission.
	IsRejection func(err error) bool

	// Query sends the script e, or the command direct unless that is nil, and waits for the answer.
	// It uses the same connections as the locks, so it reaches the master that they reach.
	Query func(ctx context.Context, e scripts.Eval, direct *transport.Direct) (any, error)
}

// A Monitor has what one Locker knows about the servers behind one node. Its methods are safe for
// concurrent use.
type Monitor struct {
	cfg Config

	mu sync.Mutex // also guards the values of byServer; it is never held while a request is awaited

	// byServer has an entry for each master of a Cluster and each shard of a Ring. A plain or a
	// Sentinel client has a single entry, which outlasts failovers. The nil key stands for all keys
	// whose server is not known.
	byServer map[transport.Server]*server
}

// New returns a Monitor. It sends nothing.
func New(cfg Config) *Monitor {
	return &Monitor{cfg: cfg, byServer: make(map[transport.Server]*server)}
}

// A server is the state that a Monitor keeps for one entry of byServer.
type server struct {
	// Monitor.mu guards these fields.
	history recovery.History     // change it with setHistory
	cached  cachedConditions     // the zero value unless the history is Serving
	polls   recovery.PollLimiter // which polls are under way
	stale   staleCheck
	warning error // says which part of the recovery the server does not support, or is nil

	// These fields are safe for concurrent use.
	pollConn      transport.Aside // the watch's own connection, outside the client's pools
	isPollingPool atomic.Bool     // a goroutine runs pollThroughPool
	isSeeking     atomic.Bool     // a goroutine of seekSuccessor lists the replicas
	askedReplicas sync.Map        // has each transport.Server that has yet to answer askReplica
	successor     atomic.Pointer[successor]
}

// setHistory replaces the history, and drops the conditions that were formatted from the old one.
func (s *server) setHistory(h recovery.History) { s.history, s.cached = h, cachedConditions{} }

// lockServer locks m.mu, and returns the state of the server of key. The caller must unlock m.mu.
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

// History returns what is known of the restarts and promotions of the server of key.
func (m *Monitor) History(key string) recovery.History {
	s := m.lockServer(key)
	defer m.mu.Unlock()
	return s.history
}

// A runner runs a script, and returns its answer. The caller's choice of runner decides which
// connection the script takes.
type runner = func(scripts.Eval) (any, error)

// poolRunner returns a runner that uses the connections of the locks. The client's hooks see the
// values of ctx.
func (m *Monitor) poolRunner(ctx context.Context) runner {
	return func(e scripts.Eval) (any, error) { return m.cfg.Query(ctx, e, nil) }
}
