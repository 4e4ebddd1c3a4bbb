package distlock_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/memory"
)

// Transfers in opposite directions cannot deadlock.
func ExampleLocker_DoAll() {
	locker, _ := memory.New(distlock.Config{}) // or single.New, or redlock.New
	from, to := "account:bob", "account:alice"

	err := locker.DoAll(context.Background(), []string{from, to}, func(_ context.Context, g *distlock.Group) error {
		fmt.Println("both held:", g.Handle(from).IsHeld() && g.Handle(to).IsHeld())
		return nil
	})
	fmt.Println(err)
	// Output:
	// both held: true
	// <nil>
}

// A call that fails names the key in its way, and keeps none of the others.
func ExampleLocker_AcquireAll() {
	locker, _ := memory.New(distlock.Config{}) // or single.New, or redlock.New
	ctx := context.Background()
	_, _ = locker.Acquire(ctx, "seat:13")

	_, err := locker.AcquireAll(ctx, []string{"seat:12", "seat:13"}, distlock.WithWait(0))
	var failed *distlock.AcquisitionError
	if errors.As(err, &failed) {
		fmt.Println("taken:", failed.Key)
	}

	seats, err := locker.AcquireAll(ctx, []string{"seat:11", "seat:12"}, distlock.WithWait(0))
	if err != nil {
		fmt.Println(err)
		return
	}
	defer seats.Release(ctx)
	fmt.Println("reserved")
	// Output:
	// taken: seat:13
	// reserved
}
