// Package workload is the program that the clients of real and simulated runs execute. It uses the
// library as programs do, and records what happens as operations of a history. An [Env] supplies
// what differs between the runs: time, pauses, death, the record and the resources.
//
//	config.go     what a client does, and how long its calls may take
//	worker.go     a goroutine of a client, and its choice of calls
//	locks.go      Acquire and its relatives, Do, groups and Resume
//	jobs.go       Once and Lead
//	work.go       the work under a lease
//	call.go       the record of acquisitions
//	lease.go      the record of extensions, releases and signals
//	resources.go  what the leases protect
package workload

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/history"
)

// An Env connects a workload to its run. Its methods are called concurrently.
type Env interface {
	// Now returns the time since the start of the history.
	Now() time.Duration

	// At returns t in the time of the history, and never a later time. t was computed at the time
	// from, which matters if the machine has been suspended since.
	At(t, from time.Time) time.Duration

	// Begin announces an operation, and End records it. Once the client has been killed, no further
	// result is recorded, and no request that follows Begin reaches a node.
	Begin(o history.Op)
	End(o history.Op)

	// Vote records the answer of a node.
	Vote(v history.Vote)

	// WaitUnpaused blocks the worker with the given number while the client is paused.
	WaitUnpaused(worker int)

	// Keys returns the keys to lock now.
	Keys() Keys

	// Ask passes a request to the run's Resources, unless the client has been killed.
	Ask(r Request) Reply
}

// A Workload is one life of a client: a Locker, and workers that share it, wait in its queue and
// hand locks to one another.
type Workload struct {
	config  Config
	env     Env
	locker  *distlock.Locker
	stopped atomic.Bool

	mu    sync.Mutex
	calls map[string]int // number of workers that request or hold each key
}

// New returns a workload whose Locker is made by newLocker.
func New(config Config, env Env, newLocker func(distlock.Config) (*distlock.Locker, error)) (*Workload, error) {
	config.Locker.Grace = distlock.NoGrace // The history must know each grace, so only drawGrace sets one.
	cfg := config.Locker
	cfg.Trace = &distlock.Trace{
		Attempt: onAttempt, Acquired: onAcquired, Extended: onExtended, Ended: onEnded, Released: onReleased,
		Vote: onVote,
	}
	locker, err := newLocker(cfg)
	if err != nil {
		return nil, err
	}
	if config.Locker, err = config.Locker.Validate(); err != nil { // fills in the defaults
		return nil, err
	}
	return &Workload{config: config, env: env, locker: locker, calls: make(map[string]int)}, nil
}

// Run runs all workers until ctx ends and their last leases are released. Then it closes the Locker.
func (wl *Workload) Run(ctx context.Context) {
	var running sync.WaitGroup
	for i := range wl.config.Workers {
		running.Go(func() { wl.RunWorker(ctx, i) })
	}
	running.Wait()
	wl.Close()
}

// RunWorker runs the worker with the index i, from 0, until ctx ends or Stop is called. It returns
// when the worker's last lease is released.
func (wl *Workload) RunWorker(ctx context.Context, i int) {
	c := &wl.config
	source := rand.NewPCG(c.Seed, uint64(c.Index)<<32|uint64(i)<<24|uint64(c.Life))
	w := &worker{Workload: wl, ctx: ctx, rand: rand.New(source)}
	if c.Workers > 1 {
		w.number = i + 1
	}
	w.run()
}

// Stop lets each worker finish its call and return. Unlike the end of the context, it cuts no call short.
func (wl *Workload) Stop() { wl.stopped.Store(true) }

// Close closes the Locker.
func (wl *Workload) Close() {
	_ = wl.locker.Close() // the run checks for leftover keys
}

// countCalls adds n to the number of workers that request or hold each of keys. It reports whether
// one of the keys had such a worker before.
func (wl *Workload) countCalls(keys []string, n int) (wasUsed bool) {
	wl.mu.Lock()
	defer wl.mu.Unlock()
	for _, key := range keys {
		wasUsed = wasUsed || wl.calls[key] > 0
		if wl.calls[key] += n; wl.calls[key] == 0 {
			delete(wl.calls, key)
		}
	}
	return wasUsed
}

// keysInUse returns those of keys that a worker requests or holds.
func (wl *Workload) keysInUse(keys []Key) []Key {
	wl.mu.Lock()
	defer wl.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(keys), func(k Key) bool { return wl.calls[k.Name] == 0 })
}

// end records that the operation o has ended now.
func (wl *Workload) end(o history.Op, err error) {
	o.End = wl.env.Now()
	if o.Outcome == "" {
		o.Outcome = history.OutcomeOf(err)
	}
	if err != nil {
		o.Err = err.Error()
		isJob := o.Kind == history.OpOnce || o.Kind == history.OpRun // the error may be the job's own
		if o.Outcome != history.Ended && !isJob && wl.config.OnError != nil {
			wl.config.OnError(err)
		}
	}
	wl.env.End(o)
}
