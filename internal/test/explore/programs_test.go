package explore

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/scripts"
)

// A program is a short use of the library. Many begin in a state that takes faults to reach, such as with a
// bare majority, so that one more fault is enough to show a bug. Each has a planted bug in internal/test/mutants.
type program struct {
	name     string
	nodes    int
	cfg      distlock.Config
	notifies bool
	faults   family // besides those of every program, or with outageFaults instead of them; see has
	play     func(*world)

	replicas  int // of each node, if its Config waits for none: see promotions_test.go
	sentinels int

	keepsLog      bool // its nodes have append-only files, so what they load in a restart is no snapshot
	pausesOnly    bool // its requests are too many to be steps
	hasNoDelays   bool // its Config sets none, so calls that wait for a time rely on notifications
	hidesReplicas bool // INFO always counts two replicas, and lists none
}

// has reports whether p has the faults of f. Each program with the recovery has restarts, unless its faults are outages
// or failovers.
func (p *program) has(f family) bool {
	all := p.faults
	if p.recovers() && all&(outageFaults|failoverFaults) == 0 {
		all |= restartFaults
	}
	if p.replicas > 0 && all&failoverFaults != 0 {
		all |= promotionFaults
	}
	return f&^all == 0
}

var (
	j, k   = lock{name: "j"}, lock{name: "k"}
	reader = lock{name: "k", shared: true}
	permit = lock{name: "k", permits: 2}

	briefly = works(10 * ms)
	renewed = works(2 * time.Second) // long enough for one renewal
	long    = works(ttl + ms)        // it outlasts a lease that is not renewed
	fails   = func(ctx context.Context) error { return errors.Join(briefly(ctx), errors.New("the job has failed")) }
	exits   = func(context.Context) error { runtime.Goexit(); return nil }

	guarded    = distlock.Config{RestartGuard: ttl}
	replicated = distlock.Config{MinReplicas: 2, Owner: "web"}
	patient    = distlock.Config{NodeTimeout: ttl / 2} // it waits for answers beyond the end of a term
	hasty      = distlock.Config{NodeTimeout: 10 * ms} // it does not repeat a split vote for long

	// The recovery refuses a grant right after a restart, and so would hide a fencing token that does not rise then.
	unpaused = distlock.Config{NoRecovery: true}

	waits = withWait(4 * time.Second)
	tries = withWait(0)

	background = context.Background()
)

const (
	tokenFaults = restartFaults | clockFaults | idleFaults
	period      = ttl + 2*time.Second
)

