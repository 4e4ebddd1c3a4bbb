package chaos

import (
	"context"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/chaos/check"
)

// Write calls write, a write to the data that key protects, and returns its error. It lets a test find out
// whether that data refuses a stale write:
//
//	err := recorder.Write(ctx, "worker-1", "account", func(ctx context.Context) error {
//		return setBalance(ctx, db, balance, fencingToken)
//	})
//
// client and key are those of [Recorder.Section]. write must return nil only if the data has accepted the
// write for good. So it returns an error if no row matches, and it includes the COMMIT of a transaction.
//
// During [StartNemesis], Write now and then holds a write back, as a pause or a slow network would, until a
// later holder of the key has written. It then calls write with the values of ctx, but without its
// cancellation, because a real request would be on its way already. If that returns nil, [Verify] fails: the
// data has no working fence. The overlap that the delay has caused is not held against the program.
// Neither is that of a write which is usually quick, but stalls in the database while ctx ends.
//
// If the work has several writes, give each its own call. The nemesis takes them in turn, and lets
// the second write of a lease go when a later holder has made its second. So all holders of a key must write to
// the same rows in the same order.
//
// If no later holder gets that far within a few TTLs, the write goes ahead and shows nothing. With permits, only
// the holders of one permit follow each other. A write under a shared lease is never held back.
func (r *Recorder) Write(ctx context.Context, client, key string, write func(context.Context) error) error {
	w, isWanted := r.writes.begin(client, key, distlock.FromContext(ctx), r.now())
	if isWanted && ctx.Err() == nil && r.holdBack(&w) {
		ctx = context.WithoutCancel(ctx)
	}
	newest, delay, wasLive := r.writes.newestOf(w), r.newDelay(client), ctx.Err() == nil
	w.Err = write(ctx)
	w.At = r.now()
	w.Took = w.At - delay.Start
	r.writes.end(w, newest)
	if wasLive && ctx.Err() != nil && w.Step > 0 {
		delay.End, delay.StalledStep = w.At, w.Step
		r.addDelay(delay)
	}
	return w.Err
}

// newDelay returns a delay that begins now.
func (r *Recorder) newDelay(client string) check.Delay {
	r.mu.Lock()
	defer r.mu.Unlock()
	return check.Delay{Client: client, Start: r.now(), End: check.Forever, Next: len(r.sections)}
}

// addDelay records d, and returns its index.
func (r *Recorder) addDelay(d check.Delay) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.delays = append(r.delays, d)
	return len(r.delays) - 1
}

// A heldWrite is a write that waits for the nemesis to let it go.
type heldWrite struct {
	check.Write
	released chan struct{}
}

// holdBack offers w to the nemesis. If that is waiting for a write, holdBack waits until the nemesis lets
// w go, and returns true.
func (r *Recorder) holdBack(w *check.Write) bool {
	held := heldWrite{*w, make(chan struct{})}
	select {
	case r.offers <- held:
	default:
		return false
	}
	delay := r.newDelay(w.Client)
	index := r.addDelay(delay)
	w.HeldSince = delay.Start

	<-held.released

	r.mu.Lock()
	defer r.mu.Unlock()
	r.delays[index].End = r.now()
	return true
}
