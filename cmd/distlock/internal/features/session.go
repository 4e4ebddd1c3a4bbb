package features

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/connect"
)

const (
	// minLimit is the time after which a trial on a server nearby counts as hung.
	minLimit = 5 * time.Second

	// minGrace is the [Grace] without a longer node timeout.
	minGrace = 750 * time.Millisecond

	// loginsPerTrial is how much longer a trial may take on a distant server, in times of a login and one request.
	// Those are two round trips at least, and no trial takes more than twenty.
	loginsPerTrial = 15
)

// A session is what the trials share.
type session struct {
	target   *connect.Target
	findings []distlock.Finding
	servers  []server

	plain   distlock.Config // without fencing, replicas, guards and the recovery
	latency time.Duration   // of a login and one request on the slowest node that answers
	limit   time.Duration   // of one trial

	// Each Locker has clients of its own, because a proxy may lead two connections to different servers.
	conns    [2]*connect.Conn
	isSilent bool           // the servers have stopped answering
	closing  sync.WaitGroup // the Lockers of earlier trials
	keys     keys
}

func newSession(ctx context.Context, t *connect.Target, findings []distlock.Finding) (*session, error) {
	s := &session{target: t, findings: findings, limit: max(minLimit, 2*t.Config.NodeTimeout)}
	prefix := t.Config.KeyPrefix + "distlock:check:" + uuid.NewString() + ":"
	if err := s.connect(); err != nil {
		return nil, err
	}
	limited, cancel := context.WithTimeout(ctx, s.limit)
	defer cancel()
	s.servers = onEachNode(limited, s.conns[0].Clients, func(c connect.Client) server { return readServer(limited, c, prefix) })
	for _, server := range s.servers {
		s.latency = max(s.latency, server.latency)
	}
	s.limit += loginsPerTrial * s.latency
	// No lease may expire during a trial, or that would pass for a release.
	s.plain = distlock.Config{KeyPrefix: prefix, TTL: 2 * s.limit, NodeTimeout: t.Config.NodeTimeout, NoFencing: true}
	s.plain.NoRecovery = true // Each trial has new Lockers, which would all wait for the pause of a new server.
	return s, nil
}

// connect gives the session new clients. After an error, it keeps those that it has.
func (s *session) connect() error {
	first, err := s.target.Open()
	if err != nil {
		return err
	}
	second, err := s.target.Open()
	if err != nil {
		_ = first.Close()
		return err
	}
	s.disconnect()
	s.conns = [2]*connect.Conn{first, second}
	return nil
}

func (s *session) disconnect() {
	for _, conn := range s.conns {
		if conn != nil {
			_ = conn.Close()
		}
	}
}

// try runs the trial of a feature. If that gets no answer, the next trial gets new connections, on which it need not wait
// behind this one. If those get no plain lock either, no further trial is run.
func (s *session) try(ctx context.Context, name string, cfg distlock.Config, steps func(*trial) verdict) Row {
	if s.isSilent || ctx.Err() != nil {
		return Row{Name: name, Result: NotTried, Detail: "the server does not answer requests for a lock"}
	}
	row := s.run(ctx, name, cfg, steps)
	if isUnanswered(row.Err) && ctx.Err() == nil && s.connect() == nil {
		s.isSilent = isUnanswered(s.run(ctx, "again:"+uuid.NewString(), s.plain, func(t *trial) verdict {
			t.acquire(t.a)
			return verdict{}
		}).Err)
	}
	return row
}

func (s *session) run(ctx context.Context, name string, cfg distlock.Config, steps func(*trial) verdict) Row {
	ctx, cancel := context.WithTimeout(ctx, s.limit)
	defer cancel()
	t := &trial{session: s, ctx: ctx, cfg: cfg, key: name}
	t.a, t.b = t.newLocker(0, cfg), t.newLocker(1, cfg)
	v := verdict{}
	if t.goesOn() {
		v = steps(t)
	}
	for _, l := range t.lockers {
		s.closing.Go(func() { _ = l.Close() }) // If a node hangs, each Close would delay the next trial.
	}
	switch {
	case t.err != nil:
		return Row{Name: name, Result: Fails, Detail: describe(t.err), Err: t.err}
	case t.fault != "":
		return Row{Name: name, Result: Fails, Detail: t.fault}
	}
	return Row{Name: name, Result: v.result, Detail: v.detail}
}

// Grace returns how long the command waits for an answer once a signal has asked it to stop.
func Grace(t *connect.Target) time.Duration { return max(minGrace, t.Config.NodeTimeout) }

// close deletes the keys of the trials, and closes the clients. It returns false if keys may be left. If ctx ends, a server
// that hangs delays each of its two steps only briefly.
func (s *session) close(ctx context.Context) bool {
	defer s.disconnect()
	closing, closed := s.newStep(ctx)
	go func() { // ends with the Lockers, within two seconds
		s.closing.Wait() // A Locker that cleans up after a failed call writes further keys.
		closed()
	}()
	<-closing.Done()
	deleting, cancel := s.newStep(ctx)
	defer cancel()
	return s.keys.deleteAll(deleting, slices.Concat(s.conns[0].Clients, s.conns[1].Clients))
}

// newStep returns the context for a step of close. It outlasts ctx by the grace, and by more on a distant server.
func (s *session) newStep(ctx context.Context) (context.Context, context.CancelFunc) {
	step, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.limit)
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(Grace(s.target)+2*s.latency, cancel) })
	return step, func() { stop(); cancel() }
}

// reachableClients returns the clients of the nodes that have answered before the trials, or all if none has. Otherwise
// a node of a quorum that hangs would use up the time of a trial.
func (s *session) reachableClients() (clients []connect.Client) {
	for i, client := range s.conns[0].Clients {
		if s.servers[i] != (server{}) || s.latency == 0 {
			clients = append(clients, client)
		}
	}
	return clients
}

// onEachNode calls ask for all nodes at the same time, and returns the results in their order. A node that has not
// answered when ctx ends has the zero result: go-redis heeds no context while it waits for an answer.
func onEachNode[T any](ctx context.Context, clients []connect.Client, ask func(connect.Client) T) []T {
	type answer struct {
		node   int
		result T
	}
	answers := make(chan answer, len(clients))
	for i, client := range clients {
		go func() { answers <- answer{i, ask(client)} }() // ends with the client at the latest
	}
	results := make([]T, len(clients))
	for range results {
		select {
		case a := <-answers:
			results[a.node] = a.result
		case <-ctx.Done():
			return results
		}
	}
	return results
}
