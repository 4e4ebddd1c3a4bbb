package contest

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lilith/distlock/bench/internal/peer"
)

// Metrics of memory.
const (
	BytesEach      = "memory each"
	GoroutinesEach = "goroutines each"
	Traffic        = "requests a second, all waiting"
	TrafficOfFew   = "requests a second, one in a hundred waiting"
)

// A footprint is the memory of the process after a garbage collection.
type footprint struct {
	bytes, goroutines float64 // bytes include stacks
}

func measureFootprint() footprint {
	runtime.GC()
	runtime.GC() // frees what finalizers released
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return footprint{float64(m.HeapAlloc + m.StackInuse), float64(runtime.NumGoroutine())}
}

// each returns the growth since before, divided by n.
func (f footprint) each(before footprint, n int) footprint {
	return footprint{(f.bytes - before.bytes) / float64(n), (f.goroutines - before.goroutines) / float64(n)}
}

// acquirers is the number of goroutines that acquire many locks.
const acquirers = 32

// heldMemory acquires many locks and measures the memory of each.
func heldMemory(ctx context.Context, e *Entrant, b Budget) (Sample, error) {
	// Acquire a few first, so that connections and stacks do not count.
	if _, err := acquireAll(ctx, e.Lockers[0].Acquire, e.keys("first", 4*acquirers)); err != nil {
		return Sample{}, err
	}
	keys := e.keys("held", b.Locks)
	before := measureFootprint()
	locks, err := acquireAll(ctx, e.Lockers[0].Acquire, keys)
	each := measureFootprint().each(before, len(keys))
	releaseAll(ctx, locks)
	if err != nil {
		return Sample{}, err
	}
	return Sample{Values: map[string]float64{BytesEach: each.bytes, GoroutinesEach: each.goroutines}}, nil
}

type acquireFunc func(ctx context.Context, key string) (peer.Lock, error)

func acquireAll(ctx context.Context, acquire acquireFunc, keys []string) ([]peer.Lock, error) {
	locks := make([]peer.Lock, len(keys))
	errs := make([]error, acquirers)
	var next atomic.Int64
	var all sync.WaitGroup
	for h := range acquirers {
		all.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(keys)) && errs[h] == nil; i = next.Add(1) - 1 {
				locks[i], errs[h] = acquire(ctx, keys[i])
			}
		})
	}
	all.Wait()
	for _, err := range errs {
		if err != nil {
			return locks, err // the other errors are the same
		}
	}
	return locks, nil
}

// releaseAll releases the locks. It ignores errors, because leases may have expired.
func releaseAll(ctx context.Context, locks []peer.Lock) {
	var next atomic.Int64
	var all sync.WaitGroup
	for range acquirers {
		all.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(locks)); i = next.Add(1) - 1 {
				if locks[i] != nil {
					_ = locks[i].Release(ctx)
				}
			}
		})
	}
	all.Wait()
}

// waitingMemory makes many goroutines wait for one key in one Locker. It measures their memory,
// without that of a goroutine that waits for a channel, and the requests that they send. It also
// measures a hundredth as many waiters, to show whether the requests grow with the number of
// waiters.
func waitingMemory(ctx context.Context, e *Entrant, b Budget) (Sample, error) {
	held, err := e.Lockers[0].Acquire(ctx, e.Key+"wanted")
	if err != nil {
		return Sample{}, err
	}
	defer func() { _ = held.Release(ctx) }() // the lease may have expired
	few, err := e.measureWaiters(ctx, max(1, b.Locks/100), b)
	if err != nil {
		return Sample{}, err
	}
	all, err := e.measureWaiters(ctx, b.Locks, b)
	if err != nil {
		return Sample{}, err
	}
	note := errors.Join(few.failed, all.failed)
	return Sample{Values: map[string]float64{
		BytesEach:      all.each.bytes,
		GoroutinesEach: all.each.goroutines,
		Traffic:        all.traffic,
		TrafficOfFew:   few.traffic,
	}}, note
}

// park starts n goroutines that wait for a channel until stop is called.
func park(n int) (stop func()) {
	end := make(chan struct{})
	var all sync.WaitGroup
	for range n {
		begun := make(chan struct{})
		all.Go(func() {
			close(begun)
			<-end
		})
		<-begun
	}
	return func() {
		close(end)
		all.Wait()
	}
}

// resetStackSize makes the runtime start goroutines with the smallest stack. The runtime adapts the
// initial size to the average, so earlier goroutines would add to the measured memory.
func resetStackSize(n int) {
	stop := park(n)
	runtime.GC()
	stop()
}

// parkedGoroutine returns the memory of a goroutine that waits for a channel.
func parkedGoroutine(n int) footprint {
	before := measureFootprint()
	resetStackSize(n)
	stop := park(n)
	defer stop()
	return measureFootprint().each(before, n)
}

type waitCost struct {
	each    footprint // without that of a goroutine that waits for a channel
	traffic float64   // requests a second

	// failed says how many waiters failed. The cost is that of the others.
	failed error
}

// measureWaiters makes n goroutines wait for a key that is held.
func (e *Entrant) measureWaiters(ctx context.Context, n int, b Budget) (waitCost, error) {
	ctx, cancel := context.WithCancel(ctx)
	park(2 * n)() // allocates what the runtime keeps of ended goroutines
	parked := parkedGoroutine(n)
	before := measureFootprint()
	resetStackSize(n)
	var all sync.WaitGroup
	var acquired, failed atomic.Int64
	var reason atomic.Pointer[error]
	for range n {
		begun := make(chan struct{})
		all.Go(func() {
			close(begun)
			lock, err := e.Lockers[0].Acquire(ctx, e.Key+"wanted")
			switch {
			case err == nil:
				acquired.Add(1)
				_ = lock.Release(context.WithoutCancel(ctx))
			case ctx.Err() == nil:
				failed.Add(1)
				reason.Store(&err)
			}
		})
		<-begun
	}
	traffic, err := e.traffic(ctx, n, b)
	waiting := n - int(failed.Load())
	cost := waitCost{each: measureFootprint().each(before, max(1, waiting)), traffic: traffic}
	cancel()
	all.Wait()
	cost.each.bytes -= parked.bytes
	cost.each.goroutines -= parked.goroutines
	switch {
	case err != nil:
		return cost, err
	case acquired.Load() > 0:
		return cost, fmt.Errorf("%d of %d waiters acquired a lock that was held", acquired.Load(), n)
	case waiting < n:
		cost.failed = fmt.Errorf("%d of %d waiters failed, one with: %w", n-waiting, n, *reason.Load())
	}
	return cost, nil
}

// traffic returns the requests a second of n waiters after their first attempts. They have ended
// when a window has at most n/10 requests, or when all waiters must have made a second attempt.
// After b.MaxTurn it returns the current value.
func (e *Entrant) traffic(ctx context.Context, n int, b Budget) (float64, error) {
	total := 0
	for end := time.Now().Add(b.MaxTurn); ; {
		before, err := e.Cluster.Requests(ctx, e.Contestant.Sends)
		if err != nil {
			return 0, err
		}
		began := time.Now()
		pause(ctx, b.Window)
		after, err := e.Cluster.Requests(ctx, e.Contestant.Sends)
		if err != nil {
			return 0, err
		}
		sent, took := after-before, time.Since(began)
		total += sent
		if 10*sent <= n || total >= 2*n*len(e.Cluster.Servers) || time.Now().After(end) {
			return float64(sent) / took.Seconds(), nil
		}
	}
}
