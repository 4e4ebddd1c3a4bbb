package gocronlock

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/lilith/distlock"
)

// errUnconfirmed is transient: a leftover is rolled back or expires, and a run extends its lease.
var errUnconfirmed = errors.New("gocronlock: the lock may be the leftover of a failed attempt")

// A claim tries to lock a key until some instance holds it.
//
// A failed attempt can leave a grant on the nodes, which looks like a running job. Other instances
// skip the job because of it, so the instance that may have left it must not.
type claim struct {
	locker  *distlock.Locker
	key     string
	options []distlock.Option

	// trustOwner accepts any holder with a majority, without the wait for confirmation.
	trustOwner bool

	handle   *distlock.Handle
	attempts int
	token    string    // of the holder seen last
	leaseEnd time.Time // of that holder when first seen; only an extended lease outlives it
}

// attempt sets c.handle, or fails. Its errors are meant for retry.
func (c *claim) attempt(ctx context.Context) (err error) {
	c.attempts++
	c.handle, err = c.locker.TryAcquire(ctx, c.key, c.options...)
	if errors.Is(err, distlock.ErrHeld) && !errors.Is(err, distlock.ErrCompleted) {
		return c.checkOwner(ctx, err)
	}
	return err
}

// checkOwner returns refusal if the claim may give up, and otherwise the reason why it may not.
func (c *claim) checkOwner(ctx context.Context, refusal error) error {
	asked := time.Now()
	status, err := c.locker.Inspect(ctx, c.key)
	switch {
	case err != nil:
		return fmt.Errorf("gocronlock: cannot find out which instance has the lock: %w", err)
	case !status.Locked: // instances that start together can split the votes of a quorum
		return fmt.Errorf("%w: no instance has a majority", distlock.ErrUnavailable)
	case c.trustOwner, status.Completed, !mayBeLeftover(status.Token), c.attempts == 1 && refusedOutright(refusal):
		return refusal
	case status.Token != c.token:
		c.token = status.Token
		c.leaseEnd = time.Now().Add(status.Remaining + time.Millisecond) // Redis rounds down
	case asked.After(c.leaseEnd):
		return refusal
	}
	return fmt.Errorf("%w: %w", errUnconfirmed, refusal)
}

// mayBeLeftover reports whether token has a mark of distlock: see design/format.md. Another library's holder records no
// run, so a wait for it would repeat the job.
func mayBeLeftover(token string) bool {
	return strings.Contains(token, "-d15c-") || strings.Contains(token, "-d15b-")
}

// refusedOutright reports whether a majority refused the only attempt of a call, so that no
// leftover of that call can have a majority.
func refusedOutright(err error) bool {
	failed, ok := errors.AsType[*distlock.AcquisitionError](err)
	if !ok || failed.Attempts > 1 {
		return false
	}
	refused := 0
	for _, v := range failed.Votes {
		if v.Outcome == distlock.Refused {
			refused++
		}
	}
	return refused > len(failed.Votes)/2
}
