package chaos

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/internal/wait"
)

// An env connects a workload to the run. The workload may run in the run's process or in a process
// of its own. Workers call its methods concurrently. worker is the caller's number.
type env interface {
	now() time.Duration // time since the history began
	begin(o Op)         // records the start of an operation
	end(o Op)           // records the end of an operation
	waitUnpaused()      // blocks while the client is paused
	lockKeys() []string // the keys to choose from

	open(worker int, key, owner string, fencing int64) (value int64, ok bool)
	write(worker int, key, owner string, fencing, value int64) bool
	read(worker int, key string)             // reads the unfenced resource
	put(worker int, key string, value int64) // writes back what the worker read last, with value appended
}

// A worker is one goroutine of a client that acquires locks and works under them. Other goroutines
// watch its leases.
type worker struct {
	*workload
	number      int // from 1; 0 if the client has one worker only
	rand        *rand.Rand
	values      int64
	unavailable int // consecutive acquisitions that failed with ErrUnavailable
	watchers    sync.WaitGroup
}

// run acquires, works and releases until ctx ends. It returns when its last lease is released.
func (w *worker) run(ctx context.Context) {
	for ctx.Err() == nil {
		w.sleep(ctx, w.randomUpTo(w.Config.TTL/20)+w.backoff())
		if w.oneIn(2) && w.unavailable == 0 {
			w.burst(ctx)
		}
		w.criticalSection(ctx)
	}
	w.watchers.Wait()
}

// backoff returns an extra pause for a worker that gets no replies. It doubles with each failure,
// because on an overloaded machine the clients would otherwise do nothing but open connections. It
// stays below one lease, so that each lock is requested soon after the last fault.
func (w *worker) backoff() time.Duration {
	if w.unavailable < 3 {
		return 0
	}
	return w.Config.TTL / 20 << min(w.unavailable-3, 4)
}

// burst sends many requests in a short time. The library treats a busy node differently.
func (w *worker) burst(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, w.Config.TTL/10)
	defer cancel()
	keys := w.env.lockKeys()
	for range 60 {
		if _, err := w.locker.IsLocked(ctx, keys[0]); err != nil {
			return
		}
	}
}

// randomUpTo returns a random duration in [0, d].
func (w *worker) randomUpTo(d time.Duration) time.Duration {
	return time.Duration(w.rand.Int64N(int64(d) + 1))
}

// randomFraction returns a random duration between low and high times d.
func (w *worker) randomFraction(d time.Duration, low, high float64) time.Duration {
	return time.Duration((low + (high-low)*w.rand.Float64()) * float64(d)).Truncate(time.Microsecond)
}

// oneIn returns true with probability 1/n.
func (w *worker) oneIn(n int) bool { return w.rand.IntN(n) == 0 }

// sleep waits for d, and then until the client is not paused.
func (w *worker) sleep(ctx context.Context, d time.Duration) {
	wait.For(ctx, d)
	w.env.waitUnpaused()
}

// criticalSection acquires a lock, works and releases it.
func (w *worker) criticalSection(ctx context.Context) {
	h := w.acquire(ctx)
	if h == nil {
		return
	}
	w.watchers.Add(1)
	go w.watchLease(h) // run waits for it
	w.env.waitUnpaused()
	w.work(ctx, h)
	w.release(h)
	w.forgetLease(h.Token())
}

// randomTerms draws the TTL and the options of a lease. Leases with automatic extension are mostly
// short, so that they are renewed.
func (w *worker) randomTerms() (ttl time.Duration, opts []distlock.Option) {
	ttl = w.Config.TTL
	renews := w.oneIn(2)
	switch {
	case renews && !w.oneIn(3):
		ttl = w.randomTTL(0.12, 0.4)
		opts = append(opts, distlock.WithTTL(ttl))
	case w.oneIn(2):
		ttl = w.randomTTL(0.15, 1)
		opts = append(opts, distlock.WithTTL(ttl))
	}
	switch {
	case renews && w.oneIn(5):
		opts = append(opts, distlock.WithMaxHold(w.randomUpTo(ttl)+1))
	case renews:
		opts = append(opts, distlock.WithAutoExtend())
	}
	return ttl, opts
}

// randomTTL returns a random TTL between low and high times the longest one.
func (w *worker) randomTTL(low, high float64) time.Duration {
	longest := maxTTL(w.Config.TTL, w.Config.RestartGuard)
	return max(w.randomFraction(longest, low, high), 20*time.Millisecond).Round(time.Millisecond)
}

