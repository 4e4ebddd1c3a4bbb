package check

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"time"

	"github.com/lilith/distlock/chaos/history"
)

// A lease is one successful acquisition with the operations on it. The token is the ownership, so
// all handles that resume it belong to the same lease, and a resumption counts as an extension.
type lease struct {
	key        *keyHistory
	acquire    *history.Op
	called     time.Duration   // earliest start of the successful attempt
	extensions []*history.Op   // and renewals, with any outcome, sorted by Start
	untils     []time.Duration // latest end of the lease after each of extensions
	successful []*history.Op   // successful extensions, sorted by End
	releases   []*history.Op   // sorted by Start
	handleEnds []*history.Op   // detachments and signals
	resumed    int             // number of handles beside that of acquire
	endedAt    time.Duration   // when the holder released it or learned that it is lost
	lastOpEnd  time.Duration   // end of the last operation on it
	killedInOp bool            // its holder was killed during an operation, which was recorded
}

// called returns the earliest start of the acquisition's last attempt. A lease counts from before
// the attempt's first request, so Until plus Grace minus TTL gives it. If the client was paused,
// Until may already include a renewal, and only the start of the call is certain.
func (c *checker) called(o *history.Op) time.Duration {
	if o.Until == 0 || o.TTL == 0 || c.paused(o.Client, o.Start, o.End) {
		return o.Start
	}
	return max(o.Start, min(o.Until+o.Grace-wholeMillis(o.TTL), o.End))
}

func (l *lease) add(o *history.Op) {
	l.lastOpEnd = max(l.lastOpEnd, o.End)
	l.killedInOp = l.killedInOp || o.Outcome == history.Unknown
	switch o.Kind {
	case history.OpAcquire:
		if !o.Resumed || o == l.acquire {
			return
		}
		l.extensions = append(l.extensions, o) // one that fails may have extended some keys
		if o.Outcome == history.Done {
			l.resumed++
			l.successful = append(l.successful, o)
		}
	case history.OpExtend, history.OpRenew:
		l.extensions = append(l.extensions, o)
		if o.Outcome == history.Done {
			l.successful = append(l.successful, o)
		}
	case history.OpRelease:
		l.releases = append(l.releases, o)
	case history.OpDetach, history.OpSignal:
		l.handleEnds = append(l.handleEnds, o)
	case history.OpOpen, history.OpWrite, history.OpAdd, history.OpOnce, history.OpRun:
	}
}

// findEnd returns when a holder released the lease, or when the last of its handles was detached or
// known to be lost. It returns forever if neither is recorded.
func (l *lease) findEnd() time.Duration {
	end := Forever
	if len(l.releases) > 0 {
		end = l.releases[0].Start
	}
	if len(l.handleEnds) > l.resumed {
		end = min(end, l.handleEnds[l.resumed].End)
	}
	for _, o := range l.extensions {
		if o.Outcome == history.Lost && l.resumed == 0 { // of several handles, only one may have expired
			end = min(end, o.End)
		}
	}
	return end
}

// detached reports whether the last of the lease's handles has left the key to another process.
func (l *lease) detached() bool {
	return len(l.handleEnds) > l.resumed && l.handleEnds[l.resumed].Kind == history.OpDetach
}

// finish sorts the operations and computes the ends. Call it once all are added.
func (l *lease) finish() {
	byEnd := func(a, b *history.Op) int { return cmp.Compare(a.End, b.End) }
	byStart := func(a, b *history.Op) int { return cmp.Compare(a.Start, b.Start) }
	slices.SortStableFunc(l.extensions, byStart)
	slices.SortStableFunc(l.releases, byStart)
	slices.SortStableFunc(l.successful, byEnd)
	slices.SortStableFunc(l.handleEnds, byEnd)
	l.endedAt = l.findEnd()
	until := l.acquire.Until
	l.untils = make([]time.Duration, len(l.extensions))
	for i, o := range l.extensions {
		if o.Outcome == history.Done {
			until = max(until, o.Until)
		}
		l.untils[i] = until
	}
}

// endAtKill ends the lease of a killed holder at its last recorded operation, because it may have
// released the lease later. If the operation in which it was killed is recorded, the lease was not
// released.
func (l *lease) endAtKill() {
	if len(l.releases) == 0 && !l.killedInOp {
		l.endedAt = min(l.endedAt, l.lastOpEnd)
	}
}

// until returns the latest possible end of the lease at the given time, considering all operations
// that began before.
func (l *lease) until(at time.Duration) time.Duration {
	begun := sort.Search(len(l.extensions), func(i int) bool { return l.extensions[i].Start > at })
	if begun == 0 {
		return l.acquire.Until
	}
	return l.untils[begun-1]
}

// end returns when the lease was released, was lost, or expires.
func (l *lease) end() time.Duration { return min(l.until(Forever), l.endedAt) }

// graceEnd returns until when the holder may go on working after the end of the lease. That is the end
// of its grace, unless it has released the lease before.
func (l *lease) graceEnd() time.Duration {
	end := l.until(Forever) + l.acquire.Grace
	if len(l.releases) > 0 {
		end = min(end, l.releases[0].Start)
	}
	return max(l.end(), min(end, l.end()+l.acquire.Grace))
}

// confirmed returns the last time, known at the time by, at which a quorum set the lease's key. A
// fault before it cannot be the reason that the key is missing later. It is the start of the
// successful attempt, or of the last successful extension that reached the lease's end. One with a
// shorter TTL left the end to the request before it.
func (l *lease) confirmed(by time.Duration) time.Duration {
	ended := sort.Search(len(l.successful), func(i int) bool { return l.successful[i].End > by })
	for _, o := range slices.Backward(l.successful[:ended]) {
		if o.TTL == 0 || o.Start+wholeMillis(o.TTL) >= o.Until+l.acquire.Grace {
			return max(l.called, o.Start)
		}
	}
	return l.called
}

// A window is an interval in which a lease was held with certainty.
type window struct {
	l        *lease
	from, to time.Duration
}

// windows returns the intervals in which the lease was held. They start with the grant, and end
// when the lease expires, when the holder releases it, or when the holder learns that it is lost.
// An extension counts from its success. If it succeeded after the expiry, which violates I6, there
// are two windows.
func (l *lease) windows() []window {
	var all []window
	w := window{l, l.acquire.End, l.acquire.Until}
	add := func() {
		if w.to = min(w.to, l.endedAt); w.to > w.from {
			all = append(all, w)
		}
	}
	for _, o := range l.successful {
		if o.End <= w.to {
			w.to = max(w.to, o.Until)
			continue
		}
		add()
		w = window{l, o.End, o.Until}
	}
	add()
	return all
}

// holds reports whether the lease was held during the whole operation.
func (l *lease) holds(o *history.Op) bool {
	for _, w := range l.windows() {
		if w.from <= o.Start && o.End <= w.to {
			return true
		}
	}
	return false
}

// actorName returns the client's name, and the worker's number if there are several.
func actorName(o *history.Op) string {
	if o.Worker == 0 {
		return o.Client
	}
	return fmt.Sprintf("%s (worker %d)", o.Client, o.Worker)
}
