package distlock_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/memory"
)

// Wait briefly for the lock, and work for as long as it takes.
func ExampleWithWait() {
	locker, _ := memory.New(distlock.Config{}) // or single.New, or redlock.New
	ctx := context.Background()
	_, _ = locker.Acquire(ctx, "export")

	err := locker.Do(ctx, "export", func(context.Context) error {
		fmt.Println("exporting")
		return nil
	}, distlock.WithWait(20*time.Millisecond))
	fmt.Println("busy:", errors.Is(err, distlock.ErrHeld))
	// Output: busy: true
}

// A function takes the lock unless its caller has it.
func ExampleWithReentry() {
	locker, _ := memory.New(distlock.Config{}) // or single.New, or redlock.New
	charge := func(ctx context.Context) error {
		return locker.Do(ctx, "account:7", func(context.Context) error {
			fmt.Println("charged")
			return nil
		}, distlock.WithReentry())
	}

	ctx := context.Background()
	fmt.Println(charge(ctx))
	fmt.Println(locker.Do(ctx, "account:7", charge))
	// Output:
	// charged
	// <nil>
	// charged
	// <nil>
}
