package distlock_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/memory"
	"github.com/lilith/distlock/single"
)

// If the lock is held, Acquire retries with a random backoff that grows.
func ExampleLocker_Acquire_retries() {
	mr, _ := miniredis.Run() // a Redis for this example
	defer mr.Close()
	client := redis.NewClient(&redis.Options{Addr: mr.Addr()})
	defer client.Close()

	locker, err := single.New(client, distlock.Config{
		KeyPrefix:     "shop:",
		MaxRetries:    4,
		RetryDelay:    10 * time.Millisecond,
		MaxRetryDelay: 50 * time.Millisecond,
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer locker.Close()

	ctx := context.Background()
	if _, err := locker.Acquire(ctx, "invoice:42"); err != nil { // stands for another process
		fmt.Println(err)
		return
	}

	_, err = locker.Acquire(ctx, "invoice:42")
	var failed *distlock.AcquisitionError
	if errors.Is(err, distlock.ErrHeld) && errors.As(err, &failed) {
		fmt.Printf("%s is held by another after %d attempts\n", failed.Key, failed.Attempts)
	}
	// Output: invoice:42 is held by another after 5 attempts
}

// Skip a job that another worker is running.
func ExampleLocker_TryAcquire() {
	locker, _ := memory.New(distlock.Config{}) // or single.New, or redlock.New
	backup := func(ctx context.Context, worker string, work func(context.Context) error) error {
		handle, err := locker.TryAcquire(ctx, "backup", distlock.WithAutoExtend())
		if errors.Is(err, distlock.ErrHeld) {
			fmt.Println(worker, "skips the backup: another worker makes it")
			return nil
		}
		if err != nil {
			return err
		}
		defer handle.Release(ctx)           // in case of a panic
		held, cancel := handle.Context(ctx) // ends if the lease is lost
		defer cancel()
		fmt.Println(worker, "makes the backup")
		return errors.Join(work(held), handle.Release(ctx))
	}

	err := backup(context.Background(), "a", func(context.Context) error {
		return backup(context.Background(), "b", nil) // meanwhile, on another machine
	})
	fmt.Println(err)
	// Output:
	// a makes the backup
	// b skips the backup: another worker makes it
	// <nil>
}

// Wait for a lock for a limited time.
func ExampleLocker_WaitForLock() {
	locker, _ := memory.New(distlock.Config{}) // or single.New, or redlock.New
	ctx := context.Background()
	other, _ := locker.Acquire(ctx, "printer") // stands for another process

	_, err := locker.WaitForLock(ctx, "printer", 50*time.Millisecond)
	fmt.Println("given up:", errors.Is(err, distlock.ErrHeld))

	time.AfterFunc(50*time.Millisecond, func() { _ = other.Release(ctx) })
	handle, err := locker.WaitForLock(ctx, "printer", time.Minute, distlock.WithAutoExtend())
	if err != nil {
		fmt.Println(err)
		return
	}
	defer handle.Release(ctx)
	held, cancel := handle.Context(ctx) // for the work: it ends if the lease is lost
	defer cancel()
	fmt.Println("printing:", held.Err() == nil)
	// Output:
	// given up: true
	// printing: true
}

// The context of the function is cancelled when the lease is lost.
func ExampleLocker_Do() {
	mr, _ := miniredis.Run()
	defer mr.Close()
	client := redis.NewClient(&redis.Options{Addr: mr.Addr()})
	defer client.Close()
	locker, err := single.New(client, distlock.Config{TTL: time.Second})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer locker.Close()

	err = locker.Do(context.Background(), "invoice:42", func(ctx context.Context) error {
		fmt.Println("working")
		mr.Del("invoice:42") // deleted by an operator
		<-ctx.Done()         // the work must stop when its context ends
		return ctx.Err()
	})
	fmt.Println("stopped:", errors.Is(err, context.Canceled))
	fmt.Println("because the lease was lost:", errors.Is(err, distlock.ErrLost))
	// Output:
	// working
	// stopped: true
	// because the lease was lost: true
}

func ExampleLocker_TryDo() {
	locker, _ := memory.New(distlock.Config{}) // or single.New, or redlock.New
	defer locker.Close()
	ctx := context.Background()
	refresh := func(context.Context) error { return nil }

	other, _ := locker.Acquire(ctx, "cache") // stands for another process
	fmt.Println(locker.TryDo(ctx, "cache", refresh))
	_ = other.Release(ctx)
	fmt.Println(locker.TryDo(ctx, "cache", refresh))
	// Output:
	// false <nil>
	// true <nil>
}

// Three machines start the nightly report, and one of them writes it.
func ExampleLocker_Once() {
	var server memory.Server // stands for the Redis
	report := func(ctx context.Context) error {
		fmt.Println("writing the report")
		return ctx.Err() // real work stops when ctx ends
	}

	for range 3 {
		locker, _ := server.Locker(distlock.Config{}) // or single.New, or redlock.New
		// Half of the time between two runs also allows for a run that starts late, as after a failed one.
		ran, err := locker.Once(context.Background(), "report", 12*time.Hour, report)
		fmt.Println(ran, err)
	}
	// Output:
	// writing the report
	// true <nil>
	// false <nil>
	// false <nil>
}

// One of several processes runs the scheduler. When it shuts down, another one takes over.
func ExampleLocker_Lead() {
	var server memory.Server // stands for the Redis
	leading := make(chan context.CancelFunc)
	var processes sync.WaitGroup
	for range 2 {
		locker, _ := server.Locker(distlock.Config{}) // or single.New, or redlock.New
		ctx, shutDown := context.WithCancel(context.Background())
		processes.Go(func() {
			err := locker.Lead(ctx, "scheduler", func(ctx context.Context) error {
				fmt.Println("leading")
				leading <- shutDown
				<-ctx.Done() // work until the shutdown, or until the lease is lost
				fmt.Println("stepping down")
				return nil
			})
			if ctx.Err() == nil {
				fmt.Println(err)
			}
		})
	}

	for range 2 {
		shutDown := <-leading
		shutDown()
	}
	processes.Wait()
	// Output:
	// leading
	// stepping down
	// leading
	// stepping down
}

// Inspect returns the owner of a key.
func ExampleLocker_Inspect() {
	mr, _ := miniredis.Run()
	defer mr.Close()
	client := redis.NewClient(&redis.Options{Addr: mr.Addr()})
	defer client.Close()
	locker, err := single.New(client, distlock.Config{TTL: time.Minute})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer locker.Close()

	ctx := context.Background()
	lock, err := locker.Acquire(ctx, "invoice:42") // stands for another process
	if err != nil {
		fmt.Println(err)
		return
	}
	mr.FastForward(20 * time.Second)
	status, err := locker.Inspect(ctx, "invoice:42")
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println("locked:", status.Locked)
	fmt.Println("by us:", status.Token == lock.Token())
	fmt.Println("fencing token known:", status.FencingToken == lock.FencingToken())
	fmt.Println("free in", status.Remaining)
	fmt.Println("the node's vote:", status.Votes[0].Outcome)
	// Output:
	// locked: true
	// by us: true
	// fencing token known: true
	// free in 40s
	// the node's vote: refused
}

// An export extends its lease after each batch, so it loses the lock if a batch hangs.
func ExampleHandle_Extend() {
	locker, _ := memory.New(distlock.Config{}) // or single.New, or redlock.New
	write := func(ctx context.Context, batch int) error {
		fmt.Println("writing batch", batch)
		return ctx.Err()
	}
	export := func(ctx context.Context) error {
		handle, err := locker.Acquire(ctx, "export", distlock.WithTTL(time.Minute))
		if err != nil {
			return err
		}
		defer handle.Release(ctx)
		held, cancel := handle.Context(ctx) // ends if a batch outlasts the lease
		defer cancel()
		for batch := range 2 {
			if err := write(held, batch); err != nil {
				return err
			}
			if err := handle.Extend(ctx, 0); err != nil { // by the TTL of the acquisition
				return err
			}
		}
		return nil
	}
	fmt.Println(export(context.Background()))
	// Output:
	// writing batch 0
	// writing batch 1
	// <nil>
}

// A resource that stores the largest fencing token rejects writes of a holder whose lease has expired.
func ExampleHandle_FencingToken() {
	mr, _ := miniredis.Run()
	defer mr.Close()
	client := redis.NewClient(&redis.Options{Addr: mr.Addr()})
	defer client.Close()
	locker, err := single.New(client, distlock.Config{TTL: 10 * time.Second})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer locker.Close()

	// The resource. In a database, compare the column in the UPDATE statement.
	var highest int64
	write := func(token int64, name string) {
		if token <= 0 || token < highest { // 0 is no fencing token
			fmt.Println(name, "refused: stale token")
			return
		}
		highest = token
		fmt.Println(name, "has written")
	}

	// The leases are neither renewed nor watched, to show that the token alone stops a stale write.
	ctx := context.Background()
	first, err := locker.Acquire(ctx, "account:7")
	if err != nil {
		fmt.Println(err)
		return
	}
	write(first.FencingToken(), "first")

	mr.FastForward(10 * time.Second) // the first holder is paused, and its lease expires
	second, err := locker.Acquire(ctx, "account:7")
	if err != nil {
		fmt.Println(err)
		return
	}
	write(second.FencingToken(), "second")
	write(first.FencingToken(), "first")
	write(second.FencingToken(), "second")
	// Output:
	// first has written
	// second has written
	// first refused: stale token
	// second has written
}

// Use hooks for logs and metrics.
func ExampleTrace() {
	mr, _ := miniredis.Run()
	defer mr.Close()
	client := redis.NewClient(&redis.Options{Addr: mr.Addr()})
	defer client.Close()

	locker, err := single.New(client, distlock.Config{
		MaxRetries:  1,
		NodeTimeout: 10 * time.Second,
		RetryDelay:  time.Millisecond,
		Trace: &distlock.Trace{
			Vote:     func(e distlock.Event) { fmt.Println("vote on", e.Op, e.Key, e.Vote.Outcome) },
			Waiting:  func(e distlock.Event) { fmt.Println("waiting for", e.Key, "after attempt", e.Attempt) },
			Acquired: func(e distlock.Event) { fmt.Println("acquired", e.Key, "in attempt", e.Attempt) },
			Released: func(e distlock.Event) { fmt.Println("released", e.Key) },
		},
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer locker.Close()

	ctx := context.Background()
	_ = locker.Do(ctx, "invoice:42", func(context.Context) error {
		_, err := locker.Acquire(ctx, "invoice:42") // stands for another process
		fmt.Println("held by another:", errors.Is(err, distlock.ErrHeld))
		return nil
	})
	// Output:
	// vote on acquire invoice:42 granted
	// acquired invoice:42 in attempt 1
	// vote on acquire invoice:42 refused
	// waiting for invoice:42 after attempt 1
	// vote on acquire invoice:42 refused
	// held by another: true
	// vote on release invoice:42 granted
	// released invoice:42
}

// Wait briefly for the lock, and work for as long as it takes.
func ExampleWithWait() {
	locker, _ := memory.New(distlock.Config{}) // or single.New, or redlock.New
	ctx := context.Background()
	_, _ = locker.Acquire(ctx, "export") // stands for another process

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
	defer resumed.Release(ctx)           // in case of a panic
	held, cancel := resumed.Context(ctx) // for the work: it ends if the lease is lost
	defer cancel()
	fmt.Println("same lease:", distlock.FromContext(held).FencingToken() == handle.FencingToken())
	fmt.Println(resumed.Release(ctx))
	// Output:
	// same lease: true
	// <nil>
}

// At most two exports run at a time.
func ExampleWithPermits() {
	locker, _ := memory.New(distlock.Config{}) // or single.New, or redlock.New
	var export func() error
	export = func() error {
		return locker.Do(context.Background(), "export", func(ctx context.Context) error {
			fmt.Println("permit", distlock.FromContext(ctx).Permit())
			return export() // meanwhile, in another process
		}, distlock.WithPermits(2), distlock.WithWait(0))
	}
	fmt.Println("busy:", errors.Is(export(), distlock.ErrHeld))
	// Output:
	// permit 0
	// permit 1
	// busy: true
}

// Readers admit each other, and keep a writer out.
func ExampleWithShared() {
	locker, _ := memory.New(distlock.Config{}) // or single.New, or redlock.New
	ctx := context.Background()
	other, _ := locker.Acquire(ctx, "catalog", distlock.WithShared()) // stands for another process
	defer other.Release(ctx)

	work := func(context.Context) error {
		fmt.Println("admitted")
		return nil
	}
	fmt.Println("reader:", locker.Do(ctx, "catalog", work, distlock.WithShared()))
	err := locker.Do(ctx, "catalog", work, distlock.WithWait(0))
	fmt.Println("writer refused:", errors.Is(err, distlock.ErrHeld))
	// Output:
	// admitted
	// reader: <nil>
	// writer refused: true
}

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
	_, _ = locker.Acquire(ctx, "seat:13") // stands for another process

	_, err := locker.AcquireAll(ctx, []string{"seat:12", "seat:13"}, distlock.WithWait(0))
	var failed *distlock.AcquisitionError
	if errors.As(err, &failed) {
		fmt.Println("taken:", failed.Key)
	}

	seats, err := locker.AcquireAll(ctx, []string{"seat:11", "seat:12"}, distlock.WithAutoExtend())
	if err != nil {
		fmt.Println(err)
		return
	}
	defer seats.Release(ctx)
	held, cancel := seats.Context(ctx) // for the work: it ends if a lease is lost
	defer cancel()
	fmt.Println("reserving:", held.Err() == nil)
	// Output:
	// taken: seat:13
	// reserving: true
}

func TestMain(m *testing.M) { redistest.VerifyNoLeaks(m) }