var programs = slices.Concat([]*program{
	// One lock.
	{name: "renewal", nodes: 1, cfg: patient, play: func(w *world) { w.process().do(k, long) }},
	{name: "two-nodes", nodes: 2, play: func(w *world) { w.process().do(k, long) }},
	{name: "five-nodes", nodes: 5, cfg: hasty, play: func(w *world) {
		a, b := w.process(0, 1, 2), w.process(2, 3, 4)
		w.start(5*ms, func() { b.do(k, briefly, tries) })
		a.do(k, renewed)
	}},
	{name: "race", nodes: 3, notifies: true, play: func(w *world) {
		a, b := w.process(), w.process()
		w.start(ms/2, func() { b.do(k, briefly) })
		a.do(k, briefly)
	}},
	{name: "passed-on", nodes: 3, notifies: true, hasNoDelays: true, play: func(w *world) {
		a, b, c := w.process(), w.process(), w.process()
		w.start(3*ms, func() { b.do(k, briefly, waits); b.do(k, briefly, waits) }) // the second call yields to c
		w.start(6*ms, func() { c.do(k, briefly, waits) })
		w.start(15*ms, func() { a.do(k, briefly, waits) })
		a.do(k, briefly)
	}},
	{name: "repair", nodes: 3, play: func(w *world) { missesTheGrant(w.process(), 2).do(k, renewed) }},
	{name: "renew-every", nodes: 3, play: func(w *world) { losesItsKey(w, 600*ms) }},
	{name: "extend", nodes: 1, play: extends},
	{name: "extend-quorum", nodes: 3, play: func(w *world) {
		w.process().do(k, func(ctx context.Context) error {
			return errors.Join(distlock.FromContext(ctx).Extend(ctx, 0), briefly(ctx))
		})
	}},
	{name: "lead", nodes: 1, notifies: true, play: func(w *world) {
		a, b := w.process(), w.process()
		w.start(5*ms, func() { b.lead(k, briefly) })
		a.lead(k, works(ttl))
	}},
	{name: "hand-over", nodes: 1, cfg: patient, play: func(w *world) {
		p := w.process()
		w.start(3*ms, func() { p.do(k, briefly, withTTL(ttl/2)) })
		w.start(4*ms, func() { p.do(k, briefly) })
		p.do(k, briefly)
	}},
	{name: "hand-over-quorum", nodes: 3, cfg: guarded, faults: restartFaults, play: func(w *world) { handsOver(w.process(), k) }},
	{name: "resume", nodes: 1, cfg: patient, play: resumes},
	{name: "resume-foreign", nodes: 1, play: resumesAForeignLock},
	{name: "resume-quorum", nodes: 3, play: func(w *world) {
		h := w.process(1, 2).resume(w.process().acquire(k), 10*ms)
		_ = h.Release(background)
	}},

	// Restarts and failovers.
	{name: "guard", nodes: 1, cfg: guarded, faults: restartFaults, play: outlastsTheGuard},
	{name: "guard-repair", nodes: 3, cfg: guarded, faults: restartFaults, play: func(w *world) { w.process().do(k, renewed) }},
	{name: "replicas", nodes: 1, cfg: replicated, play: func(w *world) {
		p := w.process()
		p.do(k, renewed)
		p.do(reader, renewed)
		_ = p.resume(p.acquire(j), time.Second).Release(background)
	}},
	{name: "replicas-quorum", nodes: 2, cfg: replicated, play: func(w *world) {
		setCounter(w, 0, time.Minute)
		w.process().do(k, briefly)
	}},

	// Other kinds of lock.
	{name: "permits", nodes: 1, notifies: true, play: func(w *world) {
		a, b := w.process(), w.process()
		w.start(3*ms, func() { b.do(permit, works(20*ms)) })
		w.start(10*ms, func() { b.do(k, briefly) }) // it may have only the first permit
		w.start(12*ms, func() { b.do(permit, briefly) })
		a.do(k, works(50*ms))
	}},
	{name: "permits-quorum", nodes: 3, play: func(w *world) {
		a, b := w.process(0, 1), w.process(1, 2)
		w.start(3*ms, func() { b.do(permit, renewed, tries) })
		a.do(permit, works(20*ms))
	}},
	{name: "readers", nodes: 1, notifies: true, play: reads},
	{name: "readers-quorum", nodes: 3, cfg: hasty, play: func(w *world) {
		a, b := missesTheGrant(w.process(), 2), w.process(1, 2)
		w.start(10*ms, func() { b.do(k, briefly, tries) })
		a.do(reader, renewed)
	}},
	{name: "group", nodes: 1, notifies: true, play: func(w *world) {
		a, b := w.process(), w.process()
		w.start(3*ms, func() { b.doAll([]lock{k, j}, long, withWait(2*ttl)) })
		a.do(k, long)
	}},
	{name: "re-entry", nodes: 1, play: reenters},
	{name: "re-entry-plain", nodes: 1, cfg: distlock.Config{NoPipelining: true, NoFencing: true}, play: func(w *world) {
		p := w.process()
		w.start(5*ms, func() { p.do(k, briefly) })
		p.do(k, func(ctx context.Context) error {
			p.doWithin(ctx, k, long, withReentry)
			return nil
		})
	}},

	// Once.
	{name: "once", nodes: 1, notifies: true, play: runsInEachPeriod},
	{name: "once-quorum", nodes: 3, play: func(w *world) {
		missesTheGrant(w.process(), 2).once(k, period, briefly)
		time.Sleep(period - 200*ms)
		w.process(1, 2).once(k, period, briefly, tries)
	}},
	{name: "once-four-nodes", nodes: 4, play: func(w *world) {
		w.process(0, 1, 2).once(k, period, briefly)
		b := w.process(1, 2, 3) // it copies the success to the last node
		w.start(period+50*ms, func() { b.once(k, period, fails, tries) })
		b.once(k, period, briefly, tries)
	}},
	{name: "once-after-a-failure", nodes: 1, cfg: replicated, play: func(w *world) {
		p := w.process()
		w.start(5*ms, func() { p.once(k, period, exits) })
		w.start(6*ms, func() { p.once(k, period, briefly) })
		p.once(k, period, fails)
	}},
	{name: "complete", nodes: 2, play: func(w *world) {
		p := w.process()
		h := p.acquire(k)
		time.Sleep(time.Second)
		p.complete(h, 2*time.Second)
		_ = h.Release(background)
		time.Sleep(time.Second + 10*ms)
		p.once(k, period, briefly)
	}},
	{name: "once-beyond-its-period", nodes: 1, cfg: replicated, play: func(w *world) {
		outlastsItsPeriod(w.process(), w.process())
	}},
	{name: "once-beyond-its-period-quorum", nodes: 3, play: func(w *world) { outlastsItsPeriod(w.process(0, 1), w.process()) }},

	// Fencing tokens.
	{name: "turns", nodes: 1, faults: tokenFaults, play: func(w *world) {
		takeTurns(w, func(p *process) { p.do(k, briefly) }, nil, nil, nil)
	}},
	{name: "turns-hand-over", nodes: 1, cfg: unpaused, faults: tokenFaults, play: func(w *world) {
		takeTurns(w, func(p *process) { handsOver(p, k) }, nil, nil)
	}},
	{name: "turns-two-nodes", nodes: 2, faults: tokenFaults, play: func(w *world) {
		takeTurns(w, func(p *process) { handsOver(p, k) }, nil, nil)
	}},
	{name: "turns-three-nodes", nodes: 3, cfg: guarded, faults: tokenFaults, play: func(w *world) {
		takeTurns(w, func(p *process) { p.do(k, briefly) }, []int{0, 1}, []int{1, 2}, []int{2, 0})
	}},
	{name: "turns-five-nodes", nodes: 5, cfg: unpaused, faults: tokenFaults, play: func(w *world) {
		takeTurns(w, func(p *process) { p.do(permit, briefly) }, []int{0, 1, 2}, []int{2, 3, 4})
	}},
	{name: "overtaken", nodes: 1, faults: clockFaults, play: func(w *world) { isOvertaken(w, nil, nil) }},
	{name: "overtaken-quorum", nodes: 3, cfg: unpaused, faults: clockFaults, play: func(w *world) {
		isOvertaken(w, []int{0, 1}, []int{1, 2})
	}},
	{name: "overtaken-five-nodes", nodes: 5, cfg: unpaused, play: func(w *world) { isOvertaken(w, []int{0, 1, 2}, []int{2, 3, 4}) }},
	{name: "counters-ahead", nodes: 3, faults: idleFaults, play: func(w *world) {
		setCounter(w, 0, 20*time.Minute)
		w.process(0, 1).do(k, briefly)
		w.pause(time.Second)
		missesTheGrant(w.process(), 0).do(k, renewed)
		w.pause(time.Second)
		w.process(0, 2).do(k, briefly)
	}},
	{name: "counters-just-ahead", nodes: 2, play: func(w *world) {
		setCounter(w, 0, 500*ms)
		a, b := w.process(), w.process()
		for _, p := range []*process{a, b, a} { // the second hint of a is the token of b
			p.do(k, briefly)
		}
	}},
	{name: "moving-slot", nodes: 1, faults: slotFaults | clockFaults, play: func(w *world) {
		w.apply(func() { w.nodes[0].slotMoves = true })
		takeTurns(w, func(p *process) { p.do(k, renewed) }, nil, nil)
	}},
	{name: "moving-slot-once", nodes: 1, faults: slotFaults, play: func(w *world) {
		w.apply(func() { w.nodes[0].slotMoves = true })
		outlastsItsPeriod(w.process(), w.process())
	}},
	{name: "moving-slot-quorum", nodes: 2, faults: slotFaults | clockFaults, play: func(w *world) {
		w.apply(func() { w.nodes[1].slotMoves = true })
		takeTurns(w, func(p *process) { p.do(k, briefly) }, nil, nil)
	}},
}, recoveryPrograms, standbyPrograms, quorumPrograms, outagePrograms, failoverPrograms, promotionPrograms)

