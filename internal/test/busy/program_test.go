//go:build integration && long

package busy_test

import (
	"sync"
	"sync/atomic"
	"time"
)

// A program is a pattern of calls, and the servers that it meets.
type program struct {
	name  string
	calls int

	// drive runs call for each number below calls, and waits for all of them.
	drive func(calls int, call func(i int))

	computing time.Duration // under each lock
	isCold    bool          // the first calls find no connection and no loaded script
	roundTrip time.Duration // to each server; 0: loopback
	cost      time.Duration // of each request to a server; 0: the server's own speed
}

var (
	// A pool keeps both processors busy beside an idle Redis. A worker whose call fails takes the next
	// job at once, so a lock that refuses quickly drops most of the list.
	pool = program{name: "pool", calls: 10_000, drive: byWorkers(2000), computing: 250 * time.Microsecond}

	// A burst is about as many calls as two processors can serve in a second. With a deadline, it is
	// sized to the machine: see burstSize.
	burst = program{name: "burst", calls: 20_000, drive: atOnce}

	// A batch arrives for seven seconds. A call takes two requests, so the server has time for 625 calls
	// a second. The backlog grows to ten seconds, which is less than a call's limit of half of the TTL.
	batch = program{name: "batch", calls: 10_500, drive: atRate(1500), cost: 800 * time.Microsecond}

	// A cold start has a server on another continent. Connecting takes about half of a deadline.
	coldStart = program{name: "cold_start", calls: 400, drive: atOnce, isCold: true, roundTrip: 100 * time.Millisecond}

	// A service has a steady load for four seconds, far below the capacity of a server in its region.
	service = program{name: "service", calls: 8000, drive: atRate(2000), roundTrip: 5 * time.Millisecond}
)

// byWorkers returns a driver whose workers each make one call at a time.
func byWorkers(workers int) func(int, func(int)) {
	return func(calls int, call func(int)) {
		var taken atomic.Int64
		atOnce(workers, func(int) {
			for n := int(taken.Add(1)); n <= calls; n = int(taken.Add(1)) {
				call(n - 1)
			}
		})
	}
}

// atOnce starts a goroutine for each call, and then lets all of them go.
func atOnce(calls int, call func(int)) {
	var running sync.WaitGroup
	start := make(chan struct{})
	for i := range calls {
		running.Go(func() {
			<-start
			call(i)
		})
	}
	close(start)
	running.Wait()
}

// atRate returns a driver that starts calls on a schedule, whether or not earlier ones have ended.
// After a stop of the process, the overdue calls start together.
func atRate(perSecond int) func(int, func(int)) {
	return func(calls int, call func(int)) {
		var running sync.WaitGroup
		began := time.Now()
		for i := range calls {
			time.Sleep(time.Until(began.Add(time.Duration(i) * time.Second / time.Duration(perSecond))))
			running.Go(func() { call(i) })
		}
		running.Wait()
	}
}

// compute keeps a processor busy for d.
func compute(d time.Duration) {
	for began := time.Now(); time.Since(began) < d; {
	}
}
