package contest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strconv"
	"time"

	"github.com/lilith/distlock/bench/internal/peer"
)

// Progress describes the turn that begins. Round counts from 1; 0 is the preparation.
type Progress struct {
	Workload   *Workload
	Round, Of  int
	Phase      string
	Contestant string
}

// Run measures w. If a contestant fails or does not exclude, its entry has the reason, and the
// others continue. Run returns an error if the servers fail or ctx ends. It then returns the
// completed rounds, or nil if there are none.
func Run(ctx context.Context, w *Workload, b Budget, onProgress func(Progress)) (_ *Result, err error) {
	began := time.Now()
	cluster, err := newCluster(ctx, w, b)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", w.Name, err)
	}
	defer func() { err = errors.Join(err, cluster.close()) }()
	if err := cluster.awaitPause(ctx); err != nil {
		return nil, fmt.Errorf("%s: %w", w.Name, err)
	}
	r := &run{w: w, b: b, onProgress: onProgress, cluster: cluster, order: rand.New(rand.NewPCG(b.Seed, 1)), hangs: make(map[*Entrant]int)}
	for _, c := range w.Contestants {
		r.prepare(ctx, c)
	}
	rounds := 0
	for ; rounds < w.Rounds(b); rounds++ {
		if err = r.round(ctx, rounds+1); err != nil {
			err = fmt.Errorf("%s, round %d: %w", w.Name, rounds+1, err)
			break
		}
	}
	took := time.Since(began)
	r.closeAll()
	if rounds == 0 {
		return nil, err
	}
	return r.result(rounds, took), err
}

// A run is the state of one call of Run.
type run struct {
	w          *Workload
	b          Budget
	onProgress func(Progress)
	cluster    *Cluster
	order      *rand.Rand

	entries  []*Entry   // of all contestants
	entrants []*Entrant // with the same indexes; nil if the contestant does not take part
	hangs    map[*Entrant]int
}

func (r *run) result(rounds int, took time.Duration) *Result {
	if best := bestOfDraws(r.w, r.cluster, r.b.Seed, rounds); best != nil {
		r.entries = append(r.entries, best)
	}
	for _, e := range r.entries {
		e.finish(r.w.Draw)
	}
	return &Result{Workload: r.w, Rounds: rounds, Took: took, Entries: r.entries}
}

// prepare checks that c excludes, opens its Lockers and warms them up.
func (r *run) prepare(ctx context.Context, c peer.Contestant) {
	if ctx.Err() != nil {
		return
	}
	r.onProgress(Progress{Workload: r.w, Of: r.w.Rounds(r.b), Contestant: c.Name})
	entry := newEntry(c.Name)
	r.entries = append(r.entries, entry)
	r.entrants = append(r.entrants, nil)
	if err := peer.CheckExclusion(ctx, c, r.cluster.settings); err != nil {
		entry.fail(err)
		return
	}
	lockers, err := c.Open(r.cluster.settings, max(1, r.w.Lockers))
	if err != nil {
		entry.fail(err)
		return
	}
	e := &Entrant{Contestant: c, Lockers: lockers, Cluster: r.cluster, Key: c.Name + ":warm"}
	r.entrants[len(r.entrants)-1] = e
	entry.fail(warmUp(ctx, e, r.b))
}

// warmUp runs some operations, so that clients connect, servers cache scripts, and stacks grow.
func warmUp(ctx context.Context, e *Entrant, b Budget) error {
	each := max(2, b.Warmup/len(e.Lockers))
	return bounded(ctx, b.Limit, func(ctx context.Context) error {
		for _, l := range e.Lockers {
			for i := range each {
				lock, err := l.Acquire(ctx, e.Key+strconv.Itoa(i))
				if err != nil {
					return err
				}
				if err := lock.Release(ctx); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

func (r *run) round(ctx context.Context, round int) error {
	if err := r.cluster.clear(ctx); err != nil {
		return err
	}
	if round > 1 && len(r.w.Phases) > 0 {
		r.reconnect(ctx)
	}
	for _, p := range r.w.AllPhases() {
		if err := r.phase(ctx, round, p); err != nil {
			return err
		}
	}
	return nil
}

// reconnect runs some operations after a fault, so that clients replace their broken connections.
// That must not count for the next round.
func (r *run) reconnect(ctx context.Context) {
	for i, e := range r.entrants {
		if e != nil {
			e.Key = e.Contestant.Name + ":again"
			r.entries[i].fail(warmUp(ctx, e, r.b))
		}
	}
}

func (r *run) phase(ctx context.Context, round int, p Phase) (err error) {
	if p.Leave != nil {
		defer func() { err = errors.Join(err, p.Leave(r.cluster)) }()
	}
	if p.Enter != nil {
		if err := p.Enter(r.cluster); err != nil {
			return err
		}
	}
	for _, i := range r.order.Perm(len(r.entrants)) {
		e := r.entrants[i]
		if e == nil || r.hangs[e] >= maxHangs {
			continue
		}
		r.onProgress(Progress{r.w, round, r.w.Rounds(r.b), p.Name, e.Contestant.Name})
		e.Key = fmt.Sprintf("%s:%d%s:", e.Contestant.Name, round, p.Name)
		before := runtime.NumGoroutine()
		var s Sample
		limit := r.b.Limit
		if r.w.Metrics[0].Name == PeakGoroutines {
			limit += r.b.Outage
		}
		err := bounded(ctx, limit, func(ctx context.Context) (err error) {
			s, err = r.w.Measure(ctx, e, r.b)
			return err
		})
		if ctx.Err() != nil { // the turn was cut short, so discard it
			return ctx.Err()
		}
		if h := (*hangError)(nil); errors.As(err, &h) && h.limit == limit {
			r.hangs[e]++
		}
		r.entries[i].fail(err)
		r.entries[i].record(p, r.w.Metrics, s)
		settle(before)
	}
	return nil
}

// settleTimeout bounds the wait for goroutines after a turn.
const settleTimeout = 50 * time.Millisecond

// settle waits briefly for the remaining goroutines of a turn, so that they do not slow down the
// next contestant.
func settle(goroutines int) {
	for end := time.Now().Add(settleTimeout); runtime.NumGoroutine() > goroutines && time.Now().Before(end); {
		time.Sleep(time.Millisecond)
	}
}

// closeAll closes all Lockers. It ignores errors, because the measurements are complete.
func (r *run) closeAll() {
	for i, e := range r.entrants {
		if e != nil {
			r.entries[i].fail(peer.CloseAll(e.Lockers))
		}
	}
}
