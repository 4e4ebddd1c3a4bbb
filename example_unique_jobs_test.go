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

// enqueue returns false and nil if the job is queued or running already.
func enqueue(ctx context.Context, locker *distlock.Locker, id string, push func(context.Context, distlock.Info) error) (bool, error) {
	return locker.TryDo(ctx, "job:"+id, func(ctx context.Context) error {
		handle := distlock.FromContext(ctx)
		if err := push(ctx, handle.Info()); err != nil {
			return err
		}
		_, err := handle.Detach() // so that TryDo leaves the key
		return err
	}, distlock.WithTTL(time.Hour)) // longer than a job waits in the queue
}

// runJob is the worker's side. It takes over the lease, and releases it when the job is done.
func runJob(ctx context.Context, locker *distlock.Locker, info distlock.Info, job func(context.Context) error) error {
	handle, err := locker.Resume(ctx, info, distlock.WithRenewEvery(10*time.Second)) // instead of every 20 minutes
	if err != nil {
		return err
	}
	defer handle.Release(ctx) // in case of a panic
	held, cancel := handle.Context(ctx)
	defer cancel()
	return errors.Join(job(held), handle.Release(ctx))
}

// freeJobs releases the locks of the jobs for which isGone is true, as after the queue was cleared.
// Such a job must be neither queued nor running. An entry's Owner names the process that queued the
// job, so ask your queue which jobs are gone. Stop queueing meanwhile, because a job is locked just
// before it appears in the queue.
func freeJobs(ctx context.Context, locker *distlock.Locker, isGone func(distlock.Entry) bool) error {
	entries, err := locker.List(ctx, "job:")
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if !isGone(entry) {
			continue
		}
		handle, err := locker.Resume(ctx, distlock.Info{Key: entry.Key, Token: entry.Token})
		if err == nil {
			err = handle.Release(ctx)
		}
		if err != nil && !errors.Is(err, distlock.ErrLost) { // ErrLost means that this lease has ended meanwhile
			return err
		}
	}
	return nil
}

// To keep a job from being queued twice, lock it before you queue it, and send the lease along.
//
// Nothing renews the lease while the job waits. If it expires, the job can be queued again, and Resume
// fails with ErrLost. A finished job that is delivered again gets that error too. So first check whether
// the job is done. If it is not, acquire the lock anew, and drop the job if that gives ErrHeld.
//
// If push fails, the lock is released. After a timeout the queue may have the job all the same. If a
// second job would do harm, call Detach after such an error too, and accept that the job stays locked.
// The job of a worker that dies also stays locked for up to the TTL, because Resume never shortens it.
//
// If your queue can deliver a job twice, both workers would hold the lease, so let them lock another key
// too. If this TTL exceeds your FailoverGuard, use another Locker with a longer guard. No job can then
// be queued for that long after its first use and after each failover.
func Example_uniqueJobs() {
	ctx := context.Background()
	locker, err := memory.New(distlock.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer locker.Close()

	var queue []distlock.Info // Info can be encoded as JSON
	push := func(_ context.Context, info distlock.Info) error { queue = append(queue, info); return nil }
	fmt.Println(enqueue(ctx, locker, "7", push))
	fmt.Println(enqueue(ctx, locker, "7", push)) // it is queued already

	fmt.Println(runJob(ctx, locker, queue[0], func(context.Context) error { return nil }))
	fmt.Println(enqueue(ctx, locker, "7", push))

	fmt.Println(freeJobs(ctx, locker, func(distlock.Entry) bool { return true }))
	// Output:
	// true <nil>
	// false <nil>
	// <nil>
	// true <nil>
	// <nil>
}
