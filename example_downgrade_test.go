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

// rebuildThenSearch reads what it has written before another writer can change it. Every writer must take the gate.
func rebuildThenSearch(ctx context.Context, locker *distlock.Locker, rebuild, search func(context.Context) error) error {
	wait := distlock.WithWait(time.Minute)
	var reader *distlock.Handle
	err := locker.Do(ctx, "catalog-gate", func(ctx context.Context) (err error) {
		if err := locker.Do(ctx, "catalog", rebuild, wait); err != nil {
			return err
		}
		reader, err = locker.Acquire(ctx, "catalog", distlock.WithShared(), distlock.WithAutoExtend(), wait)
		return err
	}, wait)
	defer reader.Release(ctx)
	if err != nil { // also if the gate was lost, so that another writer may have come between
		return err
	}
	held, cancel := reader.Context(ctx)
	defer cancel()
	return errors.Join(search(held), reader.Release(ctx))
}

// A write lock cannot be downgraded to a read lock. To get the same effect, let every writer hold a
// second lock, the gate, until it has the read lock. Plain readers do not need the gate. If the gate's
// lease is lost meanwhile, the function fails, and the caller starts again.
func ExampleWithShared_downgrade() {
	ctx := context.Background()
	locker, err := memory.New(distlock.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer locker.Close()

	rebuild := func(context.Context) error { fmt.Println("writing alone"); return nil }
	search := func(context.Context) error { fmt.Println("reading beside other readers"); return nil }
	fmt.Println(rebuildThenSearch(ctx, locker, rebuild, search))
	// Output:
	// writing alone
	// reading beside other readers
	// <nil>
}
