//go:build integration && long

// Command program takes and releases locks as told on its standard input. The tests build it from the tree
// and from the last release, and the generator of their data from the commit of each stored format. So it looks
// up the names of formats 2 and 4 at run time, and has those of format 3 in a file that earlier builds leave out.
//
// Requests are lines, and so are answers:
//
//	acquire KEY TTL WAIT [KIND]   ok FENCING-TOKEN TOKEN   one attempt if WAIT is 0s
//	extend KEY                    ok
//	release KEY                   ok
//	inspect KEY                   ok FENCING-TOKEN TOKEN, or ok free
//	once KEY PERIOD               ok skipped, or running   the next line is "succeed" or an error
//	permit KEY                    ok NUMBER
//	list PREFIX                   ok KEY...
//	detach KEY                    ok INFO                  INFO is JSON
//	resume KEY INFO               ok FENCING-TOKEN TOKEN
//
// KIND is "shared" or "permits=N". Leases are renewed. Any other answer is "held", "lost" or the
// text of another error.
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

// These are nil before format 3.
var (
	kindOption    func(kind string) distlock.Option
	answerFormat3 func(*distlock.Locker, map[string]*distlock.Handle, []string) (string, error)
)

func main() {
	nodes := flag.String("nodes", "", "addresses, separated by commas: one server, or a quorum")
	cluster := flag.Bool("cluster", false, "the nodes are those of one Cluster")
	poll := flag.Duration("poll", 100*time.Millisecond, "time between two attempts of a waiting call")
	guard := flag.Duration("failover-guard", 0, "the failover guard, with one replica; it needs format 4")
	flag.Parse()
	cfg := distlock.Config{
		RetryDelay: *poll, MaxRetryDelay: *poll, MaxRetries: distlock.RetryForever,
		NodeTimeout: 10 * time.Second, // how fast the machine is must not matter
	}
	if owner := reflect.ValueOf(&cfg).Elem().FieldByName("Owner"); owner.IsValid() { // not in ac75b9d
		owner.SetString("worker")
	}
	if *guard > 0 {
		cfg.TTL = *guard
		reflect.ValueOf(&cfg).Elem().FieldByName("FailoverGuard").SetInt(int64(*guard))
		reflect.ValueOf(&cfg).Elem().FieldByName("MinReplicas").SetInt(1)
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
		for _, kind := range request[4:] {
			options = append(options, kindOption(kind))
		}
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
	default:
		var text string
		if text, err = answerFormat3(locker, held, request); err == nil {
			return "ok " + text
		}
	}
	return describe(err)
}

// describe returns the answer to a request that has ended with err.
func describe(err error) string {
	switch {
	case err == nil:
		return "ok"
	case errors.Is(err, distlock.ErrHeld):
		return "held"
	case errors.Is(err, distlock.ErrLost):
		return "lost"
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
