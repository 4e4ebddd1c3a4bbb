package distlock

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/lilith/distlock/internal/clock"
)

// queues holds, for each key, the callers in this process that want the lock.
type queues struct {
	mu      sync.Mutex // guards everything here, and the waiter part of each acquisition
	byKey   map[string]*queue
	streaks streaks
}

// A queue is the FIFO of callers for one key. Its head sends requests for all of them.
type queue struct {
	head      *acquisition
	followers []*acquisition

	// sibling is the next older queue of the same key. With Config.NoPipelining each caller has its own,
	// because a hook of the client may turn one key into different ones for different callers.
	sibling *queue

	nextAttempt clock.Instant // of the head; during an attempt: never, unless a wake-up or a new caller has set it
	attempts    int           // that have ended, of all heads
	busy        time.Duration // time that they took in all
	busySince   clock.Instant // start of the attempt in flight; 0 if there is none
	last        *Result       // of the last failed attempt
	unsubscribe func()        // ends the notifications; nil if there are none
}

const never clock.Instant = math.MaxInt64 / 2

// join adds a to the queue of its key. Like next, it returns what a does first.
func (qs *queues) join(a *acquisition) (waiterState, time.Duration) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	now := clock.Now()
	start := qs.streaks.pauseEnd(a.redisKey, now)
	a.signal = make(chan struct{}, 1)
	q := qs.byKey[a.redisKey]
	if q == nil || a.l.cfg.NoPipelining {
		q = &queue{head: a, nextAttempt: start, sibling: q}
		if qs.byKey == nil {
			qs.byKey = make(map[string]*queue)
		}
		qs.byKey[a.redisKey] = q
	} else {
		start = max(start, now.Add(a.l.cfg.backoff(1)))
		q.followers = append(q.followers, a)
		q.attemptBy(start) // the head may be far into its backoff
		q.preferLongerTimeout()
	}
	a.queue, a.waitStart, a.attemptsBefore, a.busyBefore = q, start, q.attempts, q.busy
	return a.nextLocked(now)
}

// next moves a to its next state and returns it, and for how long to sleep if that is waiting.
func (qs *queues) next(a *acquisition) (waiterState, time.Duration) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	return a.nextLocked(clock.Now())
}

func (a *acquisition) nextLocked(now clock.Instant) (waiterState, time.Duration) {
	q := a.queue
	isHead := q.head == a
	var until clock.Instant
	switch {
	case a.state != waiting:
		return a.state, 0
	case a.ctx.Err() != nil || a.l.isClosed():
		a.state = done
		return done, 0
	case isHead:
		until = q.nextAttempt
		if end, ok := a.ctx.Deadline(); ok && time.Until(end) <= until.Sub(now) {
			if inPause := until == a.l.queues.streaks.pauseEnd(a.redisKey, now); inPause {
				until = now // the lock may be free meanwhile, so do not give up without an attempt
			}
		}
	default:
		until = a.retryDeadline(now)
		attemptInTime := q.busySince != 0 && now.Before(until)
		if attemptInTime || q.attempts == a.attemptsBefore { // or no attempt has ended since a joined
			until = max(until, now.Add(a.l.cfg.backoff(1))) // wait for its result
		}
	}
	if now.Before(until) {
		return waiting, until.Sub(now)
	}
	if isHead {
		a.state, q.nextAttempt, q.busySince = attempting, never, now
	} else {
		a.state = done
	}
	return a.state, 0
}

// mayGiveUp reports whether the head a may leave after its last attempt. Notifications and other callers may have
// made its attempts early. Each backoff is at least half of its nominal length, so the shortest wait is half of that, too.
func (qs *queues) mayGiveUp(a *acquisition) bool {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	now := clock.Now()
	end := a.retryDeadline(now)
	if len(a.queue.followers) == 0 {
		end = end.Add(-a.l.cfg.retryBudget(a.retries) / 2)
	}
	return !now.Before(end)
}

// failed records a failed attempt of the head a, which tries again after delay.
func (qs *queues) failed(a *acquisition, delay time.Duration) {
	qs.mu.Lock()
	q, now := a.queue, clock.Now()
	qs.record(a, now)
	q.attemptBy(now.Add(delay))
	if end := a.retryDeadline(now); a.failures > a.retries && now.Before(end) {
		q.attemptBy(end) // the last one, see mayGiveUp
	}
	if n := len(q.followers); n > 0 && q.followers[n-1].state == waiting {
		// The newest caller would try more often than a, which may have waited for long.
		nominal := a.l.cfg.backoff(q.attempts - q.followers[n-1].attemptsBefore)
		q.attemptBy(now.Add(max(a.jittered(nominal), minBackoff)))
	}
	qs.mu.Unlock()

	// Nodes drop a subscription once they have notified it, so subscribe again after each
	// failed attempt. The store may call notified with a lock of its own held, so mu must be
	// free here. The head cannot change meanwhile, because a is not waiting yet.
	unsubscribe := a.subscribe()

	qs.mu.Lock()
	unsubscribe, q.unsubscribe = q.unsubscribe, unsubscribe
	a.state = waiting
	q.preferLongerTimeout()
	qs.mu.Unlock()
	if unsubscribe != nil {
		unsubscribe()
	}
}

// record applies the result of a failed attempt of the head a to all callers of its queue.
func (qs *queues) record(a *acquisition, now clock.Instant) {
	q := a.queue
	q.last = a.last
	if a.last.isHeld() {
		qs.streaks.refuse(a.redisKey, a.current.start)
	}
	q.attemptEnded(now)
	for _, f := range q.followers {
		f.rejections.note(a.last.Verdict)
		if f.isSettled(a.last) {
			f.state, f.last = done, a.last
			f.wake()
		}
	}
}

