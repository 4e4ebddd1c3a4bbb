package distlock_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"sync"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/memory"
)

var errGaveWay = errors.New("gave way to urgent work")

// inBackground calls step until the work is done, or until urgent work wants the lock.
func inBackground(ctx context.Context, locker *distlock.Locker, step func(context.Context) (done bool, err error)) error {
	return locker.Do(ctx, "index", func(ctx context.Context) error {
		for ctx.Err() == nil {
			if wanted, _ := locker.IsLocked(ctx, "index:wanted"); wanted { // after an error, the work goes on
				return errGaveWay
			}
			if done, err := step(ctx); done || err != nil {
				return err
			}
		}
		return context.Cause(ctx)
	}, distlock.WithWait(time.Minute))
}

// urgently asks the background work to give way, and then runs work.
func urgently(ctx context.Context, locker *distlock.Locker, work func(context.Context) error) error {
	return locker.Do(ctx, "index:wanted", func(ctx context.Context) error {
		return locker.Do(ctx, "index", work, distlock.WithWait(time.Minute))
	}, distlock.WithWait(time.Minute))
}

// To ask a holder to give way, take a second lock as the request. The holder looks at that lock
// between the steps of its work, and returns. If the urgent process dies, its request expires like
// any lock.
//
// Make the urgent wait longer than a step. After errGaveWay or ErrHeld, sleep for a few seconds and
// call inBackground again, with a step that goes on where it has stopped. Never release or delete the
// key of a live holder instead, because it would keep working until its next renewal.
func Example_askAHolderToGiveWay() {
	ctx := context.Background()
	locker, err := memory.New(distlock.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer locker.Close()

	var urgent sync.WaitGroup
	arrive := sync.OnceFunc(func() {
		urgent.Go(func() {
			_ = urgently(ctx, locker, func(context.Context) error { fmt.Println("urgent work"); return nil })
		})
	})
	err = inBackground(ctx, locker, func(context.Context) (done bool, err error) {
		arrive()
		time.Sleep(time.Millisecond) // one step of the work
		return false, nil
	})
	urgent.Wait()
	fmt.Println(err)
	// Output:
	// urgent work
	// gave way to urgent work
}
