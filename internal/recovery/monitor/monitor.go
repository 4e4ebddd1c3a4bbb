package monitor

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/recovery"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/transport"
)

// Config has everything that a Monitor may use of its node.
type Config struct {
	Client    *transport.Client
	InQuorum  bool   // the Locker has other nodes too
	KeyPrefix string // of the Locker, for the names of markers

	// Health returns how the latest requests to the server of key have fared.
	Health func(key string) health.State

	// IsRejection reports whether err is a permanent rejection of a command, such as a missing permission.
	IsRejection func(err error) bool

	// Query sends the script e, or the command direct unless that is nil, and waits for the answer.
	// It uses the same connections as the locks, so it reaches the master that they reach.
	Query func(ctx context.Context, e scripts.Eval, direct *transport.Direct) (answer any, notes scripts.Notes, err error)
}

// A Monitor is one Locker's access to what is known about the servers behind one node. Its methods
// are safe for concurrent use.
type Monitor struct {
	cfg Config
	*shared

	// own takes the place of shared.byServer once a hook has renamed a key of a sharded client. A key then
	// says nothing about its server, so a poll for one Locker would not serve another. shared.mu guards it.
	own map[transport.Server]*server

	evictionDue clock.Instant // see EpochCheck.MayAskEviction; shared.mu guards it

	isMarkerRejected atomic.Bool // this Locker has found no name under which it may write the marker of a promotion
}

// New returns a Monitor, which the caller should Close. It sends nothing.
func New(cfg Config) *Monitor {
	return &Monitor{cfg: cfg, shared: join(clientKey{cfg.Client.Identity, cfg.InQuorum}), own: make(map[transport.Server]*server)}
}

// A server is the state for one entry of shared.byServer.
type server struct {
	// shared.mu guards these fields.
	history recovery.History // change it with setHistory
	cached  cachedConditions // the zero value unless the history is Serving
	stale   staleCheck
	warning error // says which part of the recovery the server does not support, or is nil

	lastAnswer, lastAsked, lastFailure clock.Instant // see recovery.Policy

	triedMarkers map[[2]string]bool // by KeyPrefix and the ID of the epoch: see ClaimMarker

	polls    recovery.PollLimiter // which polls are under way
	watchers []watcher            // those that wait for the next poll
	nextPoll clock.Instant        // when that is due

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
	byServer := m.byServer
	if m.cfg.Client.RenamesKeys() {
		byServer = m.own
	}
	s := byServer[id]
	if s == nil {
		s = new(server)
		byServer[id] = s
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

// PoolRunner returns a runner that uses the connections of the locks. The client's hooks see the
// values of ctx.
func (m *Monitor) PoolRunner(ctx context.Context) runner {
	return func(e scripts.Eval) (any, error) {
		answer, _, err := m.cfg.Query(ctx, e, nil)
		return answer, err
	}
}
