package play

import (
	"context"
	"fmt"
	"time"

	"github.com/lilith/distlock"
)

// mixtures are programs in which one kind of call can harm another. That harm needs one particular trouble, and some
// of them cost much processor time, so they are played only in the situations of Aimed.
var mixtures = map[string]func(*world){
	"shards":    service{leases: 500, ttl: 6 * time.Second}.play,
	"hurried":   service{leases: 300, ttl: 6 * time.Second, rate: 50, group: 1, deadline: 150 * ms}.play,
	"steady":    service{rate: 200, group: 1, deadline: 2500 * ms}.play,
	"orders":    service{leases: 20, ttl: 9 * time.Second, rate: 100, group: 10, deadline: 4 * time.Second}.play,
	"patient":   patientCallsBesideShortLeases,
	"followers": followersThatJoinInTheTrouble,
	"overtaken": releaseBehindALaterBatch,
	"shutdowns": shutdownsBehindAnotherCall,
	"refreshes": tries{processes: 6, rate: 50, work: 20 * ms, permits: 1}.play,
	"tenants":   tries{processes: 3, rate: 70, work: 300 * ms, permits: 10}.play,
	"skips":     tries{processes: 1, rate: 50, permits: 1, hasHiddenOwner: true}.play,
}

// A service holds leases while it serves calls, each with a key of its own.
type service struct {
	leases      int
	ttl         time.Duration
	rate, group int // calls a second, and how many of them arrive at about the same time
	deadline    time.Duration
}

func (s service) play(w *world) { s.playIn(w.newProcess()) }

func (s service) playIn(p *process) {
	w := p.w
	time.Sleep(time.Until(w.begins.Add(-2*time.Second - s.ttl/3)))
	for i := range s.leases {
		w.running.Go(func() {
			_ = p.work(background, fmt.Sprint("shard:", s.ttl, i), time.Until(w.ends), distlock.WithTTL(s.ttl))
		})
		time.Sleep(s.ttl / 3 / time.Duration(s.leases)) // so that their renewals are evenly spread
	}
	for i := 1; s.rate > 0 && time.Until(w.ends) > 0; i++ {
		w.running.Go(func() {
			time.Sleep(time.Duration(i%s.group) * near / 10)
			ctx, cancel := context.WithTimeout(background, s.deadline)
			defer cancel()
			p.do(ctx, fmt.Sprint(ownKeys, s.deadline, i), 0)
		})
		if i%s.group == 0 {
			time.Sleep(time.Duration(s.group) * time.Second / time.Duration(s.rate))
		}
	}
}

// patientCallsBesideShortLeases has leaders in whose processes other calls meet the trouble before the renewal does.
func patientCallsBesideShortLeases(w *world) {
	for _, calls := range []int{1, 2, 5, 20} {
		p := w.newProcess()
		w.running.Go(func() {
			time.Sleep(time.Until(w.begins.Add(-100 * ms)))
			_ = p.work(background, fmt.Sprint("leader:", calls), 10*time.Second, distlock.WithTTL(6*time.Second))
		})
		for i := range calls {
			w.running.Go(func() {
				time.Sleep(time.Until(w.begins.Add(time.Duration(1+i) * 10 * ms)))
				p.do(background, ownKey(100*calls+i), 0)
			})
		}
	}
}

// followersThatJoinInTheTrouble has short calls with only their retries, behind one that has met the trouble first.
func followersThatJoinInTheTrouble(w *world) {
	p := w.newProcess()
	p.do(background, "account", 0)
	time.Sleep(max(time.Until(w.begins), time.Until(w.ends.Add(-5600*ms)))) // a little more than the default ReadTimeout
	w.running.Go(func() { _ = p.work(background, "account", 5*ms) })
	time.Sleep(time.Until(w.ends) / 3)
	for range 20 {
		w.running.Go(func() { p.do(background, "account", 5*ms) })
	}
}

// surplusKeys begins the keys of calls that only make load. Most are cancelled in the end, so the waits of the others
// would show only which of them a library serves first.
const surplusKeys = "surplus:"

// releaseBehindALaterBatch has a call during whose work more jobs begin than a slow server can serve.
func releaseBehindALaterBatch(w *world) {
	p := w.newProcess()
	batch, stop := context.WithCancel(background)
	defer stop()
	time.Sleep(time.Until(w.begins))
	w.running.Go(func() {
		for i := 0; i < 400 && sleep(batch, w.scriptTime/3); i++ {
			w.running.Go(func() { _ = p.locker().Do(batch, fmt.Sprint(surplusKeys, i), workFor(0)) })
		}
	})
	p.do(background, "order", 5*time.Second)
}

// shutdownsBehindAnotherCall has processes that are told to stop while an earlier request waits for its answer.
func shutdownsBehindAnotherCall(w *world) {
	for i, delay := range steps(300*ms, time.Second, 4) {
		w.running.Go(func() { shutDown(w, fmt.Sprint("job:", i), 1, delay) })
	}
}

// shutDown has a process with running jobs, which exits when the trouble has lasted for delay.
func shutDown(w *world, name string, jobs int, delay time.Duration) {
	p := w.newProcess()
	defer p.exit()
	ctx, stop := context.WithDeadline(background, w.begins.Add(delay))
	defer stop()
	p.do(ctx, name, 0)
	for i := range jobs {
		w.running.Go(func() { _ = p.work(ctx, fmt.Sprint(name, ":", i), time.Hour, distlock.WithTTL(5*time.Minute)) })
	}
	time.Sleep(time.Until(w.begins.Add(ms)))
	_, _ = p.locker().IsLocked(ctx, name)
	<-ctx.Done()
}
