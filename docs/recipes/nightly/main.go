package main

import (
	"context"
	"log"
	"os/signal"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/single"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:7001"})
	locker, err := single.New(client, distlock.Config{KeyPrefix: "myapp:"})
	if err != nil {
		log.Fatal(err)
	}
	defer locker.Close() // before the process exits
	everyNight(ctx, locker, func(ctx context.Context) error {
		log.Print("writing the report")
		select {
		case <-time.After(10 * time.Second): // the work; once it is done, return nil even if ctx has ended
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
}

// everyNight runs the job once a night, at 2 o'clock UTC or as soon as possible after it, until ctx ends.
func everyNight(ctx context.Context, locker *distlock.Locker, job func(context.Context) error) {
	for ctx.Err() == nil {
		night := time.Now().UTC().Add(-2 * time.Hour).Format(time.DateOnly)
		_, err := locker.Once(ctx, "report:"+night, 48*time.Hour, job,
			distlock.WithMaxHold(6*time.Hour),  // in case the job hangs
			distlock.WithGrace(10*time.Second)) // for the job to stop, if this machine is cut off
		if err != nil {
			log.Printf("report of %s: %v", night, err)
		}
		select {
		case <-time.After(time.Minute):
		case <-ctx.Done():
		}
	}
}
