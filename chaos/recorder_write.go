package chaos

import (
	"context"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/chaos/check"
)

// Write tests whether your database refuses a stale write. It calls write, which changes the data
// that key protects, and returns its error. client and key are those of [Recorder.Section].
//
//	err := recorder.Write(ctx, "worker-1", "account", func(ctx context.Context) error {
//		return setBalance(ctx, db, balance, fencingToken)
//	})
//
// During [StartNemesis], Write now and then holds a write back while its worker loses the lease,
// until a later holder of the key has written. It then lets the stale write go, with the values of
// ctx but without its cancellation, because a real request would be on its way already. Run the
// test with -v for twenty TTLs, and read the last line of [Verify]:
//
//   - If the database refuses the stale write, the test passes, and logs "fencing works" with the
//     database's error.
//   - If the database accepts it, the test fails, and names both writers, their fencing tokens and
//     the fix.
//   - If the database accepts no write at all, as for the fencing token 0 of an outer context, the
//     test fails, and names that cause.
//   - If some statements got no stale write, the test passes, and logs that fencing was not tested,
//     or only in part.
//
// Follow these rules:
//
//   - write must return an error if the database refuses the write. In SQL, that means that no row
//     matches.
//   - write must use the context that it is given. A write that is only cancelled does not count as
//     refused.
//   - Give each statement its own call of Write, with any code inside. For a transaction, put all
//     of it into one call, including the COMMIT.
//   - All holders of a key must write to the same rows in the same order. The nemesis holds back
//     each of a holder's writes in turn, and lets the second one go when a later holder has made
//     its own second write.
//   - Let the workers compete for the same key, and give them work until the test ends. A single
//     payment is written only once, so let all workers take the oldest unpaid one from a large
//     supply.
//
// The overlap that Write itself causes is not held against the program. Neither is the overlap of a
// write that is usually quick, but stalls in the database while ctx is cancelled.
//
// If no later holder gets far enough within a few TTLs, the write goes ahead and shows nothing.
// With permits, only a later holder of the same permit counts. A reader's write is never held back.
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
