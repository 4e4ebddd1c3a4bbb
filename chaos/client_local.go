package chaos

import (
	"context"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/redlock"
	"github.com/lilith/distlock/single"
)

// A newLocker makes the Locker of a client.
type newLocker func(clients []redis.UniversalClient, cfg distlock.Config) (*distlock.Locker, error)

// newLibraryLocker returns a Locker of package single for one node, and of package redlock for
// several.
func newLibraryLocker(clients []redis.UniversalClient, cfg distlock.Config) (*distlock.Locker, error) {
	if len(clients) == 1 {
		return single.New(clients[0], cfg)
	}
	return redlock.New(clients, cfg)
}

// A localClient is a client in this process. It implements [Client]. While it is paused, its
// workers stop at the next step, but the timers of the library continue, as if one thread of a
// process were blocked. When it crashes, its connections are closed and nothing more is recorded.
type localClient struct {
	shared *sharedState
	index  int
	dial   func() []redis.UniversalClient
	locker newLocker

	mu        sync.Mutex
	instance  *localInstance // the current one
	instances int            // how many were started
	all       sync.WaitGroup
}

// A localInstance is one instance of the client, from its start to its crash. It implements env.
type localInstance struct {
	shared *sharedState
	config workloadConfig
	dialed []redis.UniversalClient
	stop   context.CancelFunc
	reads  ledgerReads
	ops    pendingOps

	mu           sync.Mutex
	dead         bool
	disconnected chan struct{} // closed once a crashed instance has no connections
	resumed      chan struct{} // not nil while paused
}

// start starts an instance. stop ends it.
func (c *localClient) start() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	l := &localInstance{shared: c.shared, config: c.shared.configFor(c.index, c.instances), dialed: c.dial(), disconnected: make(chan struct{})}
	wl, err := newWorkload(l.config, l, func(cfg distlock.Config) (*distlock.Locker, error) { return c.locker(l.dialed, cfg) })
	if err != nil {
		l.close()
		return err
	}
	c.instances++
	c.instance = l
	var ctx context.Context
	ctx, l.stop = context.WithCancel(context.Background())
	c.shared.withLabel(func() {
		c.all.Go(func() { // stop waits for it
			wl.run(ctx)
			l.close()
		})
	})
	return nil
}

// stop stops the client, and waits until all its instances have ended.
func (c *localClient) stop() error {
	if l := c.current(); l != nil {
		l.resume()
		l.stop()
	}
	c.all.Wait()
	return nil
}

func (c *localClient) setKeys([]string) {} // instances read them from sharedState

func (c *localClient) uses(keys []string) bool { return c.current().ops.uses(keys) }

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

// Start implements [Client].
func (c *localClient) Start(context.Context) error { return c.start() }

// Await returns when an operation of the given kind begins, or when ctx ends.
func (c *localClient) Await(ctx context.Context, kind OpKind) error {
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
// Unknown, and closes the connections.
func (l *localInstance) crash() {
	l.mu.Lock()
	if l.dead {
		l.mu.Unlock()
		return
	}
	l.dead = true
	for _, o := range l.ops.abandon() {
		o.End, o.Outcome, o.Err = l.now(), Unknown, "the client was killed"
		l.shared.recorder.Op(o)
	}
	l.mu.Unlock()
	l.close()
	close(l.disconnected)
	l.stop()
	l.resume()
}

func (l *localInstance) close() {
	for _, c := range l.dialed {
		_ = c.Close() // a crash may have closed it
	}
}

func (l *localInstance) lockKeys() []string { return l.shared.lockKeys() }

func (l *localInstance) now() time.Duration { return l.shared.recorder.Now() }

func (l *localInstance) waitUnpaused() {
	l.mu.Lock()
	resumed := l.resumed
	l.mu.Unlock()
	if resumed != nil {
		<-resumed
	}
}

func (l *localInstance) begin(o Op) {
	l.mu.Lock()
	dead := l.dead
	awaited := !dead && l.ops.begin(o)
	l.mu.Unlock()
	if dead {
		<-l.disconnected // an operation that is not recorded must not reach a node
		return
	}
	if awaited && o.Kind != OpRenew { // the hook for a renewal runs in the middle of it
		holdForFault(func() bool {
			l.mu.Lock()
			defer l.mu.Unlock()
			return l.dead || l.resumed != nil
		})
	}
}

func (l *localInstance) end(o Op) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.dead {
		return
	}
	l.ops.end(o)
	l.shared.recorder.Op(o)
}

func (l *localInstance) isDead() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.dead
}

func (l *localInstance) open(_ int, key, owner string, fencing int64) (int64, bool) {
	if l.isDead() {
		return 0, false
	}
	return l.shared.register.Open(key, owner, fencing)
}

func (l *localInstance) write(_ int, key, owner string, fencing, value int64) bool {
	return !l.isDead() && l.shared.register.Write(key, owner, fencing, value)
}

func (l *localInstance) read(worker int, key string) {
	l.reads.read(&l.shared.ledger, worker, key)
}

func (l *localInstance) put(worker int, key string, value int64) {
	if !l.isDead() {
		l.reads.put(&l.shared.ledger, worker, key, value)
	}
}