func (w *worker) acquire(ctx context.Context) *distlock.Handle {
	keys := w.env.lockKeys()
	key := keys[w.rand.IntN(len(keys))]
	ttl, opts := w.randomTerms()
	o := Op{Kind: OpAcquire, Key: key, TTL: ttl}
	try := w.locker.Acquire
	switch w.rand.IntN(10) {
	case 0, 1, 2:
		o.Bound = w.callBound()
		try = w.locker.TryAcquire
	case 3, 4, 5:
		o.Bound = w.acquireBound()
		if w.number > 0 { // the attempts of workers ahead of it in the queue do not count as its own
			timeout := w.randomFraction(w.Config.TTL, 1, 4)
			o.Bound = timeout + w.callBound()
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, timeout)
			defer cancel()
		}
	default:
		timeout := w.randomFraction(w.Config.TTL, 0.05, 2)
		o.Bound = timeout + w.callBound()
		try = func(ctx context.Context, key string, opts ...distlock.Option) (*distlock.Handle, error) {
			return w.locker.WaitForLock(ctx, key, timeout, opts...)
		}
	}
	if w.oneIn(10) { // the caller gives up early
		short := w.randomUpTo(w.Config.NodeTimeout / 4)
		o.Bound = short + w.callBound()
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, short)
		defer cancel()
	}
	w.begin(&o)
	w.setWaiting(o)
	h, err := try(ctx, key, opts...)
	w.clearWaiting()
	var failure *distlock.AcquisitionError
	switch {
	case h != nil:
		o.Token, o.Fencing, o.Until = h.Token(), h.FencingToken(), w.until(h)
		o.Attempts = w.assignLease(h.Token())
	case errors.As(err, &failure):
		o.Attempts = failure.Attempts
	}
	w.end(o, err)
	if w.unavailable++; !errors.Is(err, distlock.ErrUnavailable) {
		w.unavailable = 0
	}
	return h
}

// begin records that the operation o begins now.
func (w *worker) begin(o *Op) {
	w.env.waitUnpaused()
	o.Client, o.Worker, o.Start = w.Name, w.number, w.env.now()
	w.env.begin(*o)
}

// end records that the operation o has ended now.
func (wl *workload) end(o Op, err error) {
	o.End = wl.env.now()
	if o.Outcome == "" {
		o.Outcome = OutcomeOf(err)
	}
	if err != nil {
		o.Err = err.Error()
		if o.Outcome != Ended && wl.lastError != nil {
			wl.lastError.Store(&err)
		}
	}
	wl.env.end(o)
}

// until returns the end of the lease in the history's time. It reads the history's clock first, so
// the result is never too late.
func (wl *workload) until(h *distlock.Handle) time.Duration { return wl.at(h.ValidUntil()) }

func (wl *workload) at(end time.Time) time.Duration {
	now := wl.env.now()
	return now + time.Until(end)
}

func (w *worker) release(h *distlock.Handle) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	if w.oneIn(5) {
		cancel() // Release must work with a context that has ended
	}
	again := w.oneIn(8)
	for {
		o := Op{Kind: OpRelease, Key: h.Key(), Token: h.Token(), Fencing: h.FencingToken(), Bound: w.callBound()}
		w.begin(&o)
		err := h.Release(ctx)
		w.endRelease(o, err)
		if errors.Is(err, distlock.ErrUnavailable) && w.oneIn(2) {
			continue // retries, as the documentation recommends
		}
		if !again {
			return
		}
		again = false
	}
}

// watchLease records when Done is closed, or that it was not closed although the lease is over.
func (w *worker) watchLease(h *distlock.Handle) {
	defer w.watchers.Done()
	o := Op{Kind: OpSignal, Client: w.Name, Worker: w.number, Key: h.Key(), Token: h.Token(), Fencing: h.FencingToken()}
	done := h.Done() // called once, because each call ends a lease that has expired
	for {
		until := h.ValidUntil()
		overdue := time.NewTimer(time.Until(until) + overdueAfter)
		select {
		case <-done:
			overdue.Stop()
			if err := h.Err(); !errors.Is(err, distlock.ErrReleased) {
				o.Start, o.Until = w.env.now(), w.until(h)
				w.end(o, err)
			}
			return
		case <-overdue.C:
			if !h.ValidUntil().After(until) && !isClosed(done) {
				o.Start, o.Until, o.Outcome = w.env.now(), w.at(until), Failed
				w.end(o, errors.New("the lease is over, but Done was not closed"))
				return
			}
		}
	}
}

// overdueAfter is the delay after which a missing signal is a failure. It exceeds the delays of a
// busy machine by far.
const overdueAfter = 10 * time.Second

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
