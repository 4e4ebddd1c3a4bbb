package client

import (
	"context"
	"sync"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/server"
	"github.com/lilith/distlock/internal/chaos/workload"
)

// NewLocal returns the client with the given index as goroutines of this process. It is not started.
func NewLocal(s *Shared, index int, dial func() server.Clients) Client {
	return &localClient{shared: s, index: index, dial: dial}
}

// A localClient is a client in this process. It implements [Client]. While it is paused, its
// workers stop at the next step, but the timers of the library continue, as if one thread of a
// process were blocked. When it crashes, its connections are closed and nothing more is recorded.
type localClient struct {
	shared *Shared
	index  int
	dial   func() server.Clients

	mu        sync.Mutex
	instance  *localInstance // the current one
	instances int            // how many were started
	all       sync.WaitGroup
}

// A localInstance is one instance of the client, from its start to its crash. It implements
// [workload.Env].
type localInstance struct {
	shared *Shared
	config workload.Config
	dialed server.Clients
	stop   context.CancelFunc
	ops    pendingOps

	mu           sync.Mutex
	dead         bool
	disconnected chan struct{} // closed once a crashed instance has no connections
	resumed      chan struct{} // not nil while paused
}

// Start implements [Client].
func (c *localClient) Start(context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	l := &localInstance{
		shared: c.shared, config: c.shared.configFor(c.index, c.instances), dialed: c.dial(), disconnected: make(chan struct{}),
	}
	wl, err := workload.New(l.config, l, func(cfg distlock.Config) (locker *distlock.Locker, err error) {
		c.shared.withLabel(func() { locker, err = l.dialed.NewLocker(cfg, l.config.ClockOffset) })
		return locker, err
	})
	if err != nil {
		l.dialed.Close()
		return err
	}
	c.instances++
	c.instance = l
	var ctx context.Context
	ctx, l.stop = context.WithCancel(context.Background())
	c.shared.withLabel(func() {
		c.all.Go(func() { // Stop waits for it
			wl.Run(ctx)
			l.dialed.Close()
		})
	})
	return nil
}

// Stop implements [Client]. It waits until all instances have ended.
func (c *localClient) Stop() error {
	if l := c.current(); l != nil {
		l.resume()
		l.stop()
	}
	c.all.Wait()
	return nil
}

// Goroutines implements [Client]. Shared.Goroutines counts those of this process.
func (c *localClient) Goroutines() int { return 0 }

// Close implements [Client].
func (c *localClient) Close() error { return nil }

// SetKeys implements [Client]. Instances read the keys from Shared.
func (c *localClient) SetKeys(workload.Keys) {}

// Uses implements [Client].
func (c *localClient) Uses(keys []string) bool { return c.current().ops.uses(keys) }

func (c *localClient) current() *localInstance {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.instance
}

// Name implements [Client].
func (c *localClient) Name() string { return c.current().config.Name }

// Pause implements [Client].
func (c *localClient) Pause(context.Context) error {
	c.current().pause()
	return nil
}

// Resume implements [Client].
func (c *localClient) Resume(context.Context) error {
	c.current().resume()
	return nil
}

// Crash implements [Client].
func (c *localClient) Crash(context.Context) error {
	c.current().crash()
	return nil
}

// Await returns when an operation of the given kind begins, or when ctx ends.
func (c *localClient) Await(ctx context.Context, kind history.OpKind) error {
	return c.current().ops.await(ctx, kind)
}

func (l *localInstance) pause() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.resumed == nil && !l.dead {
		l.resumed = make(chan struct{})
	}
}

func (l *localInstance) resume() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.resumed != nil {
		close(l.resumed)
		l.resumed = nil
	}
}

// crash ends the instance without a release. It records the operations in progress with outcome
// history.Unknown, and closes the connections.
func (l *localInstance) crash() {
	l.mu.Lock()
	if l.dead {
		l.mu.Unlock()
		return
	}
	l.dead = true
	l.shared.recordKilled(&l.ops)
	l.mu.Unlock()
	l.dialed.Close()
	close(l.disconnected)
	l.stop()
	l.resume()
}

// Keys implements [workload.Env].
func (l *localInstance) Keys() workload.Keys { return l.shared.Keys() }

// Now implements [workload.Env].
func (l *localInstance) Now() time.Duration { return l.shared.Recorder.Now() }

// At implements [workload.Env].
func (l *localInstance) At(t, _ time.Time) time.Duration { return timeOn(l.Now, t) }

// WaitUnpaused implements [workload.Env].
func (l *localInstance) WaitUnpaused(int) {
	l.mu.Lock()
	resumed := l.resumed
	l.mu.Unlock()
	if resumed != nil {
		<-resumed
	}
}

// Begin implements [workload.Env].
func (l *localInstance) Begin(o history.Op) {
	l.mu.Lock()
	dead := l.dead
	awaited := !dead && l.ops.begin(o)
	l.mu.Unlock()
	if dead {
		<-l.disconnected // an operation that is not recorded must not reach a node
		return
	}
	if awaited && o.Kind != history.OpRenew { // the hook for a renewal runs in the middle of it
		holdForFault(func() bool {
			l.mu.Lock()
			defer l.mu.Unlock()
			return l.dead || l.resumed != nil
		})
	}
}

// End implements [workload.Env].
func (l *localInstance) End(o history.Op) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.dead {
		return
	}
	l.ops.end(o)
	l.shared.Recorder.Op(o)
}

// Vote implements [workload.Env].
func (l *localInstance) Vote(v history.Vote) { l.shared.OnVote(v) }

// Ask implements [workload.Env].
func (l *localInstance) Ask(r workload.Request) workload.Reply {
	if r.Kind == workload.Audit { // it changes nothing, and must not delay a crash
		return l.shared.Resources.Answer(r)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.dead {
		return workload.Reply{}
	}
	return l.shared.Resources.Answer(r)
}
