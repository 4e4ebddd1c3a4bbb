package distlock

import (
	"sync"
	"time"
	"weak"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/recovery"
)

// maxPinned is how many handles the watch keeps in memory although the program may have dropped them. A dropped handle may
// still stand for running work. But a program may also take a lock for each of a million events, and let it expire.
const maxPinned = 10_000

// A watchList has the leases of a Locker that has the recovery, renewed or not. A timer runs while there are any.
type watchList struct {
	mu       sync.Mutex
	pinned   map[*Handle]struct{}
	unpinned []weak.Pointer[Handle] // the leases beyond maxPinned
	hasTimer bool
}

// watch adds the lease of h, which has just begun, to those for which the Locker looks out for restarts and failovers.
func (l *Locker) watch(h *Handle) {
	if !l.recovers {
		return
	}
	w := &l.watched
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.hasTimer {
		w.hasTimer, w.pinned = true, make(map[*Handle]struct{})
		time.AfterFunc(recovery.WatchInterval, l.askServers)
	}
	if len(w.pinned) < maxPinned {
		w.pinned[h] = struct{}{}
	} else {
		w.unpinned = append(w.unpinned, weak.Make(h))
	}
}

// unwatch is called for a lease that is released. askServers removes those that end in other ways.
func (l *Locker) unwatch(h *Handle) {
	l.watched.mu.Lock()
	defer l.watched.mu.Unlock()
	delete(l.watched.pinned, h)
}

// askServers is the function of the timer.
func (l *Locker) askServers() {
	handles := l.dueHandles()
	if len(handles) == 0 {
		return
	}
	req := backend.WatchRequest{
		Leases: make([]backend.Watched, len(handles)), Memory: l.memory(0),
		OnEpoch: func(i int, e *recovery.Epoch) { handles[i].noteEpoch(e) },
		OnStanding: func(i int, copiedBefore clock.Instant, replaced error) {
			handles[i].noteStanding(copiedBefore, replaced)
		},
	}
	for i, h := range handles {
		req.Leases[i] = backend.Watched{Key: h.leaseKey, Values: h.ctx}
	}
	l.store.Watch(req)
}

// dueHandles returns the leases for which the servers must be asked now, and sets the timer again unless all have ended.
// There are none until a lease is an interval old, so short leases cost no request.
func (l *Locker) dueHandles() []*Handle {
	w := &l.watched
	w.mu.Lock()
	defer w.mu.Unlock()
	// After Close, only a lease that is renewed goes on in the background.
	handles := w.sweep(func(h *Handle) bool { return h.lease.IsHeld() && (!l.isClosed() || h.lease.IsRenewed()) })
	w.hasTimer = len(handles) > 0
	if !w.hasTimer {
		w.pinned, w.unpinned = nil, nil
		return nil
	}
	now := clock.Now()
	oldest := now
	for _, h := range handles {
		oldest = min(oldest, h.granted)
	}
	if early := recovery.WatchInterval - now.Sub(oldest); early > 0 {
		time.AfterFunc(early, l.askServers)
		return nil
	}
	time.AfterFunc(recovery.WatchInterval, l.askServers)
	return handles
}

// sweep removes the handles that are not wanted or no longer exist, and returns the others.
func (w *watchList) sweep(isWanted func(*Handle) bool) (handles []*Handle) {
	for h := range w.pinned {
		if isWanted(h) {
			handles = append(handles, h)
		} else {
			delete(w.pinned, h)
		}
	}
	kept := w.unpinned[:0]
	for _, p := range w.unpinned {
		if h := p.Value(); h != nil && isWanted(h) {
			handles, kept = append(handles, h), append(kept, p)
		}
	}
	w.unpinned = kept
	return handles
}
