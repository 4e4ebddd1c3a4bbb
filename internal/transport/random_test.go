package transport

import (
	"io"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// These tests give the oracle and the new rules the same random lanes. Most values are on a boundary of a rule, or
// one unit beside it. DISTLOCK_SEQUENCES sets their number.

type dice struct{ *rand.Rand }

func oneOf[T any](d dice, values ...T) T { return values[d.IntN(len(values))] }

func near[T ~int | ~int64](d dice, values ...T) T {
	return max(oneOf(d, values...)+T(oneOf(d, -1, 0, 0, 1)), 0)
}

func (d dice) oneIn(n int) bool { return d.IntN(n) == 0 }

// span returns a time from 1 µs to about a minute.
func (d dice) span() time.Duration {
	return time.Duration(1+d.IntN(8)) * time.Microsecond << d.IntN(24)
}

type randomPools struct {
	Server
	main, pipelines int
	timeout         time.Duration
	stats           redis.PoolStats
}

func (p *randomPools) poolSizes() (int, int)       { return p.main, p.pipelines }
func (p *randomPools) readTimeout() time.Duration  { return p.timeout }
func (p *randomPools) poolStats() *redis.PoolStats { return &p.stats }

// eachSequence calls step many times for each of many new lanes.
func eachSequence(t *testing.T, step func(d dice, l *oldLane, now instant) (instant, error)) {
	const steps = 24
	sequences, err := strconv.Atoi(os.Getenv("DISTLOCK_SEQUENCES"))
	if err != nil {
		sequences = 20_000
	}
	for seed := range sequences {
		d := dice{rand.New(rand.NewPCG(uint64(seed), 1))}
		client := &Client{Kind: oneOf(d, Plain, Plain, Plain, Cluster, Unknown), Settings: Settings{ReadTimeout: defaultReadTimeout}}
		s := New(client, Options{NoPipelining: d.oneIn(4), Confirms: d.oneIn(3), InQuorum: d.oneIn(4)})
		to := route{confirms: d.oneIn(6)}
		if !d.oneIn(10) {
			to.server = &randomPools{
				main: oneOf(d, 1, 2, 3, 6, 20, 40), pipelines: oneOf(d, 0, 1, 10, 10),
				timeout: oneOf(d, -1, 0, time.Second, 3*time.Second, 5*time.Second, 30*time.Second),
			}
		}
		l, now := &oldLane{newLane(s, to), &oldWindow{size: oldFirstWindow}}, oneOf(d, 0, time.Hour)
		for i := range steps {
			if now, err = step(d, l, now); err != nil {
				t.Fatalf("sequence %d, step %d: %v", seed, i, err)
			}
		}
	}
	t.Logf("%d sequences of %d steps", sequences, steps)
}

func (l *oldLane) request(d dice, now instant) *Request {
	return &Request{
		sender: l.sender, lane: l.lane, sentAt: now, since: now,
		Timeout: oneOf(d, time.Millisecond, 200*time.Millisecond), Patience: oneOf(d, 0, time.Second, time.Minute),
	}
}

// fillQueue queues renewals with the given ends of their leases, so many of each, and then other requests.
func (l *oldLane) fillQueue(d dice, now instant, ends [2]instant, renewals [2]int, length int) {
	l.queue = l.queue[:0]
	for i, end := range [2]instant{min(ends[0], ends[1]), max(ends[0], ends[1])} {
		r := l.request(d, now)
		r.sentAt, r.isUnawaited = min(now, end-1), d.oneIn(20)
		r.LeaseLeft = end - r.sentAt
		for range renewals[i] {
			l.queue = append(l.queue, r)
		}
	}
	for other := l.request(d, now); len(l.queue) < length; {
		l.queue = append(l.queue, other)
	}
}

// answer ends a random flight.
func answer(d dice, l *oldLane, now instant) (instant, error) {
	w := l.window
	requests := max(near(d, 1, 2, 4, 8, 16, 64, 128), 1)
	answered := max(requests, near(d, 0, 0, 8, w.size, w.size/4, 2*requests))
	pace := w.usualPace * time.Duration(answered)
	callersTime := near(d, 0, 0, w.callersTime, w.callersTime, 2*w.distance, 8*time.Second, d.span())
	target := w.target()
	roundTrip := near(d, target, target*9/8, 2*target, w.detour*2/3, w.distance, w.distance*3/2, target/4, target/2, w.roundTrip,
		pace, pace*5/4, pace*5/2, 2*pace, 3*pace, 4*pace, target*time.Duration(answered)/time.Duration(w.size), d.span())
	roundTrip = min(roundTrip, time.Hour)
	since := near(d, now, now, now, w.detourAt, w.lateAt, now-roundTrip)
	now = max(now, since+roundTrip)

	f := &flight{lane: l.lane, since: since, isWritten: !d.oneIn(10), callersTime: callersTime}
	f.answeredBefore, f.backlog = w.answered+requests-answered, max(requests, near(d, 0, 8, w.size))
	for r := l.request(d, now); len(f.requests) < requests; {
		f.requests = append(f.requests, r)
	}
	l.flights, l.lastAttemptAt = nil, near(d, now, now, now-w.callersTime, 0)
	leaseEnd := now + near(d, 4*roundTrip, 4*roundTrip-2, 3*roundTrip, roundTrip, d.span()) - oneOf(d, 0, 0, 0, time.Second)
	l.fillQueue(d, now, [2]instant{leaseEnd, now + time.Hour}, [2]int{d.IntN(2), d.IntN(2)}, near(d, 0, 8-f.backlog, 50, w.size))
	var err error
	if d.oneIn(12) {
		err = oneOf[error](d, os.ErrDeadlineExceeded, io.EOF, redis.Nil, &ReplicasError{})
	}
	return now, l.compareRecord(f, err, now)
}

func TestTheWindowAgreesWithTheOracle(t *testing.T) { eachSequence(t, answer) }

// shuffle gives the lane random flights, pools and times. Now and then it gets an answer, which changes the window.
func shuffle(d dice, l *oldLane, now instant, flights int) (instant, error) {
	if d.oneIn(2) {
		var err error
		if now, err = answer(d, l, now); err != nil {
			return now, err
		}
	}
	w := l.window
	now += time.Minute
	l.answeredAt = oneOf[instant](d, 1, 1, 1, 1, 1, 0) * (now - near(d, 0, time.Millisecond, 2*w.quickest, 5*time.Millisecond, d.span()))
	l.answeredAt = max(l.answeredAt, 0)
	l.probedAt, l.nextProbeAt = near(d, 0, l.answeredAt, l.answeredAt-w.roundTrip, now), now+d.span()-d.span()
	l.flights, l.calls = nil, near(d, 0, flights, 12)
	for range flights {
		r := l.request(d, now)
		if !d.oneIn(3) {
			r.LeaseLeft = near(d, time.Hour, time.Hour, time.Hour, time.Second, 2*time.Second, 3*time.Second)
		}
		age := near(d, 0, 0, 0, 0, 5*time.Millisecond)
		if len(l.flights) == 0 && !d.oneIn(3) {
			age = near(d, r.Timeout, 2*w.roundTrip, time.Second, 2*time.Second, 5*time.Second, min(l.readTimeout, time.Minute), d.span())
		}
		f := &flight{lane: l.lane, requests: []*Request{r}, since: now - age, timeout: r.Timeout, isWritten: !d.oneIn(5)}
		l.flights = append(l.flights, f)
	}
	l.sender.connecting.Store(int64(d.IntN(3)))
	if p, is := l.server.(*randomPools); is {
		fill := func(size int) (total, idle uint32) {
			all := min(near(d, 0, size*2/3, size, size, d.IntN(size+1)), size)
			return uint32(all), uint32(min(near(d, 0, 1, all, d.IntN(all+1)), all))
		}
		p.stats = redis.PoolStats{PendingRequests: uint32(oneOf(d, 0, 0, 0, 1)), PipelineStats: zeroLike(p.stats.PipelineStats)}
		p.stats.TotalConns, p.stats.IdleConns = fill(p.main)
		p.stats.PipelineStats.TotalConns, p.stats.PipelineStats.IdleConns = fill(p.pipelines)
	}
	return now, nil
}

func TestTheRoundsAgreeWithTheOracle(t *testing.T) {
	eachSequence(t, func(d dice, l *oldLane, now instant) (instant, error) {
		now, err := shuffle(d, l, now, 1+d.IntN(2))
		if err != nil {
			return now, err
		}
		leaseEnd := now + near(d, time.Second, 2*time.Second, 4*time.Second, d.span())
		l.fillQueue(d, now, [2]instant{leaseEnd, now + time.Hour}, [2]int{d.IntN(2), d.IntN(2)}, d.IntN(3))
		return now, l.compareRound(l.planRound(now), now)
	})
}

func TestTheRoomAgreesWithTheOracle(t *testing.T) {
	eachSequence(t, func(d dice, l *oldLane, now instant) (instant, error) {
		now, err := shuffle(d, l, now, min(near(d, 0, 1, 1, 1, 3, 8, l.share()/2, l.share()), 24))
		if err != nil {
			return now, err
		}
		w := l.window
		if d.oneIn(4) { // Answers rarely hit this boundary.
			w.quickest = near(d, 500*time.Microsecond, time.Microsecond)
			l.lane.window.Quickest = w.quickest
		}
		l.inFlight = min(len(l.flights), 1) * max(len(l.flights), near(d, 1, 4, 8, 12, w.size/2, w.size-4, w.size, 2*w.size))
		renewals := [2]int{near(d, 0, 0, 1, 4, w.size/2, w.size-l.inFlight), near(d, 0, 0, 0, 1, w.size)}
		urgent := 2 * time.Duration(2+(renewals[0]+renewals[1])/w.size) * w.roundTrip
		ends := [2]instant{now + near(d, w.roundTrip, urgent, 0), now + near(d, urgent, time.Hour)}
		l.fillQueue(d, now, ends, renewals, near(d, 0, 1, l.inFlight/3, 200))
		room, _ := l.lane.room(now)
		return now, l.compareRoom(room, now)
	})
}
