// Command service is an example to copy: a service that runs on several machines and shares locks on Redis.
//
//	go run ./examples/service -redis 127.0.0.1:6379 -listen 127.0.0.1:8080
//
// Each order is shipped by one request at a time, one machine writes the nightly report, and one leads. After
// SIGTERM or Ctrl-C the service finishes its requests, and leaves no lock behind.
//
// The passwords are in the environment: REDIS_PASSWORD, with REDIS_USERNAME for an ACL user, and SENTINEL_PASSWORD.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
	"golang.org/x/sync/errgroup"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/single"
)

var (
	listen   = flag.String("listen", "127.0.0.1:8080", "the `address` for HTTP")
	servers  = flag.String("redis", "", "the `addresses`, with commas between: one Redis, the Sentinels, or servers of a Cluster")
	master   = flag.String("master", "", "the `name` of the master, if -redis names Sentinels")
	replicas = flag.Int("replicas", 0, "the `number` of replicas of each master")
	ttl      = flag.Duration("ttl", 30*time.Second, "how long the lock of a dead machine lasts")
)

// A service has what the handler and the jobs share.
type service struct {
	locker *distlock.Locker
	log    *slog.Logger
	grace  time.Duration // for work to stop, if this machine is cut off from Redis

	// The work. Each function must stop when its context ends.
	ship     func(ctx context.Context, order uint64) error
	report   func(ctx context.Context) error
	dispatch func(ctx context.Context) error
}

func main() {
	flag.Parse()
	slog.SetDefault(slog.New(slog.NewJSONHandler(os.Stderr, nil)))
	logging.Disable() // go-redis logs each failed dial; the errors of distlock name the cause too

	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	if err := run(ctx); err != nil {
		slog.Error("service failed", "error", err)
		os.Exit(1)
	}
	slog.Info("service stopped")
}

// run returns when ctx has ended and all work has stopped.
func run(ctx context.Context) (err error) {
	if *servers == "" { // no default: with localhost, each machine would lock on a Redis of its own
		return errors.New("-redis is missing: give the same addresses on each machine")
	}
	host, err := os.Hostname()
	if err != nil {
		return err
	}
	client := redis.NewUniversalClient(&redis.UniversalOptions{
		Addrs:            strings.Split(*servers, ","),
		MasterName:       *master,
		Username:         os.Getenv("REDIS_USERNAME"),
		Password:         os.Getenv("REDIS_PASSWORD"),
		SentinelPassword: os.Getenv("SENTINEL_PASSWORD"),
		ReadTimeout:      time.Second, // how long a hung server delays a request
	})
	defer client.Close()
	locker, err := single.New(client, distlock.Config{
		KeyPrefix: "myapp:", Owner: fmt.Sprintf("%s/%d", host, os.Getpid()), TTL: *ttl, MinReplicas: *replicas,
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, locker.Close()) }() // after the work, and before the client is closed
	listener, err := net.Listen("tcp", *listen)
	if err != nil {
		return err
	}

	s := &service{locker: locker, log: slog.Default(), grace: *ttl / 3, ship: ship, report: report, dispatch: dispatch}
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { s.check(ctx); return nil })
	group.Go(func() error { s.everyNight(ctx); return nil })
	group.Go(func() error { s.campaign(ctx); return nil })
	group.Go(func() error { return s.serve(ctx, listener) })
	return group.Wait()
}

// check logs the settings of Redis and of the client that could lose a lock.
func (s *service) check(ctx context.Context) {
	findings, err := s.locker.Check(ctx)
	if err != nil {
		s.log.Warn("Redis not checked", "error", err)
		return
	}
	for _, f := range findings {
		s.log.Warn("finding", "severity", f.Severity, "node", f.Node, "problem", f.Problem, "remedy", f.Remedy)
	}
	s.log.Info("Redis checked", "findings", len(findings))
}

// serve answers requests until ctx ends, and then waits for those that have begun.
func (s *service) serve(ctx context.Context, listener net.Listener) error {
	server := &http.Server{Handler: s.routes(), ReadTimeout: 5 * time.Second}
	defer server.Close() // cancels the requests that are left, so that they release their locks
	failed := make(chan error, 1)
	go func() { failed <- server.Serve(listener) }()
	s.log.Info("listening", "address", listener.Addr().String())
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
	}
	drain, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout+5*time.Second)
	defer cancel()
	return server.Shutdown(drain)
}
