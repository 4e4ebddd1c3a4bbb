package distlock_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/memory"
)

// withGPUs runs work while it holds n of the 8 permits. All callers must use it, even for one permit.
func withGPUs(ctx context.Context, locker *distlock.Locker, n int, work func(context.Context, []int) error) (err error) {
	wait, renew := distlock.WithWait(time.Minute), distlock.WithAutoExtend()
	gate, err := locker.Acquire(ctx, "gpu-gate", wait, renew) // only orders the callers, so its loss does no harm
	if err != nil {
		return err
	}
	defer gate.Release(ctx)
	held, permits := ctx, []int{}
	for range n {
		handle, failed := locker.Acquire(ctx, "gpu", distlock.WithPermits(8), wait, renew)
		if failed != nil {
			return failed
		}
		defer func() { err = errors.Join(err, handle.Release(ctx)) }() // ErrLost if the permit did not last
		next, cancel := handle.Context(held)                           // cancelled if any permit so far is lost
		defer cancel()
		held, permits = next, append(permits, handle.Permit())
	}
	_ = gate.Release(ctx) // the next caller may acquire its permits during this work
	return work(held, permits)
}

// To take several permits, hold a second lock, the gate, while you acquire them. Without it, two callers
// could deadlock: each holds some permits, and waits for the other's.
func ExampleWithPermits_several() {
	ctx := context.Background()
	locker, err := memory.New(distlock.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer locker.Close()

	err = withGPUs(ctx, locker, 3, func(_ context.Context, permits []int) error {
		fmt.Println("rendering on", len(permits), "GPUs")
		return nil
	})
	fmt.Println(err)
	// Output:
	// rendering on 3 GPUs
	// <nil>
}
