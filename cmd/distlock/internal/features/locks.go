package features

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/cmd/distlock/internal/output"
	"github.com/lilith/distlock/internal/majority"
)

// This file has the trials in which no Locker waits for another one.

const secondOwner = "a second Locker got a lock that was held"

func tryLock(t *trial) verdict {
	h := t.acquire(t.a)
	t.refuse(t.b, secondOwner)
	t.release(h)
	t.release(t.acquire(t.b))
	if t.goesOn() { // This holder never releases. It may try again, because a short pause makes so short a lease fail.
		ttl := 200*time.Millisecond + 4*t.latency
		_, err := t.a.Acquire(t.ctx, t.key, distlock.WithTTL(ttl), distlock.WithWait(t.limit))
		t.check(err)
	}
	if t.goesOn() {
		t.awaitExpiry()
	}
	return works("a second Locker was refused, and got the lock after a release and after an expiry")
}

// awaitExpiry polls for the lock. A waiter would subscribe, which is the subject of another trial.
func (t *trial) awaitExpiry() {
	cfg := t.cfg
	cfg.NoWakeups = true
	waiter := t.newLocker(1, cfg)
	if t.goesOn() {
		_, err := waiter.Acquire(t.ctx, t.key, distlock.WithWait(t.limit))
		t.require(!errors.Is(err, distlock.ErrHeld), "a lock did not expire")
		t.check(err)
	}
}

func tryRenewal(t *trial) verdict {
	const interval, maxRenewals = 200 * time.Millisecond, 10
	renewals := make(chan error, maxRenewals)
	cfg := t.cfg
	cfg.Trace = &distlock.Trace{Extended: func(e distlock.Event) { offer(renewals, e.Err) }}
	h := t.acquire(t.newLocker(0, cfg), distlock.WithRenewEvery(interval))
	if !t.goesOn() {
		return verdict{}
	}
	defer h.Detach() // ends the renewals after a failure
	unrenewedEnd, isLater := time.Now().Add(cfg.TTL), false
	for range maxRenewals { // A slow answer hides one renewal, but not the sum of several.
		t.check(receive(t.ctx, renewals))
		least := time.Until(unrenewedEnd) + interval/2
		votes := t.refuse(t.b, secondOwner)
		renewed := slices.DeleteFunc(slices.Clone(votes), func(v distlock.Vote) bool { return v.Remaining < least })
		isLater = len(renewed) >= majority.Of(len(votes))
		if isLater || !t.goesOn() {
			break
		}
	}
	t.require(isLater, "renewals did not make the lock last longer")
	t.release(h)
	return works("a second Locker saw that a renewal made the lock last longer")
}

func tryFencing(t *trial) verdict {
	var last int64
	for _, l := range []*distlock.Locker{t.a, t.b, t.a} {
		h := t.acquire(l)
		t.require(h.FencingToken() > last, "a holder got no larger token than the one before")
		last = h.FencingToken()
		t.release(h)
	}
	return works("each of three holders got a larger token")
}

func tryReplicas(t *trial) verdict {
	h := t.acquire(t.a)
	if t.goesOn() {
		t.check(h.Extend(t.ctx, 2*t.cfg.TTL))
	}
	t.release(h)
	return works(output.Count(t.cfg.MinReplicas, "replica", "replicas") + " confirmed a lock and its renewal")
}

func tryOnce(t *trial) verdict {
	errOnPurpose := errors.New("the job fails on purpose")
	run := func(l *distlock.Locker, result error) (ran bool) {
		if !t.goesOn() {
			return false
		}
		ran, err := l.Once(t.ctx, t.key, t.cfg.TTL, func(context.Context) error { return result }, distlock.WithWait(0))
		if !errors.Is(err, errOnPurpose) {
			t.check(err)
		}
		return ran
	}
	t.require(run(t.a, errOnPurpose), "a new job was skipped")
	t.require(run(t.b, nil), "a job was skipped after a failure")
	t.require(!run(t.a, nil), "a job ran again after its success")
	return works("a job ran again after a failure, and was skipped after a success")
}

// permits is the size of the only semaphore of the trials.
const permits = 2

func tryPermits(t *trial) verdict {
	permit := distlock.WithPermits(permits)
	first, second := t.acquire(t.a, permit), t.acquire(t.b, permit)
	t.require(first.Permit() != second.Permit(), "two holders got the same permit")
	t.refuse(t.b, "a semaphore of two permits admitted a third holder", permit)
	t.release(first)
	t.release(t.acquire(t.b, permit))
	t.release(second)
	return works("two holders got a permit, and a third only after a release")
}

