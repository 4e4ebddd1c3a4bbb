// Command service is an example to copy: a whole program that runs on several machines and shares
// locks on Redis. One request at a time ships an order, one machine writes the nightly report, and
// one machine leads. The service logs outages and lost leases, and shuts down cleanly.
//
// To use it, copy the folder into your module, run "go mod tidy", and put your work into work.go.
//
// # Try it
//
// Start a Redis, and run each line in a terminal of its own:
//
//	go run ./examples/service -redis 127.0.0.1:6379 -listen 127.0.0.1:8081
//	go run ./examples/service -redis 127.0.0.1:6379 -listen 127.0.0.1:8082
//
// Then send this request, and the same to port 8082 at the same time. The second one gets 409.
//
//	curl -i -X POST 127.0.0.1:8081/orders/42/ship
//
// With -database redis://host:port, the service records each shipped order in that Redis, which
// checks the fencing token. store.go has that check, and faults_test.go tests it.
//
// # Connect it to your Redis
//
//   - For Sentinel, give the Sentinels as -redis and the master's name as -master. For a Cluster,
//     name several servers.
//   - -cacert turns on TLS.
//   - -replicas and -failover-guard set Config.MinReplicas and Config.FailoverGuard: see
//     docs/production.md.
//   - The credentials come from the environment: REDIS_PASSWORD, REDIS_USERNAME for an ACL user,
//     and SENTINEL_PASSWORD.
//
// At its start, the service logs the findings of Locker.Check, and starts anyway.
//
// For Kubernetes, it answers /readyz, /livez and /metrics, and takes its name from POD_NAME.
// probes.go has the probes, and docs/kubernetes.md has the manifest.
//
// # Shutdown
//
// After SIGTERM or Ctrl-C, the service finishes its requests and releases its locks. With a slow
// request and a hung Redis, that can take 17 seconds. So allow 20 seconds before a SIGKILL, instead
// of Docker's default of 10. If Redis stays down during the shutdown, the locks expire by their
// TTL, and Close does not report that.
package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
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
	"github.com/lilith/distlock/sloglock"
)

var (
	listen   = flag.String("listen", "127.0.0.1:8080", "the `address` for HTTP")
	servers  = flag.String("redis", "", "the `addresses`, with commas between: one Redis, the Sentinels, or servers of a Cluster")
	master   = flag.String("master", "", "the `name` of the master, if -redis names Sentinels")
	caFile   = flag.String("cacert", "", "use TLS, and trust the CA certificates in this `file`")
	replicas = flag.Int("replicas", 0, "the `number` of replicas that confirm each lock: none, all, or 1 of 2 with -failover-guard")
	guard    = flag.Duration("failover-guard", 0, "for how long a new master grants no lock; at least -ttl")
	prefix   = flag.String("prefix", "myapp:", "the `start` of all keys; on a Cluster, -failover-guard needs one such as {myapp}:")
	ttl      = flag.Duration("ttl", 30*time.Second, "how long the lock of a dead machine lasts")

	database   = flag.String("database", "", "the `URL` of a Redis that stores the orders; without it, shipping is only logged")
	renewEvery = flag.Duration("renew-every", 0, "how often to renew locks, such as 250ms to notice a deleted key sooner")
)

// A service has what the handler and the jobs share.
type service struct {
	work
	locker *distlock.Locker
	log    *slog.Logger
	probes *probes
}

// work is what runs under the locks. Each function must stop when its context is cancelled.
type work struct {
	ship     func(ctx context.Context, order uint64) error
	report   func(ctx context.Context) error
	dispatch func(ctx context.Context, progress func()) error
}

func main() { os.Exit(start(work{ship: ship, report: report, dispatch: dispatch})) }

// start runs the service until SIGTERM or Ctrl-C, and returns the exit code.
func start(w work) int {
	flag.Parse()
	slog.SetDefault(slog.New(slog.NewJSONHandler(os.Stderr, nil)))
	logging.Disable() // go-redis logs each failed dial; the errors of distlock name the cause too

	// Further signals are ignored: some supervisors send SIGTERM twice, and dying of it would leave locks.
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, w); err != nil {
		slog.Error("service failed", "error", err)
		return 1
	}
	slog.Info("service stopped")
	return 0
}

