package chaos

import (
	"cmp"
	"context"
	"sync"
	"time"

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
//
// If the work has several writes, give each its own call. The nemesis takes them in turn.
//
// If no later holder writes within a few TTLs, the write goes ahead and shows nothing. With permits, only
// the holders of one permit follow each other. A write under a shared lease is never held back.
func (r *Recorder) Write(ctx context.Context, client, key string, write func(context.Context) error) error {
	w, isWanted := r.writes.begin(client, key, distlock.FromContext(ctx), r.now())
	if isWanted && ctx.Err() == nil && r.holdBack(&w) {
		ctx = context.WithoutCancel(ctx)
	}
	newest := r.writes.newestOf(w)
	w.Err = write(ctx)
	w.At = r.now()
	r.writes.end(w, newest)
	return w.Err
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
	r.mu.Lock()
	w.HeldSince = r.now()
	index := len(r.delays)
	r.delays = append(r.delays, check.Delay{Client: w.Client, Start: w.HeldSince, End: check.Forever, Next: len(r.sections)})
	r.mu.Unlock()

	<-held.released

	r.mu.Lock()
	defer r.mu.Unlock()
	r.delays[index].End = r.now()
	return true
}

// A writeLog knows the lease of each write, and finds the writes that are stale. Its zero value is ready
// to use, and its methods are safe for concurrent use.
type writeLog struct {
	mu      sync.Mutex
	leases  map[string]check.Grant // by owner token
	latest  map[[2]string]string   // the owner token of the latest lease, by key and client, or by key and ""
	newest  map[lockOf]check.Write // the successful write of the latest holder that has written
	written chan struct{}          // closed when newest changes; nil if nobody waits for that
	lead    time.Duration          // the shortest time from a grant to a write
	sum     check.Writes

	// Work often has several writes, each with a check of its own. The trials take them in turn.
	begun  map[string]int // the number of writes so far, by owner token
	steps  int            // the most writes under one lease, up to maxSteps
	trials int
}

// maxSteps limits the writes of a lease that count as different ones. A leader repeats the same few for ever.
const maxSteps = 4

// A lockOf is a lock whose holders follow each other.
type lockOf struct {
	key    string
	permit int
}

// noteLease records a grant. A lease that is resumed keeps its place in the order.
func (l *writeLog) noteLease(client string, e distlock.Event, now time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.leases == nil {
		l.leases, l.latest, l.newest = make(map[string]check.Grant), make(map[[2]string]string), make(map[lockOf]check.Write)
		l.begun = make(map[string]int)
	}
	if _, isKnown := l.leases[e.Token]; !isKnown && !e.Shared {
		l.leases[e.Token] = check.Grant{Token: e.Token, Fencing: e.FencingToken, Permit: e.Permit, Order: len(l.leases) + 1, At: now}
	}
	l.latest[[2]string{e.Key, client}], l.latest[[2]string{e.Key, ""}] = e.Token, e.Token
}

// begin returns a write with its lease, and whether the current trial may hold it back.
//
// The lease is h if the program has passed on the context of the key's lease. Otherwise it is the client's latest
// one, or the key's latest if the client shares a Locker that has another name.
func (l *writeLog) begin(client, key string, h *distlock.Handle, now time.Duration) (w check.Write, isWanted bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	token := cmp.Or(l.latest[[2]string{key, client}], l.latest[[2]string{key, ""}])
	if h != nil && h.Key() == key {
		token = h.Token()
	}
	w = check.Write{Client: client, Key: key, Lease: l.leases[token], HasHandle: h != nil}
	if w.Lease.Order == 0 {
		return w, false
	}
	if lead := now - w.Lease.At; l.sum.UnderLeases == 0 || lead < l.lead {
		l.lead = lead
	}
	l.sum.UnderLeases++
	l.begun[token]++
	l.steps = min(max(l.steps, l.begun[token]), maxSteps)
	return w, (l.begun[token]+l.trials-1)%l.steps == 0 // The first trial gets the last write, the second the one before.
}

// nextTrial chooses the write to hold back, and returns the shortest time from a grant to a write. It returns false
// if no write has had a lease so far.
func (l *writeLog) nextTrial() (lead time.Duration, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.sum.UnderLeases == 0 {
		return 0, false
	}
	l.trials++
	return l.lead, true
}

// newestOf returns the write of the latest holder that has written to the data of w.
func (l *writeLog) newestOf(w check.Write) check.Write {
	newest, _ := l.watch(w)
	return newest
}

// watch is newestOf, and also returns a channel that is closed when the result may have changed.
func (l *writeLog) watch(w check.Write) (newest check.Write, changed <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.written == nil {
		l.written = make(chan struct{})
	}
	return l.newest[lockOf{w.Key, w.Lease.Permit}], l.written
}

// end records the result of w. before is what newestOf returned before w was made.
func (l *writeLog) end(w, before check.Write) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sum.Add(w, before)
	lock := lockOf{w.Key, w.Lease.Permit}
	if w.Err != nil || w.Lease.Order == 0 || l.newest[lock].Lease.Follows(w.Lease) {
		return
	}
	l.newest[lock] = w
	if l.written != nil {
		close(l.written)
		l.written = nil
	}
}

// summary returns what Verify needs.
func (l *writeLog) summary() check.Writes {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.sum // Its slice only grows.
}
