package demo

import (
	"context"
	"crypto/fips140"
	"errors"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/recovery"
)

// showMinorityLoss kills two nodes of five while a lock is held.
func showMinorityLoss(ctx context.Context, d *state) error {
	locker, err := d.open(distlock.Config{})
	if err != nil {
		return err
	}
	h, err := acquire(ctx, locker, "deploy")
	if err != nil {
		return err
	}
	if err := d.waitForAllNodes(ctx, h); err != nil {
		return err
	}
	before := h.ValidUntil()
	d.print("a process holds the lock until %s", clockTime(before))
	d.kill(0)
	d.kill(1)
	d.claimNil(h.Extend(ctx, time.Minute), "it can still extend its lease, to a minute")
	d.claim(h.ValidUntil().After(before), "and now holds the lock until %s", clockTime(h.ValidUntil()))
	d.claimNil(h.Release(ctx), "it releases the lock")
	d.claim(d.holders("deploy", h.Token(), 2, 3, 4) == 0, "and the remaining nodes have deleted its key")
	return nil
}

// showMajorityLoss kills a third node. The lease cannot be renewed, so it must end for its holder
// before the keys on the remaining nodes expire.
func showMajorityLoss(ctx context.Context, d *state) error {
	locker, err := d.open(distlock.Config{TTL: 2 * time.Second, Trace: &distlock.Trace{
		Extended: firstFailure(d),
	}})
	if err != nil {
		return err
	}
	const grace = 500 * time.Millisecond
	h, err := acquire(ctx, locker, "deploy", distlock.WithAutoExtend(), distlock.WithGrace(grace))
	if err != nil {
		return err
	}
	d.claim(d.holders("deploy", h.Token(), 2, 3, 4) == 3,
		"three of five are a majority: the lock is held, and renewed every %v", (h.Info().TTL-grace)/3)
	d.claimHigher(h)
	d.kill(2)

	held, cancel := h.Context(ctx)
	defer cancel()
	// Count the remaining keys as soon as the context ends.
	left := make(chan int, 1)
	stop := context.AfterFunc(held, func() { left <- d.holders("deploy", h.Token(), 3, 4) })
	defer stop()
	keys := <-left // its context ends with held
	d.claim(errors.Is(context.Cause(held), distlock.ErrLost) && !h.IsHeld(),
		"the holder's context is cancelled %v into a TTL of %v, which leaves its work %v to stop",
		time.Since(h.Info().AcquiredAt).Round(time.Millisecond), h.Info().TTL, grace)
	d.claim(keys == 2, "the two remaining nodes still have its key: the holder stopped before another process could get the lock")
	_, err = locker.TryAcquire(ctx, "deploy")
	d.claim(errors.Is(err, distlock.ErrUnavailable), "no process can get the lock now: two of five nodes are not a majority")
	return nil
}

// firstFailure returns a hook that prints the first failed extension.
func firstFailure(d *state) func(distlock.Event) {
	reported := false
	return func(e distlock.Event) { // calls do not overlap: there is one lease
		if e.Err != nil && !reported {
			reported = true
			d.print("a majority did not answer a renewal; it is repeated until the lease ends")
		}
	}
}

// showRestart restarts the nodes with their data. miniredis does not tell when it has started, so the step cannot show the
// recovery, and only says what that would do.
func showRestart(ctx context.Context, d *state) error {
	for _, i := range []int{0, 1, 2} {
		var err error
		fips140.WithoutEnforcement(func() { err = d.nodes[i].Restart() }) // miniredis names scripts by SHA-1
		if err != nil {
			return err
		}
	}
	d.print("nodes 1, 2 and 3 answer again")
	d.print("on a real Redis, new locks would now be delayed for %v, so that holders can re-create lost keys", recovery.Pause)
	d.print("these embedded nodes do not say when they started, so they have no such delay")
	locker, err := d.open(distlock.Config{})
	if err != nil {
		return err
	}
	h, err := acquire(ctx, locker, "deploy")
	if err != nil {
		return err
	}
	d.claim(h.IsHeld(), "the lock is acquired again")
	d.claimHigher(h)
	return h.Release(ctx)
}

func (d *state) kill(node int) {
	d.nodes[node].Close()
	d.print("node %d is dead", node+1)
}

func clockTime(t time.Time) string { return t.Format("15:04:05.000") }