// missesTheGrant keeps the first request of p from a node, and returns p.
func missesTheGrant(p *process, node int) *process {
	p.w.apply(func() { p.links[node].downUntil = p.w.now() + 2*ms })
	return p
}

// setCounter sets a node's fencing counter ahead of all clocks, as an earlier owner may have left it.
func setCounter(w *world, node int, ahead time.Duration) {
	w.apply(func() {
		w.hasCountersAhead = true
		_, _ = w.nodes[node].do("set", scripts.FenceKey(prefix+k.name), time.Now().Add(ahead).UnixMicro(), "px", ttl.Milliseconds())
	})
}

func handsOver(p *process, l lock) {
	done := make(chan struct{})
	p.w.start(5*ms, func() {
		p.do(l, briefly)
		close(done)
	})
	p.do(l, briefly)
	<-done
}

// losesItsKey has a lease with early renewals, whose key all nodes lose when the work has taken the given time.
func losesItsKey(w *world, after time.Duration) {
	const every = 400 * ms
	w.process().do(k, func(ctx context.Context) error {
		if _ = works(after)(ctx); ctx.Err() != nil {
			return nil
		}
		w.apply(func() {
			for _, n := range w.nodes {
				n.lose()
				_, _ = n.do("del", prefix+k.name)
			}
		})
		lost := w.now()
		_ = works(ttl)(ctx)
		w.apply(func() { w.checkLossIsNoticed(lost, every) })
		return nil
	}, withRenewEvery(every))
}

