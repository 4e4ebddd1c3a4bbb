package transport

import (
	"math/bits"
	"slices"
	"sort"
	"time"
)

// This file decides whose turn it is.
//
// Renewals go first, by the ends of their leases. All other requests go by the age of their calls, as they would
// in the connection pool of a plain lock. Behind a batch, a release counts from the grant of its lock, so it passes
// the calls that began during the work. Early renewals go last.
//
// If more attempts arrive than the server can run, the oldest would always get its turn too late, and no call would
// succeed. So an attempt that is short of time is demoted, and lets the others pass. It is not refused: it leaves
// when there is room, or fails at a limit of its own.

// isFullFor reports whether the queue has no place for r. Attempts get only half of the places, so that a flood
// of them loses no lease and leaves no key.
func (l *lane) isFullFor(r *Request) bool {
	const maxQueued = 1 << 17 // bounds the memory of a lane
	return len(l.queue) >= maxQueued || r.isAttempt() && len(l.queue) >= maxQueued/2
}

// hasBatch reports whether a release should pass the calls that began during its work: patient attempts would keep it
// waiting for long. Otherwise it keeps its turn, or a wave of releases would make attempts miss their deadlines.
//
// A batch is two seconds' worth of attempts, each of which can wait for more than five seconds.
func (l *lane) hasBatch() bool {
	const long = 2 * time.Second // as long as Close waits for a release
	return time.Duration(l.batch)*l.window.PerRequest > long
}

// countInBatch notes that r enters the queue, or leaves it if n is -1.
func (l *lane) countInBatch(r *Request, n int) {
	if r.usefulFor > usualTime {
		l.batch += n
	}
}

// rank returns the place of r in a queue. The lowest goes first.
func (r *Request) rank() instant {
	if r.isRenewal() {
		// Subtracting a huge constant sorts each renewal before all other requests, and keeps the renewals in the order
		// of their leases' ends.
		return r.leaseEnd() - never
	}
	if r.IsEarly {
		return r.sentAt + never
	}
	return r.sentAt - max(r.Waited, r.HeldFor)
}

// enqueue adds a copy of r to the queue of l, which is the lane of r.
func (l *lane) enqueue(r *Request) {
	r.copies++
	if r.isAttempt() {
		l.lastAttemptAt = max(l.lastAttemptAt, r.sentAt)
	}
	l.countInBatch(r, 1)
	l.capTimeouts(r)
	l.insert(r)
	l.dispatch()
}

// insert puts r into the queue by its rank.
func (l *lane) insert(r *Request) {
	place := sort.Search(len(l.queue), func(i int) bool { return l.queue[i].rank() > r.rank() })
	l.queue, l.demoted = slices.Insert(l.queue, place, r), min(l.demoted, place)
}

// renewalsEndingBy returns how many queued renewals have a lease that ends by then. They are the first in the queue.
func (l *lane) renewalsEndingBy(end instant) int {
	return sort.Search(len(l.queue), func(i int) bool { return !l.queue[i].isRenewal() || l.queue[i].leaseEnd() > end })
}

func (l *lane) queuedRenewals() int { return l.renewalsEndingBy(never) }

// isDemoted reports whether r is an attempt that lets newer ones pass, because it has less than a round trip left. If
// the queue is too long to be served in time anyway, r needs two more: for a further step of its call, and for the work.
//
// The nodes of a quorum must then pass over the same attempts, or few would get a majority. So the attempts of a moment
// form a cohort, which is demoted as a whole, and each node serves the oldest of each cohort. The newest cohort is
// never demoted.
//
// For example, attempts have a deadline of 1 s, and a round trip takes 100 ms. Cohorts then begin every 134 ms. While the
// queue can be served within 875 ms, an attempt is demoted at an age of 900 ms. With a longer queue, it is demoted 700 ms
// after its cohort has begun. Nothing is stored in r, so it gets its turn back if the queue shrinks or the server speeds up.
//
// The time of an attempt ends at the deadline of its context, or after half of its TTL. A cohort
// has the attempts of an eighth to a quarter of that time.
func (l *lane) isDemoted(r *Request, now instant) bool {
	// About an eighth of the attempt's time. A power of two is the same for attempts whose times differ a little.
	cohort := time.Duration(1) << bits.Len64(uint64(r.usefulFor/8))
	began, needed := r.sentAt.Truncate(cohort), l.window.RoundTrip
	if needed+time.Duration(beforeEarly(l.queue))*l.window.PerRequest > r.usefulFor*7/8 {
		needed = 3*needed + r.sentAt - began
	}
	return r.isAttempt() && began+cohort <= l.lastAttemptAt && r.sentAt+r.usefulFor-now < needed
}

// take moves up to size requests from the queue to taken, which is empty. If demoted attempts get a turn, the newest go first,
// because they have the most time left. Early renewals follow even those.
func (l *lane) take(taken []*Request, size int, now instant) []*Request {
	if l.demoted > 0 && !l.isDemoted(l.queue[l.demoted-1], now) {
		l.demoted = 0 // The server has become quicker.
	}
	others, end := beforeEarly(l.queue), l.mayLeave(now)
	demoted, next := l.queue[:l.demoted], l.demoted
	for ; next < others && len(taken) < size; next++ {
		if r := l.queue[next]; l.isDemoted(r, now) {
			demoted = append(demoted, r)
		} else if !l.dropIfUseless(r, now) {
			taken = append(taken, r)
		}
	}
	for ; len(demoted) > 0 && len(taken) < size; demoted = demoted[:len(demoted)-1] {
		if r := demoted[len(demoted)-1]; !l.dropIfUseless(r, now) {
			taken = append(taken, r)
		}
	}
	for ; next < end && len(taken) < size; next++ {
		if r := l.queue[next]; !l.dropIfUseless(r, now) {
			taken = append(taken, r)
		}
	}
	l.demoted = len(demoted)
	if next == len(l.queue) { // Nothing follows the gap, so the queue keeps its memory.
		l.queue = slices.Delete(l.queue, len(demoted), next)
		return taken
	}
	gone := next - len(demoted)
	copy(l.queue[gone:], demoted) // closes the gap
	clear(l.queue[:gone])
	l.queue = l.queue[gone:]
	return taken
}

// isUseless reports whether a further copy of r need not be sent.
func (r *Request) isUseless(now instant) bool {
	return r.isFinished || r.isWithdrawn || now >= r.deadline()
}

// hasCaller reports whether a caller still needs the answer to r.
func (r *Request) hasCaller(now instant) bool { return !r.isUnawaited && !r.isUseless(now) }

// dropIfUseless ends a queued copy of r and reports true, if that is useless. The caller removes it from the queue.
func (l *lane) dropIfUseless(r *Request, now instant) bool {
	if !r.isUseless(now) {
		return false
	}
	l.countInBatch(r, -1)
	err := ErrUnwanted
	isNeedless := r.IsEarly && r.isUnawaited // It has only given way, which is no failure of this node.
	if !r.isWithdrawn && !isNeedless {
		err = r.timeoutError(now, r.limit())
	}
	l.dropped = append(l.dropped, func() { r.finish(Result{Err: err}) })
	return true
}
