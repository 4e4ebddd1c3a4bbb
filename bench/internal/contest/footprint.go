package contest

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/lilith/distlock/bench/internal/peer"
)

// Metrics of memory.
const (
	BytesEach      = "memory each"
	GoroutinesEach = "goroutines each"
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
