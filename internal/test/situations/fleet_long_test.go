//go:build integration && long

package situations_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
)

const (
	fleetTTL    = 4 * time.Second
	fleetPeriod = 3 * fleetTTL // so that a wait for the TTL does not outlast a completion record
)

// A fleet is two processes that a release replaces one by one. Each keeps taking new keys, and holds them for a whole
// lease without a renewal that would show it a loss. Each also runs new jobs. The fleet then asks again for each key
// while it is held, and for each job once within its period.
type fleet struct {
	t         *testing.T
	ctx       context.Context
	running   sync.WaitGroup
	processes [2]atomic.Pointer[distlock.Locker]
	warnings  warningLog

	keys, leases, jobs, secondOwners, repeatedJobs atomic.Int64

	mayLoseRecords atomic.Bool  // an event of losingRecords is under way
	events         atomic.Int64 // how many of those have begun
}

// A release is the settings of a process. It gets clients of its own.
type release struct {
	cfg     distlock.Config
	clients func() []redis.UniversalClient
}

func startFleet(t *testing.T, r release) *fleet {
	f := &fleet{t: t, ctx: t.Context()}
	for i := range f.processes {
		f.replace(i, r)
	}
	t.Cleanup(f.running.Wait)
	for i := range f.processes {
		f.keepBusy(f.processes[i].Load)
	}
	f.requireProgress()
	return f
}

// start returns a further process.
func (f *fleet) start(r release) *distlock.Locker {
	r.cfg.Trace = f.warnings.trace()
	return newLocker(f.t, r.cfg, r.clients()...)
}

// replace stops the work of process i, and continues it with a new one. The leases of the old one run to their end.
func (f *fleet) replace(i int, r release) { f.processes[i].Store(f.start(r)) }

// rollOut replaces both processes. The functions run while the fleet has both releases.
func (f *fleet) rollOut(r release, midway ...func()) {
	f.replace(0, r)
	time.Sleep(time.Second)
	for _, do := range midway {
		do()
	}
	f.replace(1, r)
	time.Sleep(time.Second) // for the calls of the old process
}

func (f *fleet) any() *distlock.Locker { return f.processes[rand.IntN(len(f.processes))].Load() }

// keepBusy has a process take keys and run jobs until the test ends.
func (f *fleet) keepBusy(process func() *distlock.Locker) {
	f.running.Go(func() {
		for ; f.ctx.Err() == nil; time.Sleep(400 * time.Millisecond) {
			l, number := process(), f.keys.Add(1)
			f.running.Go(func() { f.holdKey(l, fmt.Sprint("key-", number)) })
			f.running.Go(func() { f.runJob(l, fmt.Sprint("job-", number)) })
		}
	})
}

func (f *fleet) holdKey(l *distlock.Locker, key string) {
	h, err := l.TryAcquire(f.ctx, key)
	if err != nil {
		return
	}
	f.leases.Add(1)
	for ; h.IsHeld() && f.ctx.Err() == nil; time.Sleep(500 * time.Millisecond) {
		if _, err := f.any().TryAcquire(f.ctx, key); err == nil && h.IsHeld() {
			f.secondOwners.Add(1)
		}
	}
}

func (f *fleet) runJob(l *distlock.Locker, key string) {
	const margin = time.Second // for drift, and for a busy machine
	called, events, isExcused := time.Now(), f.events.Load(), f.mayLoseRecords.Load()
	if ran, err := l.Once(f.ctx, key, fleetPeriod, succeed, distlock.WithWait(0)); !ran || err != nil {
		return
	}
	f.jobs.Add(1)
	time.Sleep(margin) // A failover within that time may promote a replica that lacks the record.
	isExcused = isExcused || f.events.Load() != events
	select { // Only one further call, because each one would copy the record to further nodes.
	case <-time.After(rand.N(fleetPeriod - 3*margin)):
	case <-f.ctx.Done():
	}
	isWithinPeriod := func() bool { return time.Since(called) < fleetPeriod-margin }
	again := func(context.Context) error {
		if isWithinPeriod() && !isExcused {
			f.repeatedJobs.Add(1)
		}
		return nil
	}
	for ; isWithinPeriod() && f.ctx.Err() == nil; time.Sleep(500 * time.Millisecond) { // A wait could outlast its process.
		if _, err := f.any().Once(f.ctx, key, fleetPeriod, again, distlock.WithWait(0)); err == nil {
			return
		}
	}
}

// losingRecords runs an event that may lose the completion records that are written meanwhile, as the runbook says.
func (f *fleet) losingRecords(event func()) {
	f.mayLoseRecords.Store(true)
	f.events.Add(1)
	event()
	f.mayLoseRecords.Store(false)
}

// requireProgress waits until new leases are granted, and new jobs succeed.
func (f *fleet) requireProgress() {
	leases, jobs := f.leases.Load(), f.jobs.Load()
	require.Eventually(f.t, func() bool { return f.leases.Load() > leases+4 && f.jobs.Load() > jobs+4 },
		failoverTimeout, 50*time.Millisecond, "locks do not resume")
}

// finish waits until locks work, and until the fleet has asked again for all earlier leases and jobs.
func (f *fleet) finish() {
	f.requireProgress()
	time.Sleep(fleetPeriod)
	f.t.Logf("%d leases, %d second owners, %d jobs, %d repeated, %d warnings",
		f.leases.Load(), f.secondOwners.Load(), f.jobs.Load(), f.repeatedJobs.Load(), len(f.warnings.all()))
}

func (f *fleet) requireNoHarm() {
	require.Zero(f.t, f.secondOwners.Load(), "second owners")
	require.Zero(f.t, f.repeatedJobs.Load(), "repeated jobs")
	require.Empty(f.t, f.warnings.all())
}
