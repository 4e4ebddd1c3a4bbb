package locker_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/test/tier"
)

// slowStore is a fakeStore with random delays before and after each request.
type slowStore struct {
	*fakeStore
	mu   sync.Mutex
	rand *rand.Rand
}

func (s *slowStore) pause() {
	s.mu.Lock()
	d := time.Duration(s.rand.IntN(4)) * 100 * time.Microsecond
	s.mu.Unlock()
	time.Sleep(d)
}

func (s *slowStore) Acquire(ctx context.Context, req backend.AcquireRequest) backend.AcquireResult {
	s.pause()
	defer s.pause()
	return s.fakeStore.Acquire(ctx, req)
}

func (s *slowStore) Release(ctx context.Context, req backend.ReleaseRequest) backend.ReleaseResult {
	s.pause()
	defer s.pause()
	return s.fakeStore.Release(ctx, req)
}

func (s *slowStore) HandOver(ctx context.Context, req backend.HandOverRequest) backend.ReleaseResult {
	s.pause()
	defer s.pause()
	deliver := req.OnAcquired
	req.OnAcquired = func(res backend.AcquireResult) { s.pause(); deliver(res) }
	return s.fakeStore.HandOver(ctx, req)
}

// In TestNoWaiterWaitsLongForAFreeLock callers of one Locker wait, give up and release at random, without
// notifications from the nodes.
func TestNoWaiterWaitsLongForAFreeLock(t *testing.T) {
	tier.Heavy(t)
	for seed := range uint64(300) {
		tier.Seeded(t, func(t *testing.T) { runWorkers(t, seed) })
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
}

func runWorkers(t *testing.T, seed uint64) {
	cfg := longBackoff
	cfg.TTL = time.Hour
	if seed%2 == 0 {
		cfg.MaxRetries = 40 // more than are needed
	}
	l, err := assemble.Locker(&slowStore{fakeStore: newFakeStore(), rand: rand.New(rand.NewPCG(seed, 0))}, cfg)
	require.NoError(t, err)
	shared := &resource{free: time.Now()}
	var all sync.WaitGroup
	for worker := range uint64(5) {
		r := rand.New(rand.NewPCG(seed, worker+1))
		all.Go(func() {
			for range 12 {
				time.Sleep(time.Duration(r.IntN(6)) * 200 * time.Microsecond)
				lockOnce(t, l, shared, r)
			}
		})
	}
	all.Wait()
	time.Sleep(time.Second) // for the last clean-up
	requireNoQueue(t, l)
}

// lockOnce acquires the lock once. It may give up, or let the lease expire.
func lockOnce(t *testing.T, l *distlock.Locker, shared *resource, r *rand.Rand) {
	ctx, cancel := background, context.CancelFunc(func() {})
	if r.IntN(3) == 0 {
		ctx, cancel = context.WithTimeout(ctx, time.Duration(r.IntN(60))*100*time.Microsecond)
	}
	defer cancel()
	ttl, letExpire := time.Hour, r.IntN(4) == 0
	if letExpire {
		ttl = time.Duration(10+r.IntN(20)) * time.Millisecond
	}
	called := time.Now()
	var h *distlock.Handle
	var err error
	switch r.IntN(5) {
	case 0:
		h, err = l.TryAcquire(ctx, "k", distlock.WithTTL(ttl))
	case 1, 2:
		h, err = l.WaitForLock(ctx, "k", time.Hour, distlock.WithTTL(ttl))
	default:
		h, err = l.Acquire(ctx, "k", distlock.WithTTL(ttl))
	}
	if err != nil {
		return
	}
	if err := shared.enter(called, h); err != nil {
		t.Error(err)
	}
	if letExpire {
		return
	}
	time.Sleep(time.Duration(r.IntN(5)) * 100 * time.Microsecond)
	shared.leave()
	if err := h.Release(background); err != nil {
		t.Error(err)
	}
}

// A resource is protected by the lock.
type resource struct {
	mu        sync.Mutex
	heldUntil time.Time // the lease ends then, or earlier
	free      time.Time // the lock is free from then on, or earlier
}

// enter returns an error if there is another owner, or if the lock was free for long while the owner of h
// waited for it, which began at called.
func (s *resource) enter(called time.Time, h *distlock.Handle) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, free := time.Now(), s.free
	if now.Before(s.heldUntil) {
		return errors.New("two owners have the lock")
	}
	s.heldUntil, s.free = h.ValidUntil(), h.Info().AcquiredAt.Add(h.Info().TTL)
	if called.After(free) {
		free = called
	}
	if d := now.Sub(free); d > 50*time.Millisecond {
		return fmt.Errorf("waited %v for a free lock", d)
	}
	return nil
}

func (s *resource) leave() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.heldUntil, s.free = time.Time{}, time.Now()
}

// TestAWaiterTakesAFewKiB measures the memory of a waiter without that of a goroutine that waits for a channel.
func TestAWaiterTakesAFewKiB(t *testing.T) {
	if tier.Race {
		t.Skip("the race detector uses additional memory: run go test without -race")
	}
	if !tier.Optimized() {
		t.Skip("stack frames differ without inlining: run go test without -gcflags=-l")
	}
	const waiters = 4000
	l, _ := newLocker(t, distlock.Config{
		MaxRetries: distlock.RetryForever,
	})
	h := acquire(t, l)
	defer h.Release(background)
	memoryOf := func(wait func(ctx context.Context, i int)) int {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var all sync.WaitGroup
		before := memoryInUse()
		for i := range waiters {
			begun := make(chan struct{})
			all.Go(func() {
				close(begun)
				wait(ctx, i)
			})
			<-begun
		}
		runtime.Gosched() // the last one goes to sleep
		each := (memoryInUse() - before) / waiters
		cancel()
		all.Wait()
		return each
	}
	parked := func(ctx context.Context, _ int) { <-ctx.Done() }
	waiting := func(ctx context.Context, _ int) { _, _ = l.Acquire(ctx, "k") }
	memoryOf(parked) // the runtime keeps memory of goroutines that have ended
	minimum := memoryOf(waiting) - memoryOf(parked)
	for range 4 { // the initial size of stacks varies
		minimum = min(minimum, memoryOf(waiting)-memoryOf(parked))
	}
	require.LessOrEqual(t, minimum, 4096)
}

// memoryInUse returns the memory of the process after a collection.
func memoryInUse() int {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc + m.StackInuse)
}