// run returns when ctx is cancelled and all work has stopped.
func run(ctx context.Context, w work) (err error) {
	host, err := os.Hostname()
	if err != nil {
		return err
	}
	client, err := newClient()
	if err != nil {
		return err
	}
	defer client.Close()
	if *database != "" {
		options, err := redis.ParseURL(*database)
		if err != nil { // The error is left out, because it may have a password.
			return errors.New("-database is not a URL such as redis://host:6379")
		}
		db := redis.NewClient(options)
		defer db.Close()
		w.ship = newStore(db).shipOnce(w.ship)
	}
	lockLog := slog.Default()
	if *master != "" {
		lockLog = lockLog.With("master", *master) // go-redis does not tell the library this name
	}
	cfg := distlock.Config{
		KeyPrefix:     *prefix,
		Owner:         cmp.Or(os.Getenv("POD_NAME"), fmt.Sprintf("%s/%d", host, os.Getpid())),
		TTL:           *ttl,
		RenewEvery:    *renewEvery,
		MinReplicas:   *replicas,
		FailoverGuard: *guard,
		Trace:         sloglock.New(lockLog), // lost leases and outages
	}
	locker, err := single.New(client, cfg)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, locker.Close()) }() // after the work, and before the client is closed
	listener, err := net.Listen("tcp", *listen)
	if err != nil {
		return err
	}

	p := &probes{locker: locker, patience: 10 * time.Second, grace: 5 * time.Second}
	s := &service{work: w, locker: locker, log: slog.Default(), probes: p}
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { s.check(ctx); return nil })
	group.Go(func() error { s.everyNight(ctx); return nil })
	group.Go(func() error { s.campaign(ctx); return nil })
	group.Go(func() error { return s.serve(ctx, listener) })
	return group.Wait()
}

// newClient returns a client for the Redis that the flags name.
func newClient() (redis.UniversalClient, error) {
	if *servers == "" { // No default is safe: with localhost, each machine has its own Redis.
		return nil, errors.New("give -redis, with the same value on each machine")
	}
	options := &redis.UniversalOptions{
		Addrs:            strings.Split(*servers, ","),
		MasterName:       *master,
		Username:         os.Getenv("REDIS_USERNAME"),
		Password:         os.Getenv("REDIS_PASSWORD"),
		SentinelPassword: os.Getenv("SENTINEL_PASSWORD"),
		ReadTimeout:      time.Second, // how long a hung server delays a request
	}
	for i, address := range options.Addrs {
		if host, _, _ := net.SplitHostPort(address); host == "" { // go-redis would take this machine
			// The error omits the address, which may be a URL with a password.
			return nil, fmt.Errorf("address %d of -redis is not host:port: look for a variable that is not set", i+1)
		}
	}
	if *caFile != "" {
		ca, err := os.ReadFile(*caFile)
		if err != nil {
			return nil, err
		}
		options.TLSConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		if !options.TLSConfig.RootCAs.AppendCertsFromPEM(ca) {
			return nil, fmt.Errorf("-cacert is %q, which has no certificate in PEM format", *caFile)
		}
	}
	return redis.NewUniversalClient(options), nil
}

// check logs the settings that could lose a lock. It does not stop the service, because a finding may be
// a server that is down just now.
func (s *service) check(ctx context.Context) {
	findings, err := s.locker.Check(ctx)
	for ; err != nil; findings, err = s.locker.Check(ctx) {
		s.log.Warn("Redis not checked", "error", err)
		if sleep(ctx, 10*time.Second) != nil {
			return
		}
	}
	for _, f := range findings {
		level := slog.LevelError
		if f.Severity == distlock.Advice {
			level = slog.LevelInfo
		}
		s.log.Log(ctx, level, "finding",
			"id", f.ID, "severity", f.Severity, "server", f.Server, "problem", f.Problem, "remedy", f.Remedy)
	}
	s.log.Info("Redis checked", "findings", len(findings))
}

// serve answers requests until ctx is cancelled, and then waits for those that have begun.
func (s *service) serve(ctx context.Context, listener net.Listener) (err error) {
	server := &http.Server{Handler: s.routes(), ReadTimeout: 5 * time.Second}
	failed := make(chan error, 1)
	go func() { failed <- server.Serve(listener) }()
	s.log.Info("listening", "address", listener.Addr().String())
	select {
	case err = <-failed:
	case <-ctx.Done():
	}
	drain, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout+5*time.Second)
	defer cancel()
	return errors.Join(err, server.Shutdown(drain))
}
