package play

import (
	"context"
	"fmt"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/compare"
)

// programs are the ways in which people use locks. The play ends when the goroutines of world.running have.
var programs = map[string]func(*world){
	"rare":      rareCalls,
	"stream":    streamOfKeys,
	"deadlines": callsWithDeadlines,
	"handles":   handlesByHand,
	"rush":      rushOnOneKey,
	"turns":     turnsOnOneKey,
	"readers":   readersAndWriters,
	"once":      scheduledJobs,
	"leader":    func(w *world) { leadersAndStandbys(w, 1) },
	"permits":   func(w *world) { leadersAndStandbys(w, 2) },
	"leases":    manyLeases,
	"exits":     shortLivedProcesses,
	"ttls":      leasesOfManyLengths,
	"quiet":     quietProcesses,
	"workers":   func(w *world) { poolOfWorkers(w, 18, 2*time.Second) },
	"batch":     batchOfLeases,
	"flood":     floodOfKeys,

	// These are in contention.go.
	"releases": waitersForARelease,
	"expiries": waitersForAnExpiry,
	"crashes":  waitersThatCrash,
	"leavers":  waitersThatLeave,
	"retries":  callsWithOnlyTheirRetries,
	"timeouts": waitsThatRunOut,
	"races":    racesForAFreeKey,
	"convoy":   waitersBehindTheirOwnProcess,
	"hot":      loopsOnOneKey,
}

// ownKeys begins each key that only one call ever wants, so that ErrHeld is wrong.
const ownKeys = "own:"

func ownKey(i int) string { return fmt.Sprint(ownKeys, i) }

// every starts f at each interval, from shortly before the trouble until shortly after it. A busy program
// rests in the middle of a long trouble, which saves processor time.
func (w *world) every(interval time.Duration, f func(i int)) {
	w.running.Go(func() {
		time.Sleep(time.Until(w.begins.Add(-time.Second)))
		for i := 0; time.Since(w.ends) < 2*time.Second+interval; i++ {
			if interval > time.Second || time.Since(w.begins) < 2*time.Second || time.Until(w.ends) < 6*time.Second {
				w.running.Go(func() { f(i) })
			}
			time.Sleep(interval)
		}
	})
}

func (w *world) options(more ...distlock.Option) []distlock.Option {
	if w.setting.grace == 0 {
		return more
	}
	return append(more, distlock.WithGrace(w.setting.grace))
}

func (w *world) threeProcesses() []*process {
	return []*process{w.newProcess(), w.newProcess(), w.newProcess()}
}

// workFor returns work that takes d, unless its context ends.
func workFor(d time.Duration) func(context.Context) error {
	return func(ctx context.Context) error {
		sleep(ctx, d)
		return ctx.Err()
	}
}

// do measures a call of Do.
func (p *process) do(ctx context.Context, key string, work time.Duration, options ...distlock.Option) {
	p.w.call(func() error { return p.work(ctx, key, work, p.w.options(options...)...) })
}

// work calls Do, and measures only what follows the work.
func (p *process) work(ctx context.Context, key string, d time.Duration, options ...distlock.Option) error {
	var ended time.Time
	figure := compare.AfterWork
	err := p.locker().Do(ctx, key, func(held context.Context) error {
		if !sleep(held, d) && ctx.Err() == nil {
			figure = compare.AfterLoss
		}
		ended = time.Now()
		return held.Err()
	}, options...)
	if !ended.IsZero() {
		p.w.average(figure, time.Since(ended))
	}
	return err
}

// rareCalls is a handler that gets few requests, and gives each of them little time.
func rareCalls(w *world) {
	p := w.newProcess()
	p.do(background, "first", 0)
	w.every(1700*ms, func(i int) {
		ctx, cancel := context.WithTimeout(background, 140*ms)
		defer cancel()
		p.do(ctx, ownKey(i), 0)
	})
	// Just after the trouble, some such calls find an earlier caller of their key deep in its backoff.
	time.Sleep(time.Until(w.begins.Add(ms)))
	for i := range 4 {
		p, key := w.newProcess(), fmt.Sprint("awaited:", i)
		w.running.Go(func() { _ = p.locker().Do(background, key, workFor(0), distlock.WithWait(2*time.Minute)) })
		w.running.Go(func() {
			time.Sleep(time.Until(w.ends.Add(ms)))
			ctx, cancel := context.WithTimeout(background, 300*ms)
			defer cancel()
			p.do(ctx, key, 0)
		})
	}
}

// streamOfKeys locks each order, and reads from Redis through the same client.
func streamOfKeys(w *world) {
	p := w.newProcess()
	w.every(60*ms, func(i int) { p.do(background, ownKey(i), 5*ms) })
	if trouble := w.servers[0].trouble; trouble == pause || trouble == slow || trouble == lagging { // reads work
		w.every(250*ms, func(int) {
			began := time.Now()
			p.clients[0].Get(background, "price")
			w.longest(compare.OwnCommand, time.Since(began))
		})
	}
}

