package contest

import (
	"context"
	"math/rand/v2"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/lilith/distlock/bench/internal/peer"
)

// The durations of traffic, in deadlines. At twice the capacity, a queue takes more than two
// deadlines to grow so long that calls fail. A shorter warm-up would hide part of a collapse.
const (
	warmupDeadlines  = 3
	countedDeadlines = 2
)

// With closedLoop as the rate, each of closedLoopWorkers goroutines makes one call after the other.
const (
	closedLoop        = 0
	closedLoopWorkers = 64
)

// traffic describes the calls of one process.
type traffic struct {
	Rate      float64       // calls a second, or closedLoop
	Deadline  time.Duration // of each call, from its arrival
	Work      time.Duration // under the lock
	Lockers   int
	OneKey    bool // otherwise each call has its own key
	Try       bool // one attempt instead of waiting
	Throttled bool
}

// A tally counts what has happened after the warm-up.
type tally struct {
	Locks    int // calls that got the lock, even if too late
	InTime   int // calls that also finished their work before the deadline
	Requests int // on all nodes together
}

// window returns when counting begins and ends.
func (f traffic) window(began time.Time) (from, to time.Time) {
	from = began.Add(warmupDeadlines * f.Deadline)
	return from, from.Add(countedDeadlines * f.Deadline)
}

// run makes calls until the window ends. It cancels the remaining calls without waiting for them,
// because a backlog can take many seconds to drain. They end with the process.
func (f traffic) run(ctx context.Context, lockers []peer.Locker) tally {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	began := time.Now()
	from, to := f.window(began)
	var calls, locks, inTime atomic.Int64
	call := func(arrival time.Time) {
		i, deadline := int(calls.Add(1)), arrival.Add(f.Deadline)
		lock, err := f.lockAndWork(ctx, lockers[i%len(lockers)], i, deadline)
		if err != nil {
			return
		}
		if now := time.Now(); !now.Before(from) && now.Before(to) {
			locks.Add(1)
			if now.Before(deadline) {
				inTime.Add(1)
			}
		}
		_ = lock.Release(ctx) // without the deadline, or a late call would leave its key behind
	}
	if f.Rate == closedLoop {
		for range closedLoopWorkers {
			go func() {
				for ctx.Err() == nil {
					call(time.Now())
				}
			}()
		}
	}
	// Each call arrives at a random time within its interval. Even spacing would resonate with the
	// work and with retries. The deadline counts from the arrival, even if the process is stopped then.
	for i := range int(f.Rate * to.Sub(began).Seconds()) {
		arrival := began.Add(time.Duration((float64(i) + rand.Float64()) / f.Rate * float64(time.Second)))
		time.Sleep(time.Until(arrival))
		go call(arrival)
	}
	time.Sleep(time.Until(to))
	return tally{Locks: int(locks.Load()), InTime: int(inTime.Load())}
}

// lockAndWork acquires the lock of the i-th call, and works until it is done or the deadline passes.
func (f traffic) lockAndWork(ctx context.Context, l peer.Locker, i int, deadline time.Time) (peer.Lock, error) {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	key, acquire := "key", l.Acquire
	if !f.OneKey {
		key += strconv.Itoa(i)
	}
	if f.Try {
		acquire = l.Try
	}
	lock, err := acquire(ctx, key)
	if err == nil {
		sleepUntil(ctx, time.Now().Add(f.Work))
	}
	return lock, err
}

// sleepUntil returns at the given time, or when ctx ends.
func sleepUntil(ctx context.Context, at time.Time) {
	select {
	case <-time.After(time.Until(at)):
	case <-ctx.Done():
	}
}
