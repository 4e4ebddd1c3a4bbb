package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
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
	host, err := os.Hostname()
	if err != nil {
		log.Fatal(err)
	}
	locker, err := single.New(client, distlock.Config{KeyPrefix: "myapp:", Owner: fmt.Sprintf("%s/%d", host, os.Getpid())})
	if err != nil {
		log.Fatal(err)
	}
	defer locker.Close() // before the process exits
	go follow(ctx, locker, func(leader string) { log.Printf("the leader is %q", leader) })
	log.Print(campaign(ctx, locker, schedule))
}

// campaign runs work whenever this process is the leader, until ctx ends or Lead cannot succeed.
func campaign(ctx context.Context, locker *distlock.Locker, work func(context.Context) error) error {
	for {
		err := locker.Lead(ctx, "scheduler", work, distlock.WithGrace(10*time.Second))
		if ctx.Err() != nil || errors.Is(err, distlock.ErrRejected) || errors.Is(err, distlock.ErrClosed) ||
			errors.Is(err, distlock.ErrInvalidArgument) {
			return err
		}
		log.Printf("stepped down: %v", err)
		select {
		case <-time.After(5 * time.Second): // longer than MaxRetryDelay, so another candidate wins
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// schedule is the work of the leader. Its context ends ten seconds before another process may lead.
func schedule(ctx context.Context) error {
	token := distlock.FromContext(ctx).FencingToken() // larger than that of every earlier leader
	for {
		log.Printf("leading with fencing token %d", token)
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// follow calls changed with the Owner of each new leader, and with "" if no leader is known, until ctx ends.
func follow(ctx context.Context, locker *distlock.Locker, changed func(leader string)) {
	token := "" // differs for each term, also if the same process leads again
	for {
		status, err := locker.Inspect(ctx, "scheduler")
		if err != nil {
			status = distlock.Status{} // too few nodes answered, so the last leader may be gone
		}
		if status.Token != token && ctx.Err() == nil {
			token = status.Token
			changed(status.Owner)
		}
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return
		}
	}
}
