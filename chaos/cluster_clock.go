package chaos

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/lilith/distlock/internal/chaos/effect"
)

// rateTick is the interval at which a clock with another rate is adjusted. A new key may be off by
// as much.
const rateTick = 20 * time.Millisecond

// A rate makes a node's clock run fast or slow, by a small jump each tick.
type rate struct {
	n *node

	mu    sync.Mutex // held while the goroutine is started or stopped
	usual float64    // the rate without a fault; 0: the correct one
	stop  context.CancelFunc
	done  sync.WaitGroup
}

// drift sets the rate that the clock has without a fault, and ends a fault. 0 is the correct rate.
func (r *rate) drift(usual float64) {
	r.mu.Lock()
	r.usual = usual
	r.mu.Unlock()
	r.set(1)
}

// set changes the rate. 1 restores the usual one.
func (r *rate) set(times float64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.stop != nil {
		r.stop()
		r.done.Wait()
		r.stop = nil
	}
	longest := time.Duration(math.MaxInt64)
	if times == 1 {
		// A late tick must not make a jump: for a new key, that would be more than the drift.
		times, longest = r.usual, rateTick
	}
	if times == 0 {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	r.stop = cancel
	r.done.Go(func() { r.run(ctx, times, longest) })
}

// run adjusts the clock until ctx ends. The time between two ticks counts up to longest.
func (r *rate) run(ctx context.Context, times float64, longest time.Duration) {
	ticker := time.NewTicker(rateTick)
	defer ticker.Stop()
	last, pending := time.Now(), 0.0 // the next jump in milliseconds; TTLs are whole milliseconds
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			pending += float64(min(now.Sub(last), longest)) / float64(time.Millisecond) * (times - 1)
			last = now
		}
		whole := math.Trunc(pending)
		if whole == 0 {
			continue
		}
		pending -= whole
		// This fails while the node is down or frozen, and the time is skipped: the node may have
		// other keys later.
		_ = r.n.JumpClock(ctx, time.Duration(whole)*time.Millisecond)
	}
}

// RateClock makes the node's clock run at the given multiple of its correct speed.
func (n *node) RateClock(ctx context.Context, times float64) error {
	if !(times > 0) || math.IsInf(times, 1) {
		return n.err("rate clock", ErrUnsupported)
	}
	if times != 1 {
		// The first millisecond comes at once, or a brief fault with a rate near 1 would do nothing.
		first := time.Duration(math.Copysign(float64(time.Millisecond), times-1))
		if err := n.JumpClock(ctx, first); err != nil {
			return err
		}
	}
	n.rate.set(times)
	n.board.End(effect.Rate)
	return nil
}
