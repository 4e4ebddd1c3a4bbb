package contest

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/lilith/distlock/bench/internal/peer"
	"github.com/lilith/distlock/bench/internal/server"
)

// Metrics of an outage.
const (
	PeakGoroutines = "most goroutines"
	PeakBytes      = "most memory"
	UntilNormal    = "until calls are normal"
	KeysLeft       = "keys of failed calls"
)

const (
	callInterval = 2 * time.Millisecond
	callDeadline = time.Second            // of every second call
	slowCall     = 250 * time.Millisecond // a call that takes longer is not normal
)

func outages() []*Workload {
	var all []*Workload
	for _, c := range []struct {
		hung, nodes int
		what        string
	}{{1, 1, "the only node hangs"}, {1, 3, "one of three nodes hangs"}, {2, 3, "two of three nodes hang"}} {
		contestants := []peer.Contestant{peer.Distlock, peer.Redsync, peer.RedsyncFailFast}
		if c.nodes == 1 {
			contestants[2] = peer.Redislock
		}
		all = append(all, &Workload{
			Name: fmt.Sprintf("outage-%d-of-%d", c.hung, c.nodes), Chapter: "Outages", Title: "An outage: " + c.what,
			About: "500 calls a second acquire and release a key of their own, with each library's default retries and a TTL " +
				"of 30 s. Half of them have a deadline of 1 s. The nodes hang (SIGSTOP) for 20 s, or for 2 s with --quick. " +
				"Calls are normal again when the last one has ended that failed or took more than 250 ms. " +
				"Keys are counted a second after the recovery.",
			Nodes: c.nodes, TTL: 30 * time.Second, DefaultRetries: true, Contestants: contestants,
			Metrics: []Metric{
				{Name: PeakGoroutines, Unit: Count}, {Name: PeakBytes, Unit: Bytes}, {Name: UntilNormal}, {Name: KeysLeft, Unit: Count},
			},
			Measure: outage(c.hung), Heavy: Full.Rounds,
			Turn: func(b Budget) time.Duration { return b.Outage * 5 / 4 },
		})
	}
	return all
}

// outage suspends the first servers under a steady stream of calls.
func outage(hung int) func(context.Context, *Entrant, Budget) (Sample, error) {
	return func(ctx context.Context, e *Entrant, b Budget) (Sample, error) {
		s := &stream{e: e, running: make(map[int]time.Time)}
		before := measureFootprint()
		defer s.start(ctx)()
		time.Sleep(b.Outage / 20)

		err := eachServer(e.Cluster, hung, (*server.Server).Suspend)
		var peak footprint
		for began, i := time.Now(), 1; i <= 10 && ctx.Err() == nil; i++ {
			time.Sleep(time.Until(began.Add(b.Outage * time.Duration(i) / 10)))
			now := measureFootprint().each(before, 1)
			peak = footprint{max(peak.bytes, now.bytes), max(peak.goroutines, now.goroutines)}
		}
		recovered := time.Now()
		if err := errors.Join(err, eachServer(e.Cluster, hung, (*server.Server).Resume)); err != nil {
			return Sample{}, err
		}

		time.Sleep(time.Until(recovered.Add(min(time.Second, b.Outage))))
		keys, err := s.keysOfFailedCalls(ctx)
		for err == nil && time.Since(s.lastTrouble()) < b.Outage/10 {
			time.Sleep(callInterval)
			err = ctx.Err()
		}
		return Sample{Values: map[string]float64{
			PeakGoroutines: peak.goroutines, PeakBytes: peak.bytes, KeysLeft: float64(keys),
			UntilNormal: max(s.lastTrouble().Sub(recovered), 0).Seconds(),
		}}, err
	}
}

// A stream is calls that begin at a steady rate, whether or not the earlier ones have ended.
type stream struct {
	e *Entrant

	mu      sync.Mutex
	running map[int]time.Time // when each call began, by its number
	failed  []int             // calls that have not got their lock
	trouble time.Time         // the end of the last call that was not normal
}

// start starts the calls. stop cancels them and waits for them.
func (s *stream) start(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var calls sync.WaitGroup
	calls.Go(func() {
		for i, began := 0, time.Now(); ctx.Err() == nil; i++ {
			time.Sleep(time.Until(began.Add(time.Duration(i) * callInterval)))
			calls.Go(func() { s.call(ctx, i) })
		}
	})
	return func() {
		cancel()
		calls.Wait()
	}
}

func (s *stream) key(call int) string { return s.e.Key + strconv.Itoa(call) }

func (s *stream) call(ctx context.Context, i int) {
	wait := ctx
	if i%2 == 0 {
		var cancel context.CancelFunc
		wait, cancel = context.WithTimeout(ctx, callDeadline)
		defer cancel()
	}
	s.mu.Lock()
	s.running[i] = time.Now()
	s.mu.Unlock()

	lock, err := s.e.Lockers[0].Acquire(wait, s.key(i))
	hasFailed := err != nil
	if !hasFailed {
		err = lock.Release(ctx)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if hasFailed {
		s.failed = append(s.failed, i)
	}
	if err != nil || time.Since(s.running[i]) > slowCall {
		s.trouble = time.Now()
	}
	delete(s.running, i)
}

// lastTrouble returns when the last call ended that was not normal, or now if such a call is running.
func (s *stream) lastTrouble() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, began := range s.running {
		if time.Since(began) > slowCall {
			return time.Now()
		}
	}
	return s.trouble
}

// keysOfFailedCalls counts the calls that have failed so far and whose key is on a server.
func (s *stream) keysOfFailedCalls(ctx context.Context) (n int, err error) {
	s.mu.Lock()
	failed := s.failed
	s.mu.Unlock()
	stored := make(map[string]bool)
	for _, server := range s.e.Cluster.Servers {
		keys, err := server.Keys(ctx, s.e.Key+"*")
		if err != nil {
			return 0, err
		}
		for _, key := range keys {
			stored[key] = true
		}
	}
	for _, i := range failed {
		if stored[s.key(i)] {
			n++
		}
	}
	return n, nil
}
