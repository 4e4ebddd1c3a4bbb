package play

import (
	"context"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/compare"
)

// Most programs in this file make one small trial on many keys, each with another duration. A changed delay then
// shows in each round, wherever its threshold lies, and no other kind of call dilutes the figures.

// steps returns n durations from first to last, each larger than the one before by the same factor.
func steps(first, last time.Duration, n int) []time.Duration {
	durations := make([]time.Duration, n)
	for i := range durations {
		durations[i] = time.Duration(float64(first) * math.Pow(float64(last)/float64(first), float64(i)/float64(n-1)))
	}
	return durations
}

// trials starts one trial for each duration, longest first, from shortly before the trouble on.
func (w *world) trials(durations []time.Duration, trial func(i int, key string, d time.Duration)) {
	time.Sleep(time.Until(w.begins.Add(-time.Second)))
	for i := len(durations) - 1; i >= 0; i-- {
		w.running.Go(func() { trial(i, fmt.Sprint("trial:", i), durations[i]) })
		time.Sleep(130 * ms)
	}
}

// hold reports whether p has got the lock, and then releases it after d.
func (p *process) hold(key string, d time.Duration, options ...distlock.Option) bool {
	h, err := p.locker().TryAcquire(background, key, append(options, distlock.WithAutoExtend())...)
	if err == nil {
		p.w.running.Go(func() {
			time.Sleep(d)
			_ = h.Release(background)
		})
	}
	return err == nil
}

// takeOver waits for a lock that is free after d, and measures how much later it gets it.
func (p *process) takeOver(key string, d time.Duration, options ...distlock.Option) {
	free := time.Now().Add(d)
	p.w.call(func() error {
		return p.locker().Do(background, key, func(context.Context) error {
			late := time.Since(free)
			if sinceTrouble := time.Since(p.w.latestEpisode().ends); sinceTrouble > 0 {
				late = min(late, sinceTrouble)
			}
			p.w.average(compare.TakeOver, max(late, 0))
			return nil
		}, append(options, distlock.WithWait(d+45*time.Second))...)
	})
}

// kindOf returns the kind of lease for the i-th trial: most are exclusive, and some are shared.
func kindOf(i int) distlock.Option {
	if i%4 == 1 {
		return distlock.WithShared()
	}
	return distlock.WithPermits(1)
}

// waitersForARelease has one waiter for each holder.
func waitersForARelease(w *world) {
	holder, waiter := w.newProcess(), w.newProcess()
	w.trials(steps(30*ms, 12*time.Second, 12), func(i int, key string, d time.Duration) {
		if holder.hold(key, d, kindOf(i)) {
			waiter.takeOver(key, d, kindOf(i+2))
		}
	})
}

// waitersForAnExpiry has holders that never release.
func waitersForAnExpiry(w *world) {
	holder, waiter := w.newProcess(), w.newProcess()
	w.trials(steps(200*ms, 6*time.Second, 12), func(i int, key string, ttl time.Duration) {
		if _, err := holder.locker().TryAcquire(background, key, distlock.WithTTL(ttl), kindOf(i)); err == nil {
			waiter.takeOver(key, ttl, kindOf(i+2))
		}
	})
}

// waitersThatCrash has waiters whose machine dies, so the servers keep their places and their connections.
func waitersThatCrash(w *world) {
	holder, waiter := w.newProcess(), w.newProcess()
	w.trials(steps(400*ms, 5*time.Second, 6), func(i int, key string, d time.Duration) {
		victim := w.newProcess() // first, because that can take longer than the lease
		if !holder.hold(key, d, kindOf(i)) {
			return
		}
		ctx, cancel := context.WithCancel(background)
		w.running.Go(func() { _, _ = victim.locker().Acquire(ctx, key, kindOf(i+2), distlock.WithWait(time.Minute)) })
		time.AfterFunc(d*9/10, func() { victim.hasCrashed.Store(true); cancel() })
		time.Sleep(d / 2)
		waiter.takeOver(key, d/2, kindOf(i))
	})
}

// waitersThatLeave has waiters whose deadline ends at about the time when their own process hands them the lock.
func waitersThatLeave(w *world) {
	const held = 50 * ms
	p, other := w.newProcess(), w.newProcess()
	w.trials(steps(near/4, 20*ms, 6), func(_ int, key string, d time.Duration) {
		if !p.hold(key, held) {
			return
		}
		w.running.Go(func() { other.takeOver(key, held) })
		ctx, cancel := context.WithTimeout(background, held+d)
		defer cancel()
		_ = p.locker().Do(ctx, key, workFor(0), distlock.WithWait(time.Minute))
	})
}

