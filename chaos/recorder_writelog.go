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
	series  map[string]series      // by the owner token of the handle in their context, or else of their lease
	newest  map[slot]check.Write   // the successful write of the latest holder
	written chan struct{}          // closed when newest changes; nil if nobody waits for that
	lead    time.Duration          // the shortest time from a grant to a write
	sum     check.Writes

	// Work often has several writes, each with a check of its own. The trials take these steps in turn.
	trials int
	wanted int // the step that may be held back; 0 for any
	toSkip int // how many writes pass first if any step is wanted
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
		l.series, l.newest = make(map[string]series), make(map[slot]check.Write)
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
	w.Step = l.countStep(cmp.Or(h.Token(), token), w.Lease)
	l.sum.Steps = max(l.sum.Steps, w.Step)
	if l.wanted == 0 {
		l.toSkip--
		return w, l.toSkip < 0
	}
	return w, w.Step == l.wanted
}

// A series is the writes that a worker makes under one lease, or under the leases of one group.
type series struct {
	writes int
	leases int // how many had been recorded at its first write
}

// countStep returns the number of a write in its series. A lease that is newer than the series begins another one, as when
// a leader locks one order after the other.
func (l *writeLog) countStep(token string, lease check.Grant) int {
	t := l.series[token]
	if lease.Order > t.leases {
		t = series{leases: len(l.leases)}
	}
	t.writes++
	l.series[token] = t
	return t.writes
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

// wantAnyStep lets the current trial hold back a write with any step. The next write of a loop is nearly always the
// first one after its sleep, so the trials take the first, the second and the third in turn.
func (l *writeLog) wantAnyStep() {
	l.mu.Lock()
	defer l.mu.Unlock()
	const longestLoop = 3
	l.wanted, l.toSkip = 0, (l.trials-1)%longestLoop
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
	return l.sum // Its slices only grow.
}
