package explore

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/rig/skewed"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/transport"
	"github.com/lilith/distlock/redlock"
	"github.com/lilith/distlock/single"
)

// This file has the calls that programs make. Each tells the rules what its caller relies on.

const (
	prefix    = "app:"
	ttl       = 6 * time.Second
	grace     = 600 * ms // so a lease is renewed every 1.8 s
	callLimit = 15 * time.Second
)

// A process is a Locker with its links to the nodes.
type process struct {
	*distlock.Locker
	w        *world
	index    int
	links    []link
	tokens   map[string]bool // those that it has made or resumed
	lockedAt sync.Map        // when each token was acquired
	failed   sync.Map        // the tokens of attempts that have ended without a lease
	cfg      distlock.Config
	started  time.Duration

	ctx               context.Context // of its calls
	cancelCtx         context.CancelFunc
	cancelled, closed time.Duration // when ctx has ended and when Close was called, or forever
}

// process starts a process. It reaches the given nodes, or all if there are none.
func (w *world) process(reaches ...int) *process { return w.processWith(w.program.cfg, reaches...) }

// processWith is process with another Config than that of the program.
func (w *world) processWith(cfg distlock.Config, reaches ...int) *process {
	p := &process{w: w, links: make([]link, w.program.nodes), tokens: make(map[string]bool), cancelled: forever, closed: forever}
	p.ctx, p.cancelCtx = context.WithCancel(context.Background())
	var clients []redis.UniversalClient
	for i, n := range w.nodes {
		clients = append(clients, w.newClient(p, n))
		if reaches != nil && !slices.Contains(reaches, i) {
			p.links[i].downUntil = forever
		}
	}
	var offset time.Duration
	w.apply(func() { offset = w.clientOffset })
	cfg.KeyPrefix, cfg.TTL, cfg.NoWakeups = prefix, ttl, !w.program.notifies
	cfg.MaxRetries, cfg.RetryDelay, cfg.MaxRetryDelay = 1, 500*ms, 2*time.Second
	if w.hasOutages() {
		cfg.MaxRetries, cfg.RetryDelay = 3, 100*ms // the defaults
	}
	if w.program.hasNoDelays {
		cfg.RetryDelay, cfg.MaxRetryDelay = 0, 0
	}
	cfg.Trace = &distlock.Trace{
		Acquired: func(e distlock.Event) { p.lockedAt.Store(e.Token, w.now()) },
		Attempt: func(e distlock.Event) {
			if e.Err != nil {
				p.failed.Store(e.Token, true)
			}
		},
	}
	p.cfg, p.started = cfg, w.now()
	var err error
	switch {
	case offset != 0:
		p.Locker, err = skewed.NewLocker(transport.OfAll(clients...), cfg, offset)
	case len(clients) == 1:
		p.Locker, err = single.New(clients[0], cfg)
	default:
		p.Locker, err = redlock.New(clients, cfg)
	}
	mustBeValid(err)
	w.apply(func() {
		p.index, w.processes = len(w.processes), append(w.processes, p)
		for i, n := range w.nodes {
			p.links[i].downUntil = max(p.links[i].downUntil, n.downUntil)
		}
	})
	return p
}

func (p *process) hasFailed(token string) bool {
	_, has := p.failed.Load(token)
	return has
}

// cancel ends the contexts of all calls of p.
func (p *process) cancel() {
	p.cancelled = min(p.cancelled, p.w.now())
	p.cancelCtx()
}

// shutDown does what the manual asks of a program that gets SIGTERM, and exits.
func (p *process) shutDown() {
	w, began := p.w, p.w.now()
	w.apply(func() { p.closed = min(p.closed, began); p.cancel() })
	_ = p.Close()
	w.apply(func() {
		w.logf("process %d exits", p.index)
		if w.now()-began > closeTime {
			w.violate("rule 6: Close has taken %v", w.now()-began)
		}
		w.checkCloseIsPrompt(w.now() - began)
		for i := range p.links {
			p.links[i].downUntil = forever
		}
	})
}

// mustBeValid ends the test if a call was refused for its arguments. Its program would test nothing.
func mustBeValid(err error) {
	if errors.Is(err, distlock.ErrInvalidArgument) || errors.Is(err, errors.ErrUnsupported) {
		panic(err)
	}
}

// pause lets time pass between two processes. Each node is a step.
func (w *world) pause(d time.Duration) {
	const idleTime = 6 * time.Minute // fencing counters expire
	idles := false
	w.apply(func() {
		for _, n := range w.nodes {
			w.takeStep(step{w: w, node: n})
		}
		idles, w.idles = w.idles, false
	})
	if time.Sleep(d); idles {
		time.Sleep(idleTime)
		w.apply(func() {
			w.idled += idleTime
			for _, n := range w.nodes {
				n.read()
			}
		})
	}
}

// A lock is what a call asks for.
type lock struct {
	name    string
	permits int // 0 for a plain lock
	shared  bool
}

func (l lock) options(more []distlock.Option) []distlock.Option {
	opts := append([]distlock.Option{distlock.WithGrace(grace)}, more...)
	if l.shared {
		return append(opts, distlock.WithShared())
	} else if l.permits > 0 {
		return append(opts, distlock.WithPermits(l.permits))
	}
	return opts
}

// A holder is work under a lease.
type holder struct {
	*distlock.Handle
	process *process
	ctx     context.Context // of the work
	key     string          // that the nodes must have, if the lease is what the call has asked for
	shared  bool
	began   time.Duration

	hasBegun bool // the rules have seen its beginning
}