// callsWithOnlyTheirRetries has holders that release at about the time when the retries are used up.
func callsWithOnlyTheirRetries(w *world) {
	holder, waiter := w.newProcess(), w.newProcess()
	w.trials(steps(300*ms, 900*ms, 14), func(i int, key string, d time.Duration) {
		if w.setting.MaxRetries > 0 {
			d *= 3
		}
		if holder.hold(key, d) {
			for range 1 + i%4/3*2 { // Each fourth key has a queue.
				w.running.Go(func() { waiter.do(background, key, 0) })
			}
		}
	})
}

// waitersBehindTheirOwnProcess has callers of one Locker that start together. The first one gets the lock. Each
// second lease then moves to another process, whose release this Locker does not see.
func waitersBehindTheirOwnProcess(w *world) {
	p, other := w.newProcess(), w.newProcess()
	w.trials(steps(100*ms, 4*time.Second, 10), func(i int, key string, d time.Duration) {
		w.running.Go(func() {
			if time.Sleep(near / 2); i%3 == 0 {
				p.do(background, key, 0)
			} else {
				p.takeOver(key, d)
			}
		})
		h, err := p.locker().Acquire(background, key)
		if err == nil && i%2 == 0 {
			info, _ := h.Detach() // If this fails, so does Resume.
			h, err = other.locker().Resume(background, info)
		}
		if err == nil {
			time.Sleep(d)
			_ = h.Release(background)
		}
	})
}

// waitsThatRunOut has calls that must end on time. Half of the locks become free just before.
func waitsThatRunOut(w *world) {
	holder, waiter := w.newProcess(), w.newProcess()
	calls := []func(key string, d time.Duration) (*distlock.Handle, error){
		func(key string, d time.Duration) (*distlock.Handle, error) {
			return waiter.locker().WaitForLock(background, key, d)
		},
		func(key string, d time.Duration) (*distlock.Handle, error) {
			return waiter.locker().Acquire(background, key, distlock.WithWait(d))
		},
		func(key string, d time.Duration) (*distlock.Handle, error) {
			ctx, cancel := context.WithTimeout(background, d)
			defer cancel()
			return waiter.locker().Acquire(ctx, key, distlock.WithWait(time.Minute))
		},
	}
	w.trials(steps(40*ms, 2*time.Second, 18), func(i int, key string, d time.Duration) {
		w.running.Go(func() {
			// If the nodes hang, both processes race for the free lock afterwards. Either may win, so both count.
			if holder.hold(key, 60*ms+d*9/10+time.Duration(i%2)*time.Second) {
				w.add(compare.Successes, 1)
			}
		})
		time.Sleep(100 * ms)
		w.call(func() error {
			ends := time.Now().Add(d)
			h, err := calls[i%3](key, d)
			if isPromised := i%3 != 1; isPromised { // WithWait lets an attempt finish.
				w.longest(compare.Overtime, time.Since(ends))
			}
			if err == nil {
				w.running.Go(func() { _ = h.Release(background) })
			}
			return err
		})
	})
}

// racesForAFreeKey has callers that start together, and so split the vote of a quorum.
func racesForAFreeKey(w *world) {
	processes := w.threeProcesses()
	time.Sleep(time.Until(w.begins))
	for i := range 10 {
		began := time.Now()
		var winner sync.Once
		work := func(ctx context.Context) error {
			winner.Do(func() { w.average(compare.TakeOver, time.Since(began)) })
			return workFor(40 * ms)(ctx)
		}
		for _, p := range processes {
			w.running.Go(func() {
				wait := distlock.WithWait(time.Duration(i%2) * time.Second)
				w.call(func() error { return p.locker().Do(background, fmt.Sprint("race:", i), work, wait) })
			})
		}
		time.Sleep(300 * ms)
	}
}

// loopsOnOneKey has a process whose goroutines keep a lock busy. Later, other processes want it too.
func loopsOnOneKey(w *world) {
	processes := w.threeProcesses()
	loop := func(p *process, calls int) {
		for ; calls > 0 && time.Since(w.begins) < 5*time.Second; calls-- {
			p.do(background, "counter", 8*ms, distlock.WithWait(10*time.Second))
		}
	}
	time.Sleep(time.Until(w.begins.Add(-200 * ms)))
	for range 3 {
		w.running.Go(func() { loop(processes[0], 25) })
	}
	for _, p := range processes[1:] {
		time.Sleep(150 * ms)
		w.running.Go(func() { loop(p, 8) })
	}
}
