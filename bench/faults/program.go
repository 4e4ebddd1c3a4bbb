package main

import (
	"context"
	"errors"
	"fmt"
	"net/rpc"
	"os"
	"slices"
	"sync"
	"sync/atomic"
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

// A Program is a user's program with one lock at a time, apart from Hold and Serve. The trial calls its methods
// one by one, by net/rpc, which needs an argument for each. An error is one of the trial; what the library does
// is in the Reply.
type Program struct {
	clients  []*redis.Client // with go-redis's defaults
	database *redis.Client
	acquire  acquireFunc
	lease    lease
	kept     []lease // by Hold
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
	OK    bool
	At    time.Time
	Count int // of lost leases or failed calls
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
	*reply = Reply{OK: err == nil, At: time.Now()}
	return nil
}

// Work takes d, and stops at once if the lease's context ends.
func (p *Program) Work(d time.Duration, reply *Reply) error { //nolint:unparam // net/rpc needs the error
	sleep(p.lease.held, d)
	*reply = Reply{OK: p.lease.held.Err() == nil, At: time.Now()}
	return nil
}

// Unlock releases the lease.
func (p *Program) Unlock(_ bool, reply *Reply) error { //nolint:unparam // net/rpc needs the error
	reply.OK = p.lease.release(context.Background()) == nil
	return nil
}

// Hold takes the locks on all keys at the same time, and keeps them. It is a step before the fault, so a
// failed call is an error.
func (p *Program) Hold(keys []string, _ *Reply) error {
	ctx, cancel := context.WithTimeout(context.Background(), longestWait)
	defer cancel()
	p.kept = make([]lease, len(keys))
	var calls errgroup.Group
	for i, key := range keys {
		calls.Go(func() (err error) {
			p.kept[i], err = p.acquire(ctx, key)
			return err
		})
	}
	return calls.Wait()
}

// CountLost counts the leases of Hold whose work has been told to stop.
func (p *Program) CountLost(_ bool, reply *Reply) error { //nolint:unparam // net/rpc needs the error
	for _, l := range p.kept {
		if l.held.Err() != nil {
			reply.Count++
		}
	}
	return nil
}

// Serve makes n calls, each for a key of its own, and counts those that get no lock before their deadline.
// The calls begin at a fixed rate, so a library that is slow to fail gets as many calls as any other.
func (p *Program) Serve(n int, reply *Reply) error { //nolint:unparam // net/rpc needs the error
	var calls sync.WaitGroup
	var failed atomic.Int64
	began := time.Now()
	for i := range n {
		time.Sleep(time.Until(began.Add(time.Duration(i) * callInterval)))
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), callDeadline)
			defer cancel()
			l, err := p.acquire(ctx, fmt.Sprint("request:", i))
			if err != nil {
				failed.Add(1)
				return
			}
			_ = l.release(context.Background()) // The work is done, whatever the release reports.
		})
	}
	calls.Wait()
	reply.Count = int(failed.Load())
	return nil
}

// fencedSet is the script of docs/fencing.md. Without fencing tokens every writer passes 0, so it refuses nothing.
var fencedSet = redis.NewScript(`
if tonumber(redis.call("HGET", KEYS[1], "fence") or 0) > tonumber(ARGV[1]) then
	return redis.error_reply("STALE a later holder has begun")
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
