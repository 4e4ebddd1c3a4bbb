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

// afterAChange makes sure that a run of rebuild begins after the change.
func afterAChange(ctx context.Context, locker *distlock.Locker, rebuild func(context.Context) error) error {
	_, err := locker.TryDo(ctx, "site:pending", func(pending context.Context) error {
		return locker.Do(ctx, "site", func(ctx context.Context) error {
			return errors.Join(distlock.FromContext(pending).Release(ctx), rebuild(ctx))
		}, distlock.WithWait(time.Hour))
	})
	return err // nil after a skip, because the pending run will see this change
}

// TryDo alone can miss the last change of a burst, because the run that makes it skip has already read
// the data. So let one more caller wait, under a second lock that it releases when its run begins.
// All further callers skip.
//
// Call afterAChange again after an error. A change is still missed if the waiting process dies.
func Example_runOnceMoreAfterAChange() {
	ctx := context.Background()
	locker, err := memory.New(distlock.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer locker.Close()

	for version := range 2 {
		err := afterAChange(ctx, locker, func(context.Context) error {
			fmt.Println("building version", version)
			return nil
		})
		if err != nil {
			fmt.Println(err)
		}
	}
	// Output:
	// building version 0
	// building version 1
}