// extends lengthens a lease by hand, with a longer and a shorter TTL at once, and lets it expire.
func extends(w *world) {
	h := w.process().acquire(k)
	time.Sleep(time.Second)
	w.start(ms/2, func() { _ = h.Extend(background, ttl/3) })
	_ = h.Extend(background, 2*ttl)
	time.Sleep(2*ttl + time.Second)
	_ = h.Extend(background, 0)
	_ = h.Release(background)
}

// resumes moves a lease twice: in time and with a longer TTL, and after its key has expired.
func resumes(w *world) {
	a, b := w.process(), w.process()
	h := b.resume(a.acquire(k, withTTL(ttl/2)), time.Second, distlock.WithTTL(ttl))
	time.Sleep(10 * ms)
	_ = a.resume(h, ttl+time.Second).Release(background)
}

// resumesAForeignLock ends a lock of another library, which then locks again with the same value.
func resumesAForeignLock(w *world) {
	const value = "host-7"
	p := w.process()
	locks := func() { _, _ = w.nodes[0].do("set", prefix+k.name, value, "nx", "px", 3000) }
	w.apply(func() { locks(); w.token(value).isDetached = true })
	_ = p.resumeInfo(distlock.Info{Key: k.name, Token: value}).Release(background)
	w.apply(func() { locks(); delete(p.tokens, value) })
	p.do(k, briefly, tries)
}

// outlastsTheGuard asks a node that may have restarted: at once, again, and from a new process just too early.
func outlastsTheGuard(w *world) {
	a := w.process()
	a.do(k, func(ctx context.Context) error {
		h := distlock.FromContext(ctx)
		_ = h.Extend(ctx, 2*ttl) // it is refused, as it would outlast the guard
		return h.Extend(ctx, 0)
	}, tries)
	a.do(reader, briefly, tries)
	a.do(k, briefly, tries)
	time.Sleep(ttl - 600*ms)
	a.do(k, briefly, tries)
	w.process().do(k, briefly, tries)
}

