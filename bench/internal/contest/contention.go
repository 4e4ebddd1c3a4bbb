package contest

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lilith/distlock/bench/internal/peer"
	"github.com/lilith/distlock/bench/internal/stats"
)

// Metrics of workloads with one contended key.
const (
	SectionTime = "time a section"
	PerSection  = "requests a section"
	Fairness    = "Jain's fairness"
	MeanWait    = "mean wait"
	LongestWait = "longest wait"
	WaitSpread  = "longest wait ÷ mean"
)

// Each worker holds the key for holdTime, and then pauses for thinkTime.
const (
	holdTime  = time.Millisecond
	thinkTime = 4 * time.Millisecond
)

// contendedKey makes workers compete for one key. Each acquires it, holds it, releases it and
// pauses. The workers are distributed over the Lockers.
func contendedKey(workers int) func(context.Context, *Entrant, Budget) (Sample, error) {
	return func(ctx context.Context, e *Entrant, b Budget) (Sample, error) {
		before, err := e.Cluster.Requests(ctx, e.Contestant.Sends)
		if err != nil {
			return Sample{}, err
		}
		competing, cancel := context.WithTimeout(ctx, b.MaxTurn)
		defer cancel()
		c := &contention{key: e.Key + "one", sections: int64(b.Sections), stop: cancel, began: time.Now()}
		var all sync.WaitGroup
		c.workers = make([]worker, workers)
		for i := range workers {
			all.Go(func() { c.work(competing, ctx, i, e.Lockers[i%len(e.Lockers)]) })
		}
		all.Wait()
		c.took = time.Since(c.began)
		after, err := e.Cluster.Requests(ctx, e.Contestant.Sends)
		if err != nil {
			return Sample{}, err
		}
		return c.sample(after - before)
	}
}

// A contention is one turn in which workers compete for one key.
type contention struct {
	key      string
	sections int64 // number of critical sections to run
	stop     context.CancelFunc
	began    time.Time
	took     time.Duration // set when all workers have ended

	entered  atomic.Int64 // number of critical sections
	inside   atomic.Int64 // workers in the critical section
	overlaps atomic.Int64 // how often there was more than one

	mu      sync.Mutex
	ended   int           // number of critical sections that have ended
	lastEnd time.Duration // of the latest one, since began
	failure error

	workers []worker // each worker changes only its own element
}

// A worker has the measurements of one worker.
type worker struct {
	done       int
	waits      []float64 // in seconds
	unfinished float64   // the wait in progress at the end of the turn
}

// work competes for the key until ctx ends. It releases with releaseCtx, which outlives ctx, so that
// the last holder does not leave the key behind.
func (c *contention) work(ctx, releaseCtx context.Context, i int, l peer.Locker) {
	w := &c.workers[i]
	for ctx.Err() == nil {
		waitStart := time.Now()
		lock, err := l.Acquire(ctx, c.key)
		waited := time.Since(waitStart).Seconds()
		if err != nil {
			if ctx.Err() != nil {
				w.unfinished = waited
				return
			}
			c.fail(err)
			pause(ctx, time.Millisecond) // so that immediate errors do not cause a busy loop
			continue
		}
		n := c.entered.Add(1)
		if n <= c.sections {
			w.waits = append(w.waits, waited)
			w.done++
			c.section()
		}
		c.fail(lock.Release(releaseCtx))
		if n >= c.sections {
			c.stop()
			return
		}
		pause(ctx, thinkTime)
	}
}

// section is the critical section.
func (c *contention) section() {
	if c.inside.Add(1) != 1 {
		c.overlaps.Add(1)
	}
	time.Sleep(holdTime)
	end := time.Since(c.began)
	c.inside.Add(-1)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ended, c.lastEnd = c.ended+1, end
}

func (c *contention) fail(err error) {
	if err == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.failure = err
}

// pause waits for d or until ctx ends.
func pause(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}

// sample returns the metrics. Call it after all workers have ended.
func (c *contention) sample(requests int) (Sample, error) {
	if n := c.overlaps.Load(); n > 0 {
		return Sample{}, fmt.Errorf("two workers were in the critical section at once %d times", n)
	}
	if c.ended == 0 {
		return Sample{}, errors.Join(errors.New("no worker acquired the lock"), c.failure)
	}
	var waits, shares []float64
	longest := 0.0
	for _, w := range c.workers {
		shares = append(shares, float64(w.done))
		for _, wait := range append(w.waits, w.unfinished) {
			longest = max(longest, wait)
		}
		waits = append(waits, w.waits...)
	}
	n := float64(c.ended)
	took := c.lastEnd
	if int64(c.ended) < c.sections {
		took = c.took // it was cancelled, and may have hung at the end
	}
	mean := stats.Mean(waits)
	return Sample{
		Values: map[string]float64{
			SectionTime: took.Seconds() / n,
			PerSection:  float64(requests) / n,
			Fairness:    stats.Jain(shares),
			MeanWait:    mean,
			LongestWait: longest,
			WaitSpread:  longest / mean,
		},
	}, c.failure
}
