package main

import (
	"context"
	"errors"
	"fmt"
	"net/rpc"
	"os"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"
)

// workerVariable is the environment variable that marks a worker's process.
const workerVariable = "DISTLOCK_BENCH_WORKER"

// serveIfWorker runs a Program until standard input is closed, if this process is a worker. It does not
// return then.
func serveIfWorker() {
	if os.Getenv(workerVariable) == "" {
		return
	}
	if err := rpc.Register(&Program{}); err != nil {
		panic(err) // its methods have the wrong form
	}
	rpc.ServeConn(pipes{os.Stdin, os.Stdout})
	os.Exit(0)
}

// A Program is a user's program with one lock at a time. The trial calls its methods one by one, by net/rpc,
// which needs an argument for each. An error is one of the trial; what the library does is in the Reply.
type Program struct {
	clients  []*redis.Client // with go-redis's defaults
	database *redis.Client
	acquire  acquireFunc
	lease    lease
}

// A Job tells a Program what to use.
type Job struct {
	Column     string
	Addrs      []string // of the masters
	Replicated bool
	Database   string // a Redis that no fault reaches
}

// A Request asks for a lock.
type Request struct {
	Key  string
	Wait time.Duration
}

// A Reply says whether a step has succeeded, and when it ended. All processes have the same clock.
type Reply struct {
	OK bool
	At time.Time
}

// Open creates the clients.
func (p *Program) Open(job Job, _ *Reply) (err error) {
	i := slices.IndexFunc(columns, func(c column) bool { return c.name == job.Column })
	if i < 0 {
		return fmt.Errorf("unknown column %q", job.Column)
	}
	for _, addr := range job.Addrs {
		p.clients = append(p.clients, redis.NewClient(&redis.Options{Addr: addr}))
	}
	p.database = redis.NewClient(&redis.Options{Addr: job.Database})
	p.acquire, err = columns[i].open(p.clients, job.Replicated)
	return err
}

// Lock makes one call of the library.
func (p *Program) Lock(r Request, reply *Reply) error {
	ctx, cancel := context.WithTimeout(context.Background(), r.Wait)
	defer cancel()
	var err error
	p.lease, err = p.acquire(ctx, r.Key)
	*reply = Reply{err == nil, time.Now()}
	return nil
}

// Work takes d, and stops at once if the lease's context ends.
func (p *Program) Work(d time.Duration, reply *Reply) error { //nolint:unparam // net/rpc needs the error
	sleep(p.lease.held, d)
	*reply = Reply{p.lease.held.Err() == nil, time.Now()}
	return nil
}

// Unlock releases the lease.
func (p *Program) Unlock(_ bool, reply *Reply) error { //nolint:unparam // net/rpc needs the error
	reply.OK = p.lease.release(context.Background()) == nil
	return nil
}

// fencedSet is the script of docs/fencing.md. Without fencing tokens every writer passes 0, so it refuses nothing.
var fencedSet = redis.NewScript(`
if tonumber(redis.call("HGET", KEYS[1], "fence") or 0) > tonumber(ARGV[1]) then
	return redis.error_reply("STALE a later owner has begun")
end
return redis.call("HSET", KEYS[1], "fence", unpack(ARGV))`)

// Claim is the first step of a change of an account. It fails unless the lease is still held.
func (p *Program) Claim(_ bool, _ *Reply) error {
	return fencedSet.Run(p.lease.held, p.database, []string{"account"}, p.lease.fence).Err()
}

// Write changes the account. It stands for a write that has passed its last check of the lease's context.
func (p *Program) Write(_ bool, reply *Reply) error {
	err := fencedSet.Run(context.Background(), p.database, []string{"account"}, p.lease.fence, "writer", os.Getpid()).Err()
	if redis.HasErrorPrefix(err, "STALE") {
		return nil
	}
	reply.OK = err == nil
	return err
}

// FillPools leaves n idle connections in each of the client's two pools, as a burst of the program's other
// commands and pipelines does.
func (p *Program) FillPools(n int, _ *Reply) error {
	ctx, client := context.Background(), p.clients[0]
	var burst errgroup.Group
	for range n {
		burst.Go(func() error { return ignoreNil(client.BLPop(ctx, time.Second, "empty").Err()) })
		burst.Go(func() error {
			pipeline := client.Pipeline()
			pipeline.BLPop(ctx, time.Second, "empty")
			_, err := pipeline.Exec(ctx)
			return ignoreNil(err)
		})
	}
	return burst.Wait()
}

func ignoreNil(err error) error {
	if errors.Is(err, redis.Nil) {
		return nil
	}
	return err
}
