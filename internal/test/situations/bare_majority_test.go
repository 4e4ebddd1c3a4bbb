//go:build integration && unix

package situations_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/chaos/stall"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
)

// This file kills a master of a quorum soon after contested votes, whose winners may have only a bare
// majority. All Lockers have an empty Config. Run it with -v to see the counts.

const (
	// lateAnswers is how long after a grant the test looks which masters the winner has. A call
	// returns at a majority, so its other requests may still be on their way at the grant.
	lateAnswers = 100 * time.Millisecond

	// shortWork ends before the first renewal of a lease.
	shortWork = 2 * time.Second

	// contenderWait lets a loser outwait the winner's work, and then a key that was not released.
	contenderWait = emptyConfigTTL + 15*time.Second

	// betweenKills separates the quorums of a test. If leases are lost, the losers keep trying for all
	// of their wait, and those of five quorums at once would overload a small machine.
	betweenKills = 15 * time.Second
)

// A contenderKind is a way to work under a lock. Its call calls work if it gets the lock, and then
// returns an error unless the lease has lasted.
type contenderKind struct {
	name      string
	afterKill []time.Duration // for which the winner works on; the rounds take turns
	runsOnce  bool
	call      func(ctx context.Context, l *distlock.Locker, key string, work func(*distlock.Handle)) error
}

// longWork outlasts the TTL in the long run, so only renewals without the dead master keep the lease.
var longWork = tier.Size(shortWork, emptyConfigTTL)

var contenderKinds = []contenderKind{
	// A short job must record its success. A long one that loses its lease is run again by a loser.
	{"Once", []time.Duration{shortWork, longWork}, true, func(ctx context.Context, l *distlock.Locker, key string, work func(*distlock.Handle)) error {
		return second(l.Once(ctx, key, time.Hour, func(ctx context.Context) error {
			work(distlock.FromContext(ctx))
			return context.Cause(ctx)
		}, distlock.WithWait(contenderWait)))
	}},
	{"Do", []time.Duration{longWork}, false, func(ctx context.Context, l *distlock.Locker, key string, work func(*distlock.Handle)) error {
		return l.Do(ctx, key, func(ctx context.Context) error {
			work(distlock.FromContext(ctx))
			return nil
		}, distlock.WithWait(contenderWait))
	}},
	{"unrenewed", []time.Duration{shortWork}, false, func(ctx context.Context, l *distlock.Locker, key string, work func(*distlock.Handle)) error {
		h, err := l.Acquire(ctx, key, distlock.WithWait(contenderWait))
		if err != nil {
			return err
		}
		work(h)
		defer func() { _ = h.Release(background) }() // The extension tells whether the lease has lasted.
		return h.Extend(ctx, 0)
	}},
}

// A contestedRound is the contest of three Lockers for one key.
type contestedRound struct {
	kind      contenderKind
	key       string
	afterKill time.Duration
	rivals    []*distlock.Handle // hold a minority of the masters until the grant, if the round is forced

	mu        sync.Mutex
	granted   time.Time
	isBare    bool          // the winner had no more masters than a majority
	hadVictim bool          // the master that dies was one of them
	untilKill time.Duration // from the grant
	runs      int
	working   int
	overlaps  int
	lost      error   // of the winner
	failures  []error // of the other contenders
}

// A doomedQuorum is a quorum whose rounds share the death of one master.
type doomedQuorum struct {
	t          *testing.T
	servers    []*redistest.Server
	victim     int
	observers  []redis.UniversalClient
	contenders []*distlock.Locker
	killed     chan struct{}
	calls      sync.WaitGroup
}