// callsWithDeadlines has twice as many calls as a slow server can serve, and each has one try.
func callsWithDeadlines(w *world) {
	p := w.newProcess()
	w.every(w.scriptTime, func(i int) {
		ctx, cancel := context.WithTimeout(background, time.Second)
		defer cancel()
		p.do(ctx, ownKey(i), 0, distlock.WithWait(0))
	})
}

// poolOfWorkers has workers that make one call after the other, so a slow server gets fewer calls.
func poolOfWorkers(w *world, workers int, deadline time.Duration) {
	p := w.newProcess()
	p.do(background, "first", 0)
	time.Sleep(time.Until(w.begins))
	for worker := range workers {
		w.running.Go(func() {
			for i := worker; time.Until(w.ends) > 0 && time.Since(w.begins) < 6*deadline; i += workers {
				next := time.After(800 * ms) // Quicker calls would only cost processor time.
				ctx, cancel := context.WithTimeout(background, deadline)
				p.do(ctx, ownKey(i), 20*ms, distlock.WithWait(0))
				cancel()
				<-next
			}
		})
		time.Sleep(w.scriptTime)
	}
}

// handlesByHand makes the calls that have no retries.
func handlesByHand(w *world) {
	p := w.newProcess()
	w.every(250*ms, func(i int) {
		w.call(func() error {
			h, err := p.locker().TryAcquire(background, ownKey(i), w.options()...)
			if err != nil {
				return err
			}
			w.running.Go(func() {
				time.Sleep(time.Second)
				w.call(func() error { return h.Extend(background, 0) })
				w.call(func() error { _, err := p.locker().Inspect(background, h.Key()); return err })
				time.Sleep(500 * ms)
				w.call(func() error { return h.Release(background) })
			})
			return nil
		})
	})
}

// rushOnOneKey has three times as many calls as the lock can serve.
func rushOnOneKey(w *world) {
	processes := w.threeProcesses()
	w.every(50*ms, func(i int) { processes[i%3].do(background, "product", 150*ms, distlock.WithWait(time.Second)) })
}

// turnsOnOneKey has bursts of calls for one key, which the lock can serve. Some wait long, and some have
// only their retries.
func turnsOnOneKey(w *world) {
	for i, p := range w.threeProcesses() {
		w.every(time.Second, func(int) { p.do(background, "account", 15*ms) })
		w.every(time.Second, func(int) {
			for range 1 + i {
				p.do(background, "account", 15*ms, distlock.WithWait(8*time.Second))
			}
		})
	}
}

// readersAndWriters has writers that lock a group of keys.
func readersAndWriters(w *world) {
	processes, wait := w.threeProcesses(), distlock.WithWait(4*time.Second)
	w.every(300*ms, func(i int) { processes[i%2].do(background, "catalog", 400*ms, distlock.WithShared(), wait) })
	w.every(time.Second, func(int) {
		work := func(ctx context.Context, _ *distlock.Group) error { return workFor(50 * ms)(ctx) }
		w.call(func() error {
			return processes[2].locker().DoAll(background, []string{"authors", "catalog"}, work, w.options(wait)...)
		})
	})
}

// scheduledJobs starts each job on three machines at the same time.
func scheduledJobs(w *world) {
	for _, p := range w.threeProcesses() {
		w.every(4*time.Second, func(i int) {
			w.call(func() error {
				options := w.options(distlock.WithWait(20 * time.Second))
				_, err := p.locker().Once(background, fmt.Sprint("job:", i), time.Hour, workFor(1200*ms), options...)
				return err
			})
		})
	}
	for i, early := range steps(200*ms, 1400*ms, 4) {
		w.running.Go(func() { jobBeforeAShutdown(w, fmt.Sprint("last-job:", i), w.ends.Add(-early)) })
	}
}

// jobBeforeAShutdown succeeds at the given time, when its process is told to stop. The next process must skip it.
func jobBeforeAShutdown(w *world, key string, at time.Time) {
	p := w.newProcess()
	ctx, stop := context.WithDeadline(background, at)
	defer stop()
	succeed := func(ctx context.Context) error { <-ctx.Done(); return nil }
	_, _ = p.locker().Once(ctx, key, time.Hour, succeed, distlock.WithTTL(5*time.Minute))
	p.exit()
	time.Sleep(time.Until(w.ends.Add(3 * time.Second)))
	ran, err := w.newProcess().locker().Once(background, key, time.Hour, workFor(0), distlock.WithWait(0))
	if ran || err != nil {
		w.add(compare.LostSuccesses, 1)
	}
}