// rely tells the rules that work with ctx begins under h, which a call for l has got.
func (p *process) rely(ctx context.Context, h *distlock.Handle, l lock) {
	w := p.w
	w.apply(func() {
		key := scripts.PermitKey(prefix+l.name, min(h.Permit(), max(l.permits-1, 0)))
		begun := &holder{Handle: h, process: p, ctx: ctx, key: key, shared: l.shared, began: w.now()}
		w.logf("work begins under %.12s, with the fencing token %d", h.Token(), h.FencingToken())
		isNested := slices.ContainsFunc(w.holders, func(other *holder) bool { return other.Handle == h })
		if !w.token(h.Token()).isDetached && !isNested && !l.shared && !w.program.cfg.NoFencing {
			w.checkRisingTokens(begun)
		}
		w.holders = append(w.holders, begun)
		w.checkOneOwner()
		begun.hasBegun = true
	})
}

// A job is the work under a lock.
type job func(context.Context) error

// works returns a job that takes the given time, unless its context ends.
func works(d time.Duration) job {
	return func(ctx context.Context) error {
		select {
		case <-ctx.Done():
		case <-time.After(d):
		}
		return nil
	}
}

func (p *process) do(l lock, work job, opts ...option) { p.doWithin(p.ctx, l, work, opts...) }

func (p *process) doWithin(ctx context.Context, l lock, work job, opts ...option) {
	c, end := p.call(ctx, p.cfg.MaxRetries, opts, l)
	end(p.Do(c.ctx, l.name, c.job(work), c.options...))
}

func (p *process) lead(l lock, work job) {
	c, end := p.call(p.ctx, unlimited, nil, l)
	end(p.Lead(c.ctx, l.name, c.job(work), c.options...))
}

// acquire returns a lease that is not renewed, or nil.
func (p *process) acquire(l lock, opts ...option) *distlock.Handle {
	c, end := p.call(p.ctx, p.cfg.MaxRetries, opts, l)
	h, err := p.Acquire(c.ctx, l.name, c.options...)
	if err == nil {
		ctx, _ := h.Context(context.Background())
		p.rely(ctx, h, l)
		c.serve()
	}
	end(err)
	return h
}

// resume continues the lease of h, which may be nil, and returns its new handle or nil.
func (p *process) resume(h *distlock.Handle, after time.Duration, opts ...distlock.Option) *distlock.Handle {
	info, err := h.Detach()
	if err != nil {
		_ = h.Release(context.Background())
		return nil
	}
	p.w.apply(func() { p.w.token(info.Token).isDetached = true })
	time.Sleep(after)
	return p.resumeInfo(info, opts...)
}

func (p *process) resumeInfo(info distlock.Info, opts ...distlock.Option) *distlock.Handle {
	p.w.apply(func() { p.tokens[info.Token] = true })
	l := lock{name: info.Key}
	h, err := p.Resume(context.Background(), info, l.options(opts)...)
	if mustBeValid(err); err == nil {
		ctx, cancel := context.WithCancel(context.Background())
		cancel() // this work has no context, and goes by Done
		p.rely(ctx, h, l)
	}
	return h
}

func (p *process) doAll(locks []lock, work job, opts ...option) {
	var keys []string
	for _, l := range locks {
		keys = append(keys, l.name)
	}
	c, end := p.call(p.ctx, p.cfg.MaxRetries, opts, locks...)
	end(p.DoAll(c.ctx, keys, func(ctx context.Context, g *distlock.Group) error {
		var handles []*distlock.Handle
		for _, key := range keys {
			handles = append(handles, g.Handle(key))
		}
		return c.work(ctx, work, handles...)
	}, c.options...))
}

// A run is one run of the job of Once.
type run struct {
	token                        string
	period                       time.Duration
	called, locked, began, ended time.Duration
	isOfOnce                     bool // and not of a call of Complete
	hasSucceeded                 bool // the job has returned nil
	isReported                   bool // so has Once
}

func (p *process) once(l lock, period time.Duration, work job, opts ...option) {
	w := p.w
	r := &run{period: period, called: w.now(), ended: forever, isOfOnce: true}
	c, end := p.call(p.ctx, unlimited, opts, l)
	ran, err := p.Once(c.ctx, l.name, period, c.job(func(ctx context.Context) error {
		token := distlock.FromContext(ctx).Token()
		locked, _ := p.lockedAt.Load(token)
		w.apply(func() { r.token, r.locked, r.began, w.runs = token, locked.(time.Duration), w.now(), append(w.runs, r) })
		err := errors.New("the job has not returned")
		defer w.apply(func() { r.ended, r.hasSucceeded = w.now(), err == nil })
		err = work(ctx)
		return err
	}), c.options...)
	end(err)
	w.apply(func() {
		if r.isReported = ran && err == nil; !ran && err == nil {
			w.checkSkip(c)
		}
	})
}

// complete ends the lease of h, which may be nil, with a success. After a failure it tries once more.
func (p *process) complete(h *distlock.Handle, period time.Duration) {
	locked, isHeld := p.lockedAt.Load(h.Token())
	if !isHeld {
		return
	}
	now := p.w.now()
	r := &run{token: h.Token(), period: period, locked: locked.(time.Duration), hasSucceeded: true}
	r.called, r.began, r.ended = now, now, now
	p.w.apply(func() { p.w.runs = append(p.w.runs, r) })
	err := h.Complete(context.Background(), period)
	if err != nil {
		err = h.Complete(context.Background(), period)
	}
	p.w.apply(func() { r.isReported = err == nil })
}
