package check_test

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/lilith/distlock/chaos/history"
)

// workingHistory returns a random history without violations, with n leases of each key. Each lease is
// granted after the release or the expiry of the previous one.
func workingHistory(r *rand.Rand, keys, n int) *history.History {
	h := historyOf()
	var register history.Register
	var ledger history.Ledger
	value := int64(0)
	for key := range keys {
		p := &generator{h: h, r: r, key: fmt.Sprintf("key-%d", key), register: &register, ledger: &ledger, value: &value}
		for range n {
			p.lease()
		}
		h.Elapsed = max(h.Elapsed, p.now)
	}
	h.Erased = ledger.Erased()
	return h
}

type generator struct {
	h        *history.History
	r        *rand.Rand
	key      string
	now      time.Duration
	fencing  int64
	number   int
	register *history.Register
	ledger   *history.Ledger
	value    *int64
	stale    *history.Op // the previous acquisition, if its holder will still write after the expiry
}

// upTo returns a random duration in [1, most].
func (p *generator) upTo(most time.Duration) time.Duration {
	return 1 + time.Duration(p.r.Int64N(int64(most)))
}

func (p *generator) record(o history.Op) {
	o.Key = p.key
	p.h.Ops = append(p.h.Ops, o)
}

// op returns an operation on the lease of a, and advances the time to its end.
func (p *generator) op(a *history.Op, kind history.OpKind) history.Op {
	start := p.now + p.upTo(ms)
	p.now = start + p.upTo(ms)
	return history.Op{
		Client: a.Client, Kind: kind, Start: start, End: p.now, Token: a.Token, Fencing: a.Fencing,
		Outcome: history.Done,
	}
}

func (p *generator) lease() {
	p.number++
	p.fencing += 1 + p.r.Int64N(3)
	called := p.now + p.upTo(3*ms)
	p.now = called + p.upTo(2*ms)
	a := history.Op{
		Client: fmt.Sprintf("c%d", p.r.IntN(5)), Kind: history.OpAcquire, Start: called, End: p.now, Outcome: history.Done,
		Token: fmt.Sprintf("%s-%d", p.key, p.number), Fencing: p.fencing, TTL: 100 * ms, Until: called + 97*ms, Attempts: 1,
		Bound: 10 * ms,
	}
	if p.r.IntN(3) == 0 { // it waited for the previous lease to end
		a.Start, a.Attempts, a.Bound = max(0, a.Start-p.upTo(80*ms)), 2, 0
	}
	p.record(a)
	open := p.op(&a, history.OpOpen)
	open.Value, _ = p.register.Open(p.key, a.Token, a.Fencing)
	p.record(open)
	if p.stale != nil { // the previous holder writes after its lease
		late := p.op(p.stale, history.OpWrite)
		late.Value, late.Outcome = 1, history.Stale
		p.record(late)
		p.stale = nil
	}
	until := a.Until
	for p.r.IntN(3) == 0 {
		p.now += p.upTo(10 * ms)
		o := p.op(&a, history.OpExtend)
		o.TTL, o.Until = 100*ms, o.Start+97*ms
		until = o.Until
		p.record(o)
	}
	*p.value++
	write := p.op(&a, history.OpWrite)
	write.Value = *p.value
	p.register.Write(p.key, a.Token, a.Fencing, write.Value)
	p.record(write)
	add := p.op(&a, history.OpAdd)
	add.Value = *p.value
	p.ledger.Put(p.key, append(p.ledger.Read(p.key), add.Value))
	p.record(add)
	p.end(&a, until)
}

func (p *generator) end(a *history.Op, until time.Duration) {
	signal := func(at time.Duration) {
		p.record(history.Op{
			Client: a.Client, Kind: history.OpSignal, Start: a.End, End: at, Outcome: history.Lost, Token: a.Token, Until: until,
		})
	}
	switch p.r.IntN(3) {
	case 0:
		p.stale = a
		p.now = max(p.now, until)
		signal(until)
	default:
		o := p.op(a, history.OpRelease)
		o.Bound = 10 * ms
		p.record(o)
		signal(o.Start)
	}
}