// reads has readers with different TTLs that leave in another order, and a writer and a reader that wait.
func reads(w *world) {
	a, b := w.process(), w.process()
	w.start(3*ms, func() { a.do(reader, works(time.Second), withTTL(ttl/2)) })
	w.start(6*ms, func() { a.do(reader, briefly, withTTL(2*ttl)) })
	w.start(1900*ms, func() { b.do(k, briefly, waits) })
	w.start(1950*ms, func() { b.do(reader, briefly, waits) })
	a.do(reader, renewed)
}

// reenters nests calls that may use the outer lease, and calls that may not.
func reenters(w *world) {
	p, nested := w.process(), []option{withReentry, tries}
	for _, outer := range []lock{k, reader, permit} {
		if outer == permit { // leave only the second permit
			defer func(h *distlock.Handle) { _ = h.Release(background) }(p.acquire(k))
		}
		var ended context.Context
		p.do(outer, func(ctx context.Context) error {
			ended = context.WithoutCancel(ctx)
			w.start(0, func() { p.doWithin(ended, outer, renewed, nested...) }) // it outlasts the outer call
			p.doWithin(ctx, k, briefly, nested...)
			if outer == k {
				p.doWithin(ctx, j, briefly, nested...)
			}
			return briefly(ctx)
		})
		if ended != nil && outer == k {
			p.doWithin(ended, k, briefly, nested...)
		}
	}
}

// runsInEachPeriod hands a failed run over, and calls Once during the next, and just before and after the end of its period.
func runsInEachPeriod(w *world) {
	a, b := w.process(), w.process()
	w.start(3*ms, func() { a.once(k, period, works(20*ms)) })
	w.start(15*ms, func() { b.once(k, period, briefly) })
	w.start(period-100*ms, func() { b.once(k, period, briefly) })
	w.start(period+50*ms, func() { b.once(k, period, briefly, withWait(time.Second)) })
	a.once(k, period, fails)
}

// outlastsItsPeriod has a run that is longer than its period, a caller that waits for it, and later ones.
func outlastsItsPeriod(a, b *process) {
	waited := make(chan struct{})
	calls := sync.OnceFunc(func() {
		a.w.start(0, func() {
			defer close(waited)
			b.once(k, 100*ms, briefly)
		})
	})
	a.once(k, 100*ms, func(context.Context) error {
		time.Sleep(300 * ms)
		calls() // just before the success
		time.Sleep(ms / 10)
		return nil
	})
	calls()
	if <-waited; len(a.links) == 1 {
		a.once(k, 5*ms, briefly)
		time.Sleep(10 * ms)
		a.once(k, period, briefly)
	}
}

// takeTurns gives each turn to a new process that reaches the given nodes. Then a node that the next turn
// shares with it loses that turn's last grant, or with two nodes both do. So only clocks order the tokens.
func takeTurns(w *world, turn func(*process), reaches ...[]int) {
	gap := 100 * ms
	if len(w.nodes) > 1 {
		gap = max(blindTime, w.program.cfg.RestartGuard+time.Second)
	}
	for i, nodes := range reaches {
		w.pause(gap)
		turn(w.process(nodes...))
		if i == len(reaches)-2 || nodes != nil && i < len(reaches)-1 {
			w.apply(func() {
				for _, n := range w.nodes {
					if nodes == nil || n.index == nodes[len(nodes)-1] {
						n.restart(slices.DeleteFunc(slices.Clone(n.beforeLastGrant), entry.isLock))
					}
				}
			})
		}
	}
}

// isOvertaken holds the request of one process back, while another one has the lock and their node restarts.
// On five nodes, one reply is as late.
func isOvertaken(w *world, first, second []int) {
	shared := len(w.nodes) / 2
	w.pause(0)
	a := w.process(first...)
	w.apply(func() {
		a.links[shared].stalledUntil = w.now() + veryLate
		if len(w.nodes) > 3 {
			a.links[0].heldUntil = w.now() + veryLate
		}
	})
	w.start(0, func() { a.do(k, briefly, tries) })
	w.pause(300 * ms)
	w.process(second...).do(k, briefly, tries)
	w.apply(func() { w.nodes[shared].restart(nil) })
}