// leadersAndStandbys has three standbys. Well after the trouble, one leader steps down.
func leadersAndStandbys(w *world, leaders int) {
	ctx, cancel := context.WithDeadline(background, w.ends.Add(20*time.Second))
	defer cancel()
	stepDown, steppedDown := time.After(time.Until(w.ends.Add(15*time.Second))), make(chan time.Time, 1)
	lead := func(ctx context.Context) error {
		select {
		case at := <-steppedDown:
			w.average(compare.CalmTakeOver, time.Since(at))
		default:
		}
		select {
		case <-stepDown:
			steppedDown <- time.Now()
		case <-ctx.Done():
		}
		return ctx.Err()
	}
	for range leaders + 3 {
		p := w.newProcess()
		w.running.Go(func() {
			err := p.locker().Lead(ctx, "leader", lead, w.options(distlock.WithPermits(leaders))...)
			if err != nil && ctx.Err() == nil {
				w.add(compare.LeadersGone, 1)
			}
		})
		time.Sleep(50 * ms)
	}
	if <-ctx.Done(); len(steppedDown) > 0 {
		w.average(compare.CalmTakeOver, time.Since(<-steppedDown))
	}
}

// manyLeases holds the locks of its shards for long, and takes more of them in the trouble.
func manyLeases(w *world) {
	p := w.newProcess()
	for i := range 40 {
		w.running.Go(func() {
			if i >= 20 {
				time.Sleep(time.Until(w.begins.Add(ms)))
			}
			var h *distlock.Handle
			options := w.options(distlock.WithAutoExtend(), distlock.WithWait(10*time.Second))
			if w.call(func() (err error) { h, err = p.locker().Acquire(background, ownKey(i), options...); return err }) {
				select {
				case <-h.Done():
				case <-time.After(time.Until(w.ends.Add(w.renewal + 2*time.Second))):
				}
				_ = h.Release(background)
			}
		})
	}
}

// shortLivedProcesses lock, work, close and exit. One works from the start until its lease is lost.
func shortLivedProcesses(w *world) {
	w.every(900*ms, func(i int) {
		p := w.newProcess()
		defer p.exit()
		p.do(background, ownKey(2*i), 0)
		p.do(background, ownKey(2*i+1), 300*ms)
	})
	p := w.newProcess()
	defer p.exit()
	_ = p.work(background, "service", time.Until(w.ends.Add(w.renewal)), w.options()...)
}

// leasesOfManyLengths has quiet holders, each in its own process. Their leases would end at various times after
// the trouble, so each delay of a renewal loses some of them.
func leasesOfManyLengths(w *world) {
	time.Sleep(time.Until(w.begins.Add(-400 * ms)))
	for i, spare := range steps(40*ms, 4*time.Second, 10) {
		p, ttl := w.newProcess(), time.Until(w.ends)*101/100+spare
		w.running.Go(func() {
			_ = p.work(background, ownKey(i), ttl+time.Second, distlock.WithTTL(ttl), distlock.WithGrace(0))
		})
	}
}

// floodOfKeys has more calls in a short time than a slow server can serve.
func floodOfKeys(w *world) {
	p := w.newProcess()
	p.do(background, "first", 0)
	time.Sleep(time.Until(w.begins))
	for i := range 600 / len(w.servers) {
		w.running.Go(func() {
			ctx, cancel := context.WithTimeout(background, 2*time.Second)
			defer cancel()
			p.do(ctx, ownKey(i), 0)
		})
		if i%20 == 19 {
			time.Sleep(50 * ms)
		}
	}
}

// batchOfLeases releases many locks in the trouble and does not wait long, so the clean-up has most of the work.
func batchOfLeases(w *world) {
	p := w.newProcess()
	for i := range 1000 / len(w.servers) / len(w.servers) { // A quorum would cost too much processor time.
		w.running.Go(func() {
			h, err := p.locker().Acquire(background, ownKey(i), distlock.WithTTL(time.Until(w.ends)+time.Minute))
			if err != nil {
				return
			}
			time.Sleep(time.Until(w.begins.Add(ms)))
			ctx, cancel := context.WithTimeout(background, 100*ms)
			defer cancel()
			w.call(func() error { return h.Release(ctx) })
		})
	}
}

// quietProcesses each make one call in the trouble, so no later request tells them that it is over.
func quietProcesses(w *world) {
	time.Sleep(time.Until(w.begins.Add(-time.Second)))
	for i := range 8 {
		w.running.Go(func() {
			l := w.newProcess().locker()
			h, err := l.Acquire(background, ownKey(i), distlock.WithTTL(time.Minute))
			if err != nil {
				return
			}
			time.Sleep(time.Until(w.begins.Add(ms + w.ends.Sub(w.begins)*time.Duration(i)/8)))
			switch i % 4 {
			case 0, 2:
				w.call(func() error { return h.Release(background) })
			case 1:
				w.call(func() error { return h.Extend(background, 0) })
			case 3:
				if w.call(func() (err error) { h, err = l.Acquire(background, ownKey(-i)); return err }) {
					_ = h.Release(background) // or the success would count as a lost lease
				}
			}
		})
	}
}
