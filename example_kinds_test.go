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

// A request takes the lock, and a worker in another process releases it.
func ExampleLocker_Resume() {
	var server memory.Server // stands for the Redis
	web, _ := server.Locker(distlock.Config{})
	worker, _ := server.Locker(distlock.Config{})
	ctx := context.Background()

	handle, _ := web.Acquire(ctx, "video:7", distlock.WithTTL(10*time.Minute))
	info, _ := handle.Detach() // send it to one worker, for example as JSON

	resumed, err := worker.Resume(ctx, info, distlock.WithAutoExtend())
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println("same lease:", resumed.FencingToken() == handle.FencingToken())
	fmt.Println(resumed.Release(ctx))
	// Output:
	// same lease: true
	// <nil>
}

// At most two exports run at a time.
func ExampleWithPermits() {
	locker, _ := memory.New(distlock.Config{}) // or single.New, or redlock.New
	ctx := context.Background()

	for range 3 {
		handle, err := locker.TryAcquire(ctx, "export", distlock.WithPermits(2))
		if err != nil {
			fmt.Println("busy:", errors.Is(err, distlock.ErrHeld))
			return
		}
		defer handle.Release(ctx)
		fmt.Println("permit", handle.Permit())
	}
	// Output:
	// permit 0
	// permit 1
	// busy: true
}

// Readers admit each other, and keep a writer out.
func ExampleWithShared() {
	locker, _ := memory.New(distlock.Config{}) // or single.New, or redlock.New
	ctx := context.Background()

	first, _ := locker.Acquire(ctx, "catalog", distlock.WithShared())
	defer first.Release(ctx)
	second, _ := locker.Acquire(ctx, "catalog", distlock.WithShared())
	defer second.Release(ctx)

	status, _ := locker.Inspect(ctx, "catalog")
	fmt.Println("readers:", status.Readers)
	_, err := locker.TryAcquire(ctx, "catalog")
	fmt.Println("writer refused:", errors.Is(err, distlock.ErrHeld))
	// Output:
	// readers: 2
	// writer refused: true
}