// With the tag long, the test has 200 rounds of each kind, and kills the master a second after the grants.
// Otherwise it leaves a busy machine more time, but still kills before the first renewal.
func TestTheWinnerOfAContestedVoteOutlastsTheDeathOfOneOfItsMasters(t *testing.T) {
	t.Parallel()
	kills, roundsPerKill, delay := tier.Size(1, 5), tier.Size(8, 40), tier.Size(5*time.Second, time.Second)
	for _, nodes := range []int{3, 5} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			t.Parallel()
			quorums := make([]*doomedQuorum, kills)
			for i := range quorums {
				quorums[i] = &doomedQuorum{t: t, servers: redistest.StartN(t, nodes), victim: i % nodes, killed: make(chan struct{})}
			}
			// With old servers, the rule for restarted nodes has no part in the result.
			time.Sleep(tier.Size(0, settledAge))
			var rounds []*contestedRound
			for i, q := range quorums {
				if i > 0 {
					time.Sleep(betweenKills)
				}
				rounds = append(rounds, q.play(roundsPerKill, delay)...)
			}
			for _, q := range quorums {
				q.calls.Wait()
			}
			for _, kind := range contenderKinds {
				judgeRounds(t, kind, rounds)
			}
		})
	}
}

// play starts n rounds of each kind, and kills the victim after the delay. The calls go on after it returns.
func (q *doomedQuorum) play(n int, delay time.Duration) []*contestedRound {
	for _, s := range q.servers {
		s.OutlastPause()
	}
	q.observers = redistest.Clients(q.servers)
	for range 3 {
		l := newLocker(q.t, distlock.Config{}, redistest.Clients(q.servers)...)
		require.NoError(q.t, lockOnce(l, "warm-up"))
		q.contenders = append(q.contenders, l)
	}
	rounds := q.newRounds(n)
	q.t.Cleanup(q.calls.Wait) // The test's context ends the calls after a failure.

	// The open contests come first, because a split vote takes a backoff to decide. That would delay the
	// kill for the forced rounds, which are the ones that are sure to need a repair in time.
	for _, isForced := range []bool{false, true} {
		decided, started := make(chan struct{}, len(rounds)), 0
		for i, r := range rounds {
			if (len(r.rivals) > 0) == isForced {
				q.start(r, i, decided)
				started++
			}
		}
		await(q.t, "each round has a winner", func() bool { return len(decided) == started })
	}
	stalls := stall.Start()
	time.Sleep(delay - lateAnswers)
	stalls.Stop()
	if stalls.Worst() > lateAnswers { // The winners get back the time that a busy machine has taken from them.
		time.Sleep(min(stall.Allowance(stalls.Worst()), shortWork))
	}
	q.servers[q.victim].Kill()
	for _, r := range rounds {
		r.update(func() { r.untilKill = time.Since(r.granted) })
	}
	close(q.killed)
	return rounds
}

// newRounds forces a bare majority in three of four rounds. In these, a rival has come first to the
// largest minority of the masters, which never includes the victim.
func (q *doomedQuorum) newRounds(n int) (rounds []*contestedRound) {
	var rivals []*distlock.Locker
	for i, s := range q.servers {
		if i != q.victim {
			rivals = append(rivals, newLocker(q.t, distlock.Config{}, s.Client()))
		}
	}
	for i := range n {
		for _, kind := range contenderKinds {
			r := &contestedRound{kind: kind, key: fmt.Sprint(kind.name, ":", i), afterKill: kind.afterKill[i/4%len(kind.afterKill)]}
			for j := 0; i%4 != 0 && j < len(q.servers)/2; j++ {
				h, err := rivals[(i+j)%len(rivals)].WaitForLock(background, r.key, testTimeout)
				require.NoError(q.t, err)
				r.rivals = append(r.rivals, h)
			}
			rounds = append(rounds, r)
		}
	}
	return rounds
}

func (r *contestedRound) update(change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change()
}

