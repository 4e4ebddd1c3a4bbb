package transport

import (
	"cmp"
	"context"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

// A scriptedServer stands in for go-redis and its server in a transcript. Each call blocks until the transcript ends it.
type scriptedServer struct {
	Server // nil, because a lane uses no other methods than those below

	timeout         time.Duration // the client's ReadTimeout
	main, pipelines scriptedPool
	distance, cost  time.Duration // the round trip of the network, and the server's time for each request

	freeAt                   instant // when the server has run all that it has got
	pausedUntil, outageUntil instant
	calls                    []*scriptedCall // that have a connection

	mu      sync.Mutex
	arrived []*scriptedCall // that have none yet
	woken   chan struct{}   // tells the transcript that there is something to do
}

// A scriptedPool counts connections. Like go-redis, it hands out the most recently used one, so dead ones come last.
type scriptedPool struct{ size, inUse, alive, dead int }

// A callKind is how a transcript names a call.
type callKind string

const (
	aFlight        callKind = "a flight"
	aProbe         callKind = "a probe"
	aPing          callKind = "a PING"
	aNewConnection callKind = "the probe on a new connection"
)

// A scriptedCall is one call of go-redis.
type scriptedCall struct {
	kind       callKind
	flight     *flight // of aFlight and aProbe
	commands   []redis.Cmder
	isPipeline bool
	timeout    time.Duration

	pool        *scriptedPool // aNewConnection has one of its own
	isLoggingIn bool
	sentAt      instant // of the login or the commands
	dueAt       instant // when that is answered, or fails with err
	err         error
	done        chan struct{}
}

func newScriptedServer() *scriptedServer { return &scriptedServer{woken: make(chan struct{}, 1)} }

func (s *scriptedServer) wake() {
	select {
	case s.woken <- struct{}{}:
	default:
	}
}

// pause stops the server for d. It completes no login meanwhile.
func (s *scriptedServer) pause(now instant, d time.Duration) {
	s.pausedUntil, s.freeAt = now+d, max(s.freeAt, now)+d
	for _, c := range s.calls {
		if c.err == nil {
			c.answerAt(c.dueAt + d)
		}
	}
}

// outage kills all connections without a word, and also those that are made within d.
func (s *scriptedServer) outage(now instant, d time.Duration) {
	s.outageUntil = now + d
	for _, p := range []*scriptedPool{&s.main, &s.pipelines} {
		p.dead, p.alive = p.dead+p.alive, 0
	}
	for _, c := range s.calls {
		c.answerAt(never)
	}
}

func (c *scriptedCall) answerAt(at instant) {
	c.dueAt = at
	if at > c.sentAt+c.timeout {
		c.dueAt, c.err = c.sentAt+c.timeout, os.ErrDeadlineExceeded
	}
}

// accept gives c a connection. A login takes no time unless the server is in trouble.
func (s *scriptedServer) accept(c *scriptedCall, now instant) {
	s.calls, c.sentAt = append(s.calls, c), now
	p := new(scriptedPool)
	if c.kind != aNewConnection {
		p = &s.main
		if c.isPipeline && s.pipelines.inUse < s.pipelines.size {
			p = &s.pipelines
		}
	}
	hasNoConnection := c.kind != aNewConnection && p.inUse >= p.size
	c.pool = p
	p.inUse++
	switch {
	case hasNoConnection: // It waits in vain.
		c.answerAt(never)
	case p.alive > 0:
		p.alive--
		s.write(c, now)
	case p.dead > 0:
		p.dead--
		c.markWritten()
		c.answerAt(never)
	case now < s.outageUntil:
		c.isLoggingIn = true
		c.answerAt(never)
	case now < s.pausedUntil:
		c.isLoggingIn = true
		c.answerAt(s.pausedUntil + s.distance)
	default:
		s.write(c, now)
	}
}

// write sends the commands of c on a connection that works. The server runs them after all earlier ones.
func (s *scriptedServer) write(c *scriptedCall, now instant) {
	c.isLoggingIn, c.sentAt = false, now
	c.markWritten()
	s.freeAt = max(s.freeAt, now)
	if c.kind == aFlight {
		s.freeAt += time.Duration(len(c.commands)) * s.cost
	}
	c.answerAt(s.freeAt + s.distance)
}

func (c *scriptedCall) markWritten() {
	if c.flight != nil {
		c.flight.noteWritten()
	}
}

// nextCall returns the call that is due first and its time, or never.
func (s *scriptedServer) nextCall() (*scriptedCall, instant) {
	if len(s.calls) == 0 {
		return nil, never
	}
	c := slices.MinFunc(s.calls, func(a, b *scriptedCall) int { return cmp.Compare(a.dueAt, b.dueAt) })
	return c, c.dueAt
}

// end lets c return. go-redis closes the connection of a call that has timed out.
func (s *scriptedServer) end(c *scriptedCall) {
	s.calls = slices.DeleteFunc(s.calls, func(other *scriptedCall) bool { return other == c })
	c.pool.inUse--
	if c.err == nil {
		c.pool.alive++
		for _, cmd := range c.commands {
			cmd.(*command).SetVal("OK")
		}
	}
	close(c.done)
}

// block is each call of go-redis. The mutex must not be held.
func (s *scriptedServer) block(c *scriptedCall) error {
	args := c.commands[0].Args()
	if mark, has := args[len(args)-1].(*writeMark); has {
		c.flight, c.kind = mark.flight, aFlight
		if c.flight.isProbe {
			c.kind = aProbe
		}
	}
	c.kind, c.done = cmp.Or(c.kind, aPing), make(chan struct{})
	s.mu.Lock()
	s.arrived = append(s.arrived, c)
	s.wake()
	s.mu.Unlock()
	<-c.done
	return c.err
}

func (s *scriptedServer) Process(ctx context.Context, cmd redis.Cmder) error {
	return s.withTimeout(s.timeout).Process(ctx, cmd)
}

func (s *scriptedServer) Pipeline() Pipeline { return s.withTimeout(s.timeout).Pipeline() }

func (s *scriptedServer) withTimeout(d time.Duration) Commander { return impatient{s, d} }
func (s *scriptedServer) readTimeout() time.Duration            { return s.timeout }
func (s *scriptedServer) poolSizes() (main, pipelines int)      { return s.main.size, s.pipelines.size }

func (s *scriptedServer) poolStats() *redis.PoolStats {
	stats := func(p scriptedPool) *redis.PoolStats {
		return &redis.PoolStats{TotalConns: uint32(p.inUse + p.alive + p.dead), IdleConns: uint32(p.alive + p.dead)}
	}
	both := stats(s.main)
	both.PipelineStats = zeroLike(both.PipelineStats)
	*(*redis.PoolStats)(both.PipelineStats) = *stats(s.pipelines)
	return both
}

// zeroLike makes a value of a type that go-redis does not export by name.
func zeroLike[T any](*T) *T { return new(T) }

func (s *scriptedServer) processOutsidePools(_ context.Context, cmd redis.Cmder, timeout time.Duration) (time.Duration, error) {
	c := &scriptedCall{kind: aNewConnection, commands: []redis.Cmder{cmd}, timeout: timeout}
	err := s.block(c)
	return c.dueAt - c.sentAt, err
}

// An impatient is a scriptedServer with a timeout of its own.
type impatient struct {
	*scriptedServer
	limit time.Duration
}

func (s impatient) Process(_ context.Context, cmd redis.Cmder) error {
	return s.block(&scriptedCall{commands: []redis.Cmder{cmd}, timeout: s.limit})
}

func (s impatient) Pipeline() Pipeline {
	return &scriptedPipeline{s.scriptedServer, scriptedCall{isPipeline: true, timeout: s.limit}}
}

type scriptedPipeline struct {
	server *scriptedServer
	call   scriptedCall
}

func (p *scriptedPipeline) Process(_ context.Context, cmd redis.Cmder) error {
	if wait, is := cmd.(*redis.IntCmd); is { // The replica confirms within the distance.
		wait.SetVal(1)
		return nil
	}
	p.call.commands = append(p.call.commands, cmd)
	return nil
}

func (p *scriptedPipeline) Exec(context.Context) ([]redis.Cmder, error) {
	return nil, p.server.block(&p.call)
}

// A oneServer is the Topology of a plain client.
type oneServer struct {
	Topology // nil, because a lane uses no other methods than those below
	server   Server
}

func (t oneServer) ServerOf(string) (Server, error) { return t.server, nil }
func (oneServer) ReloadSlots()                      {}
func (oneServer) lacksShards() bool                 { return false }