func tryReaders(t *trial) verdict {
	const writerBesideReader = "a writer and a reader held the lock together"
	first, second := t.acquire(t.a, distlock.WithShared()), t.acquire(t.b, distlock.WithShared())
	if t.goesOn() {
		t.check(first.Extend(t.ctx, 2*t.cfg.TTL))
	}
	t.release(second)
	t.refuse(t.b, writerBesideReader)
	t.release(first)
	writer := t.acquire(t.b)
	t.refuse(t.a, writerBesideReader, distlock.WithShared())
	t.release(writer)
	t.acquire(t.a, distlock.WithShared())
	if t.goesOn() && t.isOverwritten() {
		return verdict{Limited, "readers and writers excluded each other, but another library's SET NX overwrites a read lock"}
	}
	return works("two readers shared the lock, and readers and writers excluded each other")
}

// isOverwritten asks for the lock as other libraries do, and reports whether a node has granted that although it
// has the key. A minority of a quorum may lack it.
func (t *trial) isOverwritten() bool {
	const script = "return redis.call('EXISTS', KEYS[1]) == 1 and redis.call('SET', KEYS[1], 'another library', 'NX', 'PX', '1000')"
	return t.countNodes(func(ctx context.Context, c connect.Client) bool {
		return c.Eval(ctx, script, t.cfg.KeyPrefix+t.key).Val() == "OK"
	}) > 0
}

// countNodes returns for how many nodes ask returns true. It leaves out those that did not answer before the trials.
func (t *trial) countNodes(ask func(context.Context, connect.Client) bool) (count int) {
	ctx, cancel := context.WithTimeout(t.ctx, t.limit/2)
	defer cancel()
	for _, is := range onEachNode(ctx, t.reachableClients(), func(c connect.Client) bool { return ask(ctx, c) }) {
		if is {
			count++
		}
	}
	return count
}

func tryGroups(t *trial) verdict {
	var groups []*distlock.Group
	acquireAll := func(l *distlock.Locker, names ...string) error {
		var keys []string
		for _, name := range names {
			keys = append(keys, t.key+":"+name)
		}
		group, err := l.AcquireAll(t.ctx, keys, distlock.WithWait(0))
		groups = append(groups, group)
		return err
	}
	t.check(acquireAll(t.a, "b", "c"))
	if t.goesOn() {
		t.requireHeld(acquireAll(t.b, "a", "b"), secondOwner)
	}
	if t.goesOn() {
		t.check(groups[0].Release(t.ctx))
	}
	if t.goesOn() { // The refused call must have released its free key.
		t.check(acquireAll(t.a, "a", "b", "c"))
	}
	return works("a group of keys was refused as a whole while one of them was held, and was granted later")
}

func tryResume(t *trial) verdict {
	h := t.acquire(t.a)
	if !t.goesOn() {
		return verdict{}
	}
	info, err := h.Detach()
	t.check(err)
	if t.goesOn() {
		h, err = t.b.Resume(t.ctx, info)
		t.check(err)
	}
	t.refuse(t.a, secondOwner)
	t.release(h)
	t.release(t.acquire(t.a))
	return works("a second Locker continued a lease, and released it")
}

func tryInspect(t *trial) verdict {
	inspect := func() (status distlock.Status) {
		if t.goesOn() {
			var err error
			status, err = t.b.Inspect(t.ctx, t.key)
			t.check(err)
		}
		return status
	}
	h := t.acquire(t.a)
	status := inspect()
	t.require(status.Locked && status.Token == h.Token() && status.Remaining > 0, "the holder of a lock was not shown")
	t.release(h)
	t.require(!inspect().Locked, "a released lock was shown as held")
	return works("a second Locker saw the holder, and then the release")
}

// maxScanned is the number of keys on a server up to which List is tried. List reads the names of all of them, a
// thousand with each command.
const maxScanned = 1_000_000

func tryList(t *trial) verdict {
	if slices.ContainsFunc(t.servers, func(s server) bool { return s.keys > maxScanned }) {
		return verdict{NotTried, "a listing would scan the server's keys, which are more than a million"}
	}
	h := t.acquire(t.a)
	if !t.goesOn() {
		return verdict{}
	}
	entries, err := t.b.List(t.ctx, t.key)
	if errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, distlock.ErrUnavailable) {
		return verdict{Limited, fmt.Sprintf("the scan of the server's keys takes more than %v", t.limit.Truncate(time.Second))}
	}
	t.check(err)
	t.require(len(entries) == 1 && entries[0].Token == h.Token(), "a lock that was held was not listed")
	return works("a second Locker found a lock that was held")
}