// start lets the contenders call, and sends to decided once the winner is known and the rivals have
// left. In an open contest all call together. In a forced round one calls first, and the others once
// it has won. The losers of Once wait for the result of the job. Other losers give up at the grant.
func (q *doomedQuorum) start(r *contestedRound, number int, decided chan<- struct{}) {
	won := make(chan struct{})
	contexts, giveUp := make([]context.Context, len(q.contenders)), make([]context.CancelFunc, len(q.contenders))
	for i := range q.contenders {
		contexts[i], giveUp[i] = context.WithCancel(q.t.Context())
	}
	win := func(winner int, h *distlock.Handle) {
		for i := range giveUp {
			if i != winner && !r.kind.runsOnce {
				giveUp[i]()
			}
		}
		close(won)
		q.observe(r, h)
		decided <- struct{}{}
		awaitOrEnd(contexts[winner], q.killed)
		work, cancel := context.WithTimeout(contexts[winner], r.afterKill)
		defer cancel()
		awaitOrEnd(work, h.Done())
	}
	for i, l := range q.contenders {
		q.calls.Go(func() {
			ctx, isWinner := contexts[i], false
			if len(r.rivals) > 0 && i != number/len(contenderKinds)%len(q.contenders) {
				awaitOrEnd(ctx, won)
			}
			err := r.kind.call(ctx, l, r.key, func(h *distlock.Handle) {
				isWinner = r.enter()
				defer r.update(func() { r.working-- })
				if isWinner {
					win(i, h)
				}
			})
			r.update(func() {
				if isWinner {
					r.lost = err
				} else if err != nil && ctx.Err() == nil {
					r.failures = append(r.failures, err)
				}
			})
		})
	}
}

func awaitOrEnd(ctx context.Context, event <-chan struct{}) {
	select {
	case <-event:
	case <-ctx.Done():
	}
}

// enter counts a holder, and reports whether it is the first of the round.
func (r *contestedRound) enter() (isWinner bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.runs++
	r.overlaps += min(r.working, 1)
	r.working++
	if r.runs == 1 {
		r.granted = time.Now()
	}
	return r.runs == 1
}

// observe records which masters have the winner's key. Then the rivals give up, as after a lost vote.
func (q *doomedQuorum) observe(r *contestedRound, winner *distlock.Handle) {
	time.Sleep(lateAnswers)
	var masters []int
	for i, c := range q.observers {
		if strings.Contains(c.Get(q.t.Context(), r.key).Val(), winner.Token()) {
			masters = append(masters, i)
		}
	}
	r.update(func() { r.isBare, r.hadVictim = len(masters) == len(q.servers)/2+1, slices.Contains(masters, q.victim) })
	for _, h := range r.rivals {
		assert.NoError(q.t, whenAvailable(func() error { return h.Release(background) }))
	}
}

// judgeRounds prints and checks the counts of the rounds of one kind, whose calls have all ended.
func judgeRounds(t *testing.T, kind contenderKind, rounds []*contestedRound) {
	var bare, bareByChance, exposed, repeated, overlaps int
	var lost, failures []error
	var untilKill []time.Duration
	for _, r := range rounds {
		if r.kind.name != kind.name {
			continue
		}
		if r.isBare {
			bare++
		}
		if r.isBare && len(r.rivals) == 0 {
			bareByChance++
		}
		if r.isBare && r.hadVictim {
			exposed++
		}
		if kind.runsOnce && r.runs > 1 {
			repeated++
		}
		if r.lost != nil {
			lost = append(lost, r.lost)
		}
		overlaps += r.overlaps
		failures, untilKill = append(failures, r.failures...), append(untilKill, r.untilKill)
	}
	slices.Sort(untilKill)
	n := len(untilKill)
	t.Logf("%s: %d rounds, %d with a bare majority (%d unforced), %d of which needed the dead master; "+
		"killed %.1f to %.1f s after the grant, median %.1f s; %d leases lost, %d jobs ran twice, %d overlaps, %d other calls failed",
		kind.name, n, bare, bareByChance, exposed, untilKill[0].Seconds(), untilKill[n-1].Seconds(), untilKill[n/2].Seconds(),
		len(lost), repeated, overlaps, len(failures))

	assert.GreaterOrEqual(t, exposed, n/2, "%s: too few winners had a bare majority with the dead master", kind.name)
	assert.Zero(t, repeated, "%s: jobs that ran twice", kind.name)
	assert.Zero(t, overlaps, "%s: overlaps of two holders", kind.name)
	if len(lost) > 0 {
		t.Errorf("%s: %d leases were lost, the first with: %v", kind.name, len(lost), lost[0])
	}
	if len(failures) > 0 {
		t.Errorf("%s: %d calls of the losers failed, the first with: %v", kind.name, len(failures), failures[0])
	}
}
