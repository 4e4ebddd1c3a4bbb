package single_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/single"
)

// Run a function under a lock.
func Example() {
	mr, _ := miniredis.Run() // a Redis for this example
	defer mr.Close()
	client := redis.NewClient(&redis.Options{Addr: mr.Addr()})
	defer client.Close()

	locker, err := single.New(client, distlock.Config{})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer locker.Close()

	err = locker.Do(context.Background(), "invoice:42", func(ctx context.Context) error {
		fmt.Println("sending the invoice")
		return ctx.Err() // the lease is renewed meanwhile; real work stops when ctx ends
	})
	fmt.Println(err)
	// Output:
	// sending the invoice
	// <nil>
}

// Fields of Config have defaults. The error for an invalid value names the field.
func ExampleNew() {
	mr, _ := miniredis.Run()
	defer mr.Close()
	client := redis.NewClient(&redis.Options{Addr: mr.Addr()})
	defer client.Close()

	locker, err := single.New(client, distlock.Config{KeyPrefix: "shop:", TTL: time.Minute})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer locker.Close()

	_ = locker.Do(context.Background(), "invoice:42", func(context.Context) error {
		fmt.Println("on Redis, shop:invoice:42 expires in", mr.TTL("shop:invoice:42"))
		return nil
	})

	_, err = single.New(client, distlock.Config{TTL: -time.Second})
	fmt.Println(err)
	// Output:
	// on Redis, shop:invoice:42 expires in 1m0s
	// distlock: invalid argument: Config.TTL is -1s: a lease lasts at least 10ms; lengthen it, or leave it out for the default
}

// A lease that is not released works as a rate limit. Here each user gets one report a minute.
func Example_rateLimit() {
	mr, _ := miniredis.Run()
	defer mr.Close()
	client := redis.NewClient(&redis.Options{Addr: mr.Addr()})
	defer client.Close()
	locker, err := single.New(client, distlock.Config{KeyPrefix: "limit:", NodeTimeout: 10 * time.Second})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer locker.Close()

	report := func(user string) {
		_, err := locker.TryAcquire(context.Background(), "report:"+user, distlock.WithTTL(time.Minute))
		switch {
		case errors.Is(err, distlock.ErrHeld):
			fmt.Println(user, "has to wait")
		case err != nil:
			fmt.Println(err)
		default:
			fmt.Println(user, "gets a report") // the lease is not released
		}
	}
	report("alice")
	report("alice")
	report("bob")
	mr.FastForward(time.Minute)
	report("alice")
	// Output:
	// alice gets a report
	// alice has to wait
	// bob gets a report
	// alice gets a report
}
