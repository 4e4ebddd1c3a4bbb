package workload

import (
	"context"
	"math/rand/v2"
	"runtime"
	"sync"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/wait"
)

// A worker is one goroutine of a client that acquires locks and works under them. Other goroutines
// watch its leases and run its hooks; they read only Workload and number.
type worker struct {
	*Workload
	number int // from 1; 0 if the client has one worker only

	ctx         context.Context // ends when the worker must stop at once
	rand        *rand.Rand
	values      int64         // how many it has written
	unavailable int           // consecutive acquisitions that failed with ErrUnavailable
	lateness    time.Duration // how late it has woken recently
	watchers    sync.WaitGroup
}

func (w *worker) run() {
	for w.isRunning() {
		if w.config.Interval > 0 {
			w.followSchedule()
			continue
		}
		w.think()
		if w.isRunning() {
			w.makeCall()
		}
	}
	w.watchers.Wait()
}

func (w *worker) isRunning() bool { return w.ctx.Err() == nil && !w.stopped.Load() }

// makeCall makes one random call of the library, with the work under its leases.
func (w *worker) makeCall() {
	if moved := w.ask(Request{Kind: takeLease}).Lease; moved != nil {
		w.resume(moved)
		return
	}
	ttl, long := w.config.Locker.TTL, w.oneIn(w.config.LongOneIn)
	if w.config.Period > 0 {
		switch w.rand.IntN(w.config.JobOneIn) {
		case 0:
			w.once(w.between(ttl, 4*ttl), long)
			return
		case 1:
			w.lead(w.patience(ttl, 4*ttl, long), long)
			return
		}
	}
	switch w.rand.IntN(10) {
	case 0:
		w.lockGroup(long)
	case 1, 2:
		w.do(long)
	default:
		w.acquire(long)
	}
}

// think pauses between two calls. On an overloaded machine, requests and handshakes miss their timeouts,
// and the clients would soon do nothing but open connections. So the pause grows with the time that the
// worker waits for a processor, which is 0 in a simulation.
func (w *worker) think() {
	pause := w.between(0, w.config.Think) + w.backoff() + min(8*w.lateness, 3*w.config.Locker.TTL)
	began := time.Now()
	wait.For(w.ctx, pause)
	// A goroutine whose timer fires runs next. After Gosched it has waited for all others.
	runtime.Gosched()
	late := min(max(time.Since(began)-pause, 0), w.config.Locker.TTL/2) // more is a pause of the process
	w.lateness = (w.lateness + late) / 2
	w.env.WaitUnpaused(w.number)
}

// backoff returns an extra pause for a worker that gets no replies. It doubles with each failure, but
// stays below one lease, so that each lock is requested soon after the last fault.
func (w *worker) backoff() time.Duration {
	if w.unavailable < 3 {
		return 0
	}
	return w.config.Locker.TTL / 20 << min(w.unavailable-3, 4)
}

// between returns a random duration from low to high. It has a resolution of nanoseconds, so that
// few events of a simulation occur at the same instant.
func (w *worker) between(low, high time.Duration) time.Duration {
	return low + time.Duration(w.rand.Int64N(int64(max(high-low, 0))+1))
}

// patience returns how long a call waits for a held lock: from low to high if the call is long. A
// brief call waits for about one request, or all workers would soon be waiting for the few slow or dead
// holders. With even less time, it would waste its attempt on a busy machine.
func (w *worker) patience(low, high time.Duration, long bool) time.Duration {
	if !long {
		low, high = w.config.Locker.NodeTimeout/2, w.config.Locker.NodeTimeout
	}
	return max(w.between(low, high), 1) // 0 would mean not to wait
}

// oneIn returns true with probability 1/n.
func (w *worker) oneIn(n int) bool { return w.rand.IntN(n) == 0 }

// sleep waits for d, and then until the client is not paused.
func (w *worker) sleep(d time.Duration) {
	wait.For(w.ctx, d)
	w.env.WaitUnpaused(w.number)
}

// started returns o as an operation of this worker that starts now.
func (w *worker) started(o history.Op) history.Op {
	o.Client, o.Worker, o.Start = w.config.Name, w.number, w.env.Now()
	return o
}

// begin waits until the client is not paused, and announces that the operation o starts. Hooks must
// not call it: a pause does not stop the library's goroutines.
func (w *worker) begin(o history.Op) history.Op {
	w.env.WaitUnpaused(w.number)
	o = w.started(o)
	w.env.Begin(o)
	return o
}

func (w *worker) ask(r Request) Reply {
	r.Client, r.Worker = w.config.Index, w.number
	return w.env.Ask(r)
}