func (q *queue) attemptEnded(now clock.Instant) {
	q.attempts++
	q.busy, q.busySince = q.busy+now.Sub(q.busySince), 0
}

// leave removes a from its queue. If a led it, the next caller takes over, with the
// subscription.
func (qs *queues) leave(a *acquisition, acquired bool) {
	qs.mu.Lock()
	q, now := a.queue, clock.Now()
	switch {
	case acquired:
		qs.streaks.acquire(a.redisKey, a.current.start)
	case a.state == attempting || a.state == received:
		if a.ctx.Err() == nil && a.last != nil { // it is nil if a hook panicked
			qs.record(a, now)
		}
		q.busySince = 0     // also if the attempt was not recorded
		q.nextAttempt = now // a has not subscribed since its attempt, and that may have been cut short
	}
	if !acquired {
		a.attempts = max(a.attempts, q.attempts-a.attemptsBefore)
		switch {
		case a.last != nil && a.isSettled(a.last): // a later attempt does not matter to a
		case a.attempts == 0 && q.last != nil && q.last.isCompleted(): // the period may have ended before a joined
		default:
			a.last = cmp.Or(q.last, a.last)
		}
	}
	var unsubscribe func()
	switch {
	case q.head != a:
		i := slices.Index(q.followers, a)
		q.followers = slices.Delete(q.followers, i, i+1)
	case len(q.followers) == 0:
		qs.remove(a.redisKey, q)
		unsubscribe = q.unsubscribe
	default:
		next := max(0, slices.IndexFunc(q.followers, func(f *acquisition) bool { return f.state == waiting }))
		q.head = q.followers[next]
		q.followers = slices.Delete(q.followers, next, next+1)
		if acquired {
			q.nextAttempt = now.Add(min(a.l.cfg.backoff(1), a.ttl+time.Millisecond))
			if q.last == nil || !q.last.isHeld() || q.last.isCompleted() {
				q.last = &Result{Verdict: Denied} // followers that give up learn that a has the lock
			}
			q.attemptEnded(now)
		}
		q.head.wake()
	}
	qs.mu.Unlock()
	if unsubscribe != nil {
		unsubscribe()
	}
}

// oldest returns the first of the few oldest queues of key, or nil. Only those are woken, and the
// others poll: to wake all of n waiters at each release would cost n² requests.
func (qs *queues) oldest(key string) *queue {
	const few = 4
	first := qs.byKey[key]
	for q, n := first, 0; q != nil; q, n = q.sibling, n+1 {
		if n >= few {
			first = first.sibling
		}
	}
	return first
}

func (qs *queues) remove(key string, q *queue) {
	first := qs.byKey[key]
	link := &first
	for *link != q {
		link = &(*link).sibling
	}
	if *link = q.sibling; first == nil {
		delete(qs.byKey, key)
	} else {
		qs.byKey[key] = first
	}
}

// offer returns the caller that is to get the lock from a Release, or nil if none can
// take it. handOvers is the number of consecutive hand-overs, including this one.
func (qs *queues) offer(key string, handOvers int) *acquisition {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	q := qs.byKey[key]
	if q == nil || q.head.state != waiting || q.head.ctx.Err() != nil || handOvers > maxHandOvers {
		return nil
	}
	q.head.state, q.nextAttempt, q.busySince = receiving, never, clock.Now()
	q.head.begin(handOvers)
	return q.head
}

// deliver gives a the result of its hand-over.
func (qs *queues) deliver(a *acquisition, res Result) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	a.state, a.delivered = received, res
	a.wake()
}

// released makes the head try at once, or after a pause that leaves the lock to other
// processes. othersWait is true if any may wait for it.
func (qs *queues) released(key string, othersWait bool) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	now := clock.Now()
	qs.streaks.release(key, othersWait, now)
	for q := qs.oldest(key); q != nil; q = q.sibling {
		q.nextAttempt = qs.streaks.pauseEnd(key, now)
		q.head.wake()
	}
}

// wake makes the head try at once, because the lock may be free.
func (qs *queues) wake(key string) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	for q := qs.oldest(key); q != nil; q = q.sibling {
		q.attemptBy(clock.Now())
	}
}

// notified is called when the nodes report that the lock is free. They may do so again and
// again without granting it, while votes are split or nodes abstain. So that counts only
// after a release, or if the lock was held before.
func (qs *queues) notified(key string, released bool) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	for q := qs.oldest(key); q != nil; q = q.sibling {
		if q.last != nil && (released || q.last.isHeld()) {
			q.attemptBy(clock.Now())
		}
	}
}

// attemptBy makes the next attempt no later than t.
func (q *queue) attemptBy(t clock.Instant) {
	if t.Before(q.nextAttempt) {
		q.nextAttempt = t
		q.head.wake()
	}
}

// preferLongerTimeout makes another caller the head if the nodes did not answer in time and
// it allows them more. Otherwise a caller with a short TTL would keep the others from a free
// lock.
func (q *queue) preferLongerTimeout() {
	head := q.head
	if q.last == nil || q.last.Verdict != Unanswered || head.state != waiting {
		return
	}
	for i, f := range q.followers {
		if f.state == waiting && f.nodeTimeout > head.nodeTimeout {
			copy(q.followers[1:], q.followers[:i]) // the order of the others stays
			q.head, q.followers[0] = f, head
			q.nextAttempt = clock.Now()
			f.wake()
			return
		}
	}
}
