// Command worker takes and releases locks as told on its standard input. The tests build it
// from the tree and from each released commit, so it looks up later names at run time.
//
// Requests are lines, and so are answers:
//
//	acquire KEY TTL WAIT   ok FENCING-TOKEN TOKEN   one attempt if WAIT is 0s; the lease is renewed
//	extend KEY             ok
//	release KEY            ok
//	inspect KEY            ok FENCING-TOKEN TOKEN, or ok free
//	once KEY PERIOD        ok skipped, or running   the next line ends the run: "succeed", or an error
//
// Any other answer is "held" or the text of another error.
package main

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"reflect"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/redlock"
	"github.com/lilith/distlock/single"
)

var lines = bufio.NewScanner(os.Stdin)

func main() {
	nodes := flag.String("nodes", "", "addresses, separated by commas: one server, or a quorum")
	cluster := flag.Bool("cluster", false, "the nodes are those of one Cluster")
	poll := flag.Duration("poll", 100*time.Millisecond, "time between two attempts of a waiting call")
	flag.Parse()
	cfg := distlock.Config{
		RetryDelay: *poll, MaxRetryDelay: *poll, MaxRetries: distlock.RetryForever,
		NodeTimeout: 10 * time.Second, // how fast the machine is must not matter
	}
	if owner := reflect.ValueOf(&cfg).Elem().FieldByName("Owner"); owner.IsValid() { // not in ac75b9d
		owner.SetString("worker")
	}
	locker, err := newLocker(strings.Split(*nodes, ","), *cluster, cfg)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	held := make(map[string]*distlock.Handle)
	for lines.Scan() {
		fmt.Println(answer(locker, held, strings.Fields(lines.Text())))
	}
	for _, handle := range held {
		_ = handle.Release(context.Background())
	}
}

func newLocker(addrs []string, cluster bool, cfg distlock.Config) (*distlock.Locker, error) {
	if cluster {
		return single.New(redis.NewClusterClient(&redis.ClusterOptions{Addrs: addrs}), cfg)
	}
	var clients []redis.UniversalClient
	for _, addr := range addrs {
		clients = append(clients, redis.NewClient(&redis.Options{Addr: addr}))
	}
	if len(clients) == 1 {
		return single.New(clients[0], cfg)
	}
	return redlock.New(clients, cfg)
}

func answer(locker *distlock.Locker, held map[string]*distlock.Handle, request []string) string {
	ctx, op, key := context.Background(), request[0], request[1]
	var err error
	switch op {
	case "acquire":
		ttl, _ := time.ParseDuration(request[2])
		wait, _ := time.ParseDuration(request[3])
		options := []distlock.Option{distlock.WithTTL(ttl), distlock.WithAutoExtend()}
		var handle *distlock.Handle
		if wait == 0 {
			handle, err = locker.TryAcquire(ctx, key, options...)
		} else {
			handle, err = locker.WaitForLock(ctx, key, wait, options...)
		}
		if err == nil {
			held[key] = handle
			return fmt.Sprintf("ok %d %s", handle.FencingToken(), handle.Token())
		}
	case "once":
		period, _ := time.ParseDuration(request[2])
		var ran bool
		if ran, err = any(locker).(oncer).Once(ctx, key, period, job); err == nil && !ran {
			return "ok skipped"
		}
	case "extend":
		err = held[key].Extend(ctx, 0)
	case "release":
		err = held[key].Release(ctx)
		delete(held, key)
	case "inspect":
		var status distlock.Status
		status, err = locker.Inspect(ctx, key)
		if err == nil && status.Locked {
			return fmt.Sprintf("ok %d %s", status.FencingToken, status.Token)
		}
		if err == nil {
			return "ok free"
		}
	}
	switch {
	case err == nil:
		return "ok"
	case errors.Is(err, distlock.ErrHeld):
		return "held"
	}
	return strings.ReplaceAll(err.Error(), "\n", " ")
}

// An oncer is a Locker since 83829cb.
type oncer interface {
	Once(context.Context, string, time.Duration, func(context.Context) error, ...distlock.Option) (bool, error)
}

func job(context.Context) error {
	fmt.Println("running")
	if lines.Scan(); lines.Text() != "succeed" {
		return errors.New(lines.Text())
	}
	return nil
}
