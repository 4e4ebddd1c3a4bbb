package memory_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/tier"
	"github.com/lilith/distlock/memory"
)

func Example() {
	locker, err := memory.New(distlock.Config{})
	if err != nil {
		panic(err)
	}
	err = locker.Do(context.Background(), "report", func(context.Context) error {
		fmt.Println("writing the report")
		return nil
	})
	fmt.Println(err)
	// Output:
	// writing the report
	// <nil>
}

// Import is the function under test. It works until it has lost the lock.
func Import(ctx context.Context, locker *distlock.Locker) error {
	return locker.Do(ctx, "import", func(ctx context.Context) error {
		<-ctx.Done()
		return ctx.Err()
	})
}

// In a test of [testing/synctest], an hour takes no time.
func ExampleServer_Delete() {
	t := new(testing.T) // the argument of the test function
	tier.Seeded(t, func(t *testing.T) {
		var server memory.Server
		locker, err := server.Locker(distlock.Config{})
		if err != nil {
			t.Fatal(err)
		}
		time.AfterFunc(time.Hour, func() { server.Delete("import") })

		start := time.Now()
		err = Import(t.Context(), locker)

		fmt.Println("stopped after", time.Since(start).Round(time.Minute))
		fmt.Println("lost the lock:", errors.Is(err, distlock.ErrLost))
	})
	// Output:
	// stopped after 1h0m0s
	// lost the lock: true
}

// Two Lockers of one Server stand for two processes.
func ExampleServer_Locker() {
	var server memory.Server
	here, err := server.Locker(distlock.Config{})
	if err != nil {
		panic(err)
	}
	elsewhere, err := server.Locker(distlock.Config{})
	if err != nil {
		panic(err)
	}
	h, err := elsewhere.Acquire(context.Background(), "report")
	if err != nil {
		panic(err)
	}
	_, err = here.TryAcquire(context.Background(), "report")
	fmt.Println("held elsewhere:", errors.Is(err, distlock.ErrHeld))
	fmt.Println(h.Release(context.Background()))
	// Output:
	// held elsewhere: true
	// <nil>
}
