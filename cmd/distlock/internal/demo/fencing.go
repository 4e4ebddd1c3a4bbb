package demo

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/lilith/distlock"
)

// A fenced resource refuses tokens older than the newest one that it has seen. A lock alone cannot
// protect it, because a holder may be paused between checking its lease and writing, for longer
// than the lease lasts.
type fenced struct {
	mu    sync.Mutex
	mark  int64 // the largest token seen
	value string
}

var errStale = errors.New("stale fencing token")

// open shows the token and reads. It updates the mark first; otherwise an older holder could write
// between this holder's read and write.
func (f *fenced) open(token int64) (string, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if token < f.mark {
		return "", errStale
	}
	f.mark = token
	return f.value, nil
}

// write checks the token and writes in one atomic step.
func (f *fenced) write(token int64, value string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if token < f.mark {
		return errStale
	}
	f.mark, f.value = token, value
	return nil
}

// showStaleWrite shows a holder that is paused for longer than its lease and then writes.
func showStaleWrite(ctx context.Context, d *state) error {
	account := &fenced{value: "100"}
	first, err := d.open(distlock.Config{TTL: 1500 * time.Millisecond})
	if err != nil {
		return err
	}
	second, err := d.open(distlock.Config{})
	if err != nil {
		return err
	}
	a, err := acquire(ctx, first, "account")
	if err != nil {
		return err
	}
	d.claimHigher(a)
	balance, err := account.open(a.FencingToken())
	if err != nil {
		return err
	}
	d.print("A holds the lock, reads %s, and is paused; its lease is not renewed", balance)

	b, err := acquire(ctx, second, "account")
	if err != nil {
		return err
	}
	d.claim(!a.IsHeld(), "A's lease has ended; B has the lock")
	d.claimHigher(b)
	if _, err := account.open(b.FencingToken()); err != nil {
		return err
	}
	d.claimNil(account.write(b.FencingToken(), "80"), "B writes 80")

	err = account.write(a.FencingToken(), "120")
	d.claim(errors.Is(err, errStale), "A continues and writes 120: refused, %v", err)
	d.claim(account.value == "80", "the account holds %s: nothing was overwritten", account.value)
	return b.Release(ctx)
}
