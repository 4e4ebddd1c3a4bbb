package distlock_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/single"
)

type loader func(context.Context) (string, error)

// cached returns the entry for key, and loads it if it is missing.
func cached(ctx context.Context, locker *distlock.Locker, client *redis.Client, key string, load loader) (value string, err error) {
	loaded := false
	fill := func(ctx context.Context) (err error) {
		if value, err = load(ctx); err != nil {
			return err
		}
		loaded = true
		return client.Set(ctx, key, value, time.Hour).Err()
	}
	if value, err = client.Get(ctx, key).Result(); !errors.Is(err, redis.Nil) {
		return value, err
	}
	_, err = locker.Once(ctx, "fill:"+key, 10*time.Second, fill, distlock.WithWait(time.Minute), distlock.WithMaxHold(time.Minute))
	if loaded { // the value is good, even if Redis has failed since
		return value, nil
	}
	if err != nil {
		return "", err
	}
	if value, err = client.Get(ctx, key).Result(); errors.Is(err, redis.Nil) {
		err = fill(ctx) // the entry was deleted within the period, so other callers may be loading it too
	}
	return value, err
}

// When an entry of a cache is missing, Once lets one caller load it. All others wait, and then read
// it from the cache.
//
// The lock needs another key than the entry, or the cache would return the lock's token. Make the
// period longer than a fill takes, so that the waiters return together instead of one by one. Keep
// it much shorter than the life of an entry, because within the period nothing keeps callers from
// loading together.
//
// Each fill leaves small keys in Redis for nearly two hours. If that Redis evicts keys, it can evict
// the lock too. Another caller then fills the entry as well, and a slow fill may be cancelled.
func Example_fillACacheOnce() {
	server, err := miniredis.Run() // stands for your Redis
	if err != nil {
		log.Fatal(err)
	}
	defer server.Close()
	client := redis.NewClient(&redis.Options{Addr: server.Addr()})
	defer client.Close()
	locker, err := single.New(client, distlock.Config{})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer locker.Close()

	load := func(context.Context) (string, error) {
		fmt.Println("loading")
		return "prices", nil
	}
	for range 2 {
		fmt.Println(cached(context.Background(), locker, client, "catalog", load))
	}
	// Output:
	// loading
	// prices <nil>
	// prices <nil>
}
