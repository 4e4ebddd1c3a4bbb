package chaos

import (
	"cmp"
	"sync"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/chaos/check"
)

// A writeLog knows the lease of each write, and finds the writes that are stale. Its zero value is ready
// to use, and its methods are safe for concurrent use.
type writeLog struct {
	mu      sync.Mutex
	leases  map[string]check.Grant // by owner token
	latest  map[[2]string]string   // the owner token of the latest lease, by key and client, or by key and ""
	begun   map[string]int         // the number of writes so far, by owner token
	newest  map[slot]check.Write   // the successful write of the latest holder
	written chan struct{}          // closed when newest changes; nil if nobody waits for that
	lead    time.Duration          // the shortest time from a grant to a write
	sum     check.Writes

	// Work often has several writes, each with a check of its own. The trials take these steps in turn.
	trials int
	wanted int // the step that may be held back; 0 for any
}

// A slot stands for the data of a write. Two steps may write to different rows, each with its own fence, so
// a write is only compared with the same step of other holders.
type slot struct {
	key          string
	permit, step int
}

func slotOf(w check.Write) slot { return slot{w.Key, w.Lease.Permit, w.Step} }

// noteLease records a grant. A lease that is resumed keeps its place in the order.
func (l *writeLog) noteLease(client string, e distlock.Event, now time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.leases == nil {
		l.leases, l.latest = make(map[string]check.Grant), make(map[[2]string]string)
		l.begun, l.newest = make(map[string]int), make(map[slot]check.Write)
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
	if lead := now - w.Lease.At; l.sum.Steps == 0 || lead < l.lead {
		l.lead = lead
	}
	l.begun[token]++
	w.Step = min(l.begun[token], check.MaxSteps)
	l.sum.Steps = max(l.sum.Steps, w.Step)
	return w, l.wanted == 0 || w.Step == l.wanted
}

// nextTrial chooses the step to hold back: first the last one, which is usually the write that matters, and then the
// one before. It returns the shortest time from a grant to a write, or false if no write has had a lease so far.
func (l *writeLog) nextTrial() (lead time.Duration, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.sum.Steps == 0 {
		return 0, false
	}
	l.wanted = l.sum.Steps - l.trials%l.sum.Steps
	l.trials++
	return l.lead, true
}

// wantAnyStep lets the current trial hold back any write.
func (l *writeLog) wantAnyStep() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.wanted = 0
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
	return l.newest[slotOf(w)], l.written
}

// end records the result of w. before is what newestOf returned before w was made.
func (l *writeLog) end(w, before check.Write) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sum.Add(w, before)
	if w.Err != nil || w.Step == 0 || l.newest[slotOf(w)].Lease.Follows(w.Lease) {
		return
	}
	l.newest[slotOf(w)] = w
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
