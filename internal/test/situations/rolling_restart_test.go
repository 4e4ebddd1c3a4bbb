//go:build integration && unix

package situations_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/chaos/stall"
	"github.com/lilith/distlock/internal/recovery"
	"github.com/lilith/distlock/internal/rig/redisserver"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
)

// This file restarts the masters of a quorum one at a time, and counts what that costs programs with
// an empty Config. Run it with -v to see the counts.

const (
	// emptyConfigTTL is the TTL of a Locker with an empty Config.
	emptyConfigTTL = 30 * time.Second

	// settledAge is the age from which no Locker takes a server for one that has just restarted.
	settledAge = emptyConfigTTL + 2*time.Second

	// callInterval gives each kind of caller ten calls a second.
	callInterval = 100 * time.Millisecond

	// The calls begin leadIn before the first node stops, and end leadOut after the last one is back.
	// So even the fastest restart is judged by over 100 calls of each kind, and each renewed lease
	// has a renewal after the restart.
	leadIn  = time.Second
	leadOut = 10 * time.Second
)

// A rollingCase is a quorum and the pace of its restart.
type rollingCase struct {
	nodes       int
	persistence string        // a key of persistenceArgs
	downtime    time.Duration // of each node
	age         time.Duration // of the servers when the first one stops
}

var persistenceArgs = map[string][]string{
	"snapshots":        {"--save", redisserver.StockSavePoints},
	"append-only file": durable,
}

func rollingCases() (cases []rollingCase) {
	for _, age := range []time.Duration{6 * time.Second, settledAge} {
		for _, downtime := range []time.Duration{3 * time.Second, 0} {
			for _, nodes := range []int{3, 5} {
				for _, persistence := range []string{"snapshots", "append-only file"} {
					cases = append(cases, rollingCase{nodes, persistence, downtime, age})
				}
			}
		}
	}
	return cases
}

// With the tag long, the test has all cases, and a deadline of a second. Otherwise it plays two cases
// with a deadline that only an outage reaches.
func TestARollingRestartOfAQuorumFailsAtMostOnePercentOfTheCallsAndNoLease(t *testing.T) {
	// The test is not parallel, because its load would disturb the other tests, and theirs would fail its calls.
	cases := rollingCases()
	// A case needs up to a third of a processor, mostly for the connections of its new processes. With
	// more cases at a time, a shared machine would fail calls by itself.
	turns := make(chan struct{}, max(2, runtime.GOMAXPROCS(0)))
	for _, c := range tier.Size(cases[:2], cases) {
		t.Run(fmt.Sprintf("%d nodes, %s, down for %v, %v old", c.nodes, c.persistence, c.downtime, c.age), func(t *testing.T) {
			t.Parallel()
			// Old servers age while other cases play. Young ones must not start before their turn.
			var servers []*redistest.Server
			if c.age == settledAge {
				servers = redistest.StartN(t, c.nodes, persistenceArgs[c.persistence]...)
				time.Sleep(c.age)
			}
			turns <- struct{}{}
			defer func() { <-turns }()
			if servers == nil {
				servers = redistest.StartN(t, c.nodes, persistenceArgs[c.persistence]...)
				time.Sleep(c.age - leadIn)
			}

			u := startQuorumUsers(t, servers, tier.Size(testTimeout, time.Second))
			time.Sleep(leadIn)
			for i := range servers {
				u.restart(i, c.downtime)
			}
			time.Sleep(leadOut)
			if c.downtime == 0 { // The nodes pause together, as they would after a power failure.
				u.deadlines.excused = int(recovery.Pause / callInterval)
			}
			// TryDo has no retry, and go-redis repeats a dial error for up to a second after the node is back. If the next node
			// stops in that second, a plain lock fails too.
			u.tryDos.excused = 3
			u.finish(1)
		})
	}
}

// A callCount counts the calls of one kind. The mutex of quorumUsers guards it.
type callCount struct {
	kind          string
	calls, failed int
	excused       int           // so many failures are not judged
	longest       time.Duration // until a call had its lock, or failed
	firstErr      error
}

// quorumUsers are the programs that use a quorum during its restart. Each has Lockers and clients of
// its own, so that none profits from what another has learnt about the nodes.
type quorumUsers struct {
	t       *testing.T
	servers []*redistest.Server

	stalls  *stall.Meter
	running context.Context // ends when no further call may begin
	stop    context.CancelFunc
	wg      sync.WaitGroup

	jobs              []*endingJob // one for each server
	deadlines, tryDos *callCount
	allUpSince        atomic.Pointer[time.Time] // nil while a server is down

	mu              sync.Mutex
	counts          []*callCount
	holders         map[string]int // by key
	lost            []error
	overlaps, skips int
}

// An endingJob is a process that releases its lock and exits while a node is down. With persistence,
// that node comes back with a key that nobody holds and that nobody will remove.
type endingJob struct {
	key      string
	end      chan struct{}
	released atomic.Bool
}

// startQuorumUsers takes the leases that outlast the restart, and starts the callers. deadline is
// that of the callers that have one.
func startQuorumUsers(t *testing.T, servers []*redistest.Server, deadline time.Duration) *quorumUsers {
	u := &quorumUsers{t: t, servers: servers, stalls: stall.Start(), holders: make(map[string]int)}
	u.running, u.stop = context.WithCancel(t.Context())
	defer t.Cleanup(func() { // This must run before the clean-up of the Lockers, also after a failure.
		u.stop()
		u.wg.Wait()
		u.stalls.Stop()
	})
	u.holdLeases()
	for i := range servers {
		u.startJob(fmt.Sprint("job:", i))
	}
	u.callWithDeadline(deadline)
	u.callFromNewProcesses()
	u.callForBusyKey()
	u.tryFreeKey()
	u.tryKeysOfEndedJobs()
	return u
}

func (u *quorumUsers) locker() *distlock.Locker {
	return newLocker(u.t, distlock.Config{}, redistest.Clients(u.servers)...)
}

// asProcess calls f with a new Locker on new clients, and then closes them all.
func (u *quorumUsers) asProcess(f func(*distlock.Locker)) {
	clients := make([]redis.UniversalClient, len(u.servers))
	for i, s := range u.servers {
		clients[i] = redis.NewClient(&redis.Options{Addr: s.Addr()})
		defer clients[i].Close()
	}
	l, err := lockerOn(distlock.Config{}, clients...)
	if assert.NoError(u.t, err) {
		defer l.Close()
		f(l)
	}
}

func (u *quorumUsers) update(change func()) {
	u.mu.Lock()
	defer u.mu.Unlock()
	change()
}

// occupy counts a holder of key until leave is called, and an overlap if the key has another holder.
func (u *quorumUsers) occupy(key string) (leave func()) {
	u.update(func() {
		u.holders[key]++
		if u.holders[key] > 1 {
			u.overlaps++
		}
	})
	return func() { u.update(func() { u.holders[key]-- }) }
}

// noteLoss counts a lost lease, unless err is nil.
func (u *quorumUsers) noteLoss(key string, err error) {
	if err != nil {
		u.update(func() { u.lost = append(u.lost, fmt.Errorf("%s: %w", key, err)) })
	}
}

// holdLeases holds a lease of Lead, one of Do and an unrenewed one, while a rival keeps trying their keys.
func (u *quorumUsers) holdLeases() {
	granted := make(chan struct{}, 3)
	// keep ends with an extension, which fails for a lease that has lost its majority unnoticed.
	keep := func(h *distlock.Handle) {
		defer u.occupy(h.Key())()
		granted <- struct{}{}
		select {
		case <-h.Done():
			u.noteLoss(h.Key(), h.Err())
		case <-u.running.Done():
			u.noteLoss(h.Key(), whenAvailable(func() error { return h.Extend(background, 0) }))
		}
	}
	leader, worker, holder, rival := u.locker(), u.locker(), u.locker(), u.locker()
	ctx := u.t.Context()
	u.wg.Go(func() {
		term, cancel := context.WithCancel(ctx)
		defer cancel()
		_ = leader.Lead(term, "lead", func(ctx context.Context) error { // keep counts a loss.
			defer cancel() // Lead would otherwise begin another term after a loss.
			keep(distlock.FromContext(ctx))
			return nil
		})
	})
	u.wg.Go(func() {
		_ = worker.Do(ctx, "do", func(ctx context.Context) error { // keep counts a loss.
			keep(distlock.FromContext(ctx))
			return nil
		}, distlock.WithWait(testTimeout))
	})
	h, err := holder.WaitForLock(ctx, "unrenewed", testTimeout, distlock.WithTTL(10*time.Minute))
	require.NoError(u.t, err)
	u.wg.Go(func() { keep(h) })
	await(u.t, "all leases are granted", func() bool { return len(granted) == cap(granted) })

	keys := []string{"lead", "do", "unrenewed"}
	u.every(3*callInterval, func(i int) {
		key := keys[i%len(keys)]
		if h, err := rival.TryAcquire(ctx, key); err == nil {
			u.occupy(key)()
			_ = h.Release(background) // Only the grant matters.
		}
	})
}

func (u *quorumUsers) startJob(key string) {
	job := &endingJob{key: key, end: make(chan struct{})}
	u.jobs = append(u.jobs, job)
	granted := make(chan error, 1)
	u.wg.Go(func() {
		defer close(granted)
		u.asProcess(func(l *distlock.Locker) {
			h, err := l.WaitForLock(u.running, key, testTimeout, distlock.WithAutoExtend())
			granted <- err
			if err != nil {
				return
			}
			select {
			case <-job.end:
			case <-u.running.Done():
			}
			err = h.Release(background)
			job.released.Store(err == nil)
			if errors.Is(err, distlock.ErrLost) {
				u.noteLoss(key, err)
			}
		})
	})
	require.NoError(u.t, <-granted)
}

// hasStalled reports whether the machine has delayed this process for long enough to fail a call.
func (u *quorumUsers) hasStalled() bool { return stall.Allowance(u.stalls.Worst()) > time.Second }

// every calls f at each interval until the users stop. It skips the ticks that pass while f runs. It
// also ends after a stall, because further calls would pile up and starve the rest of the test.
func (u *quorumUsers) every(interval time.Duration, f func(i int)) {
	u.wg.Go(func() {
		ticks := time.NewTicker(interval)
		defer ticks.Stop()
		for i := 0; u.running.Err() == nil && !u.hasStalled(); i++ {
			f(i)
			<-ticks.C
		}
	})
}

func (u *quorumUsers) newCount(kind string) *callCount {
	c := &callCount{kind: kind}
	u.update(func() { u.counts = append(u.counts, c) })
	return c
}

// call counts one call of the library, which do makes with the given context and work.
func (u *quorumUsers) call(c *callCount, key string, deadline time.Duration, do func(context.Context, func(context.Context) error) error) {
	ctx, cancel := context.WithTimeout(u.t.Context(), deadline)
	defer cancel()
	began, ran := time.Now(), false
	var waited time.Duration
	err := do(ctx, func(context.Context) error {
		defer u.occupy(key)()
		ran, waited = true, time.Since(began)
		time.Sleep(callInterval / 2) // Half of the time, a node stops while this lock is held.
		return nil
	})
	if !ran {
		waited = time.Since(began)
	}
	if errors.Is(err, distlock.ErrLost) {
		u.noteLoss(key, err)
	}
	u.update(func() {
		c.calls++
		c.longest = max(c.longest, waited)
		switch {
		case ran:
		case err == nil:
			u.skips++
		default:
			c.failed++
			if c.firstErr == nil {
				c.firstErr = err
			}
		}
	})
}

// do counts a call of Locker.Do.
func (u *quorumUsers) do(c *callCount, l *distlock.Locker, key string, deadline time.Duration, opts ...distlock.Option) {
	u.call(c, key, deadline, func(ctx context.Context, work func(context.Context) error) error {
		return l.Do(ctx, key, work, opts...)
	})
}

// callWithDeadline plays a service. Like the two callers below, it does not wait for a call before it
// begins the next one, because an outage would then count as only a few calls.
func (u *quorumUsers) callWithDeadline(deadline time.Duration) {
	c, l := u.newCount(fmt.Sprint("deadline of ", deadline)), u.locker()
	u.deadlines = c
	u.every(callInterval, func(i int) {
		u.wg.Go(func() { u.do(c, l, fmt.Sprint("request:", i), deadline) })
	})
}

// callFromNewProcesses plays processes that make one call, with the retries of an empty Config.
func (u *quorumUsers) callFromNewProcesses() {
	c := u.newCount("new processes")
	u.every(callInterval, func(i int) {
		u.wg.Go(func() {
			u.asProcess(func(l *distlock.Locker) { u.do(c, l, fmt.Sprint("process:", i), testTimeout) })
		})
	})
}

// callForBusyKey lets four Lockers ask for one key at the same moment, so that three have to wait.
func (u *quorumUsers) callForBusyKey() {
	c, lockers := u.newCount("one busy key"), []*distlock.Locker{u.locker(), u.locker(), u.locker(), u.locker()}
	wait := distlock.WithWait(tier.Size(testTimeout, 5*time.Second))
	u.every(time.Duration(len(lockers))*callInterval, func(int) {
		for _, l := range lockers {
			u.wg.Go(func() { u.do(c, l, "busy", testTimeout, wait) })
		}
	})
}

// tryFreeKey calls TryDo for a key that only it uses. It makes one call at a time, so each skip is wrong.
func (u *quorumUsers) tryFreeKey() {
	u.tryDos = u.newCount("TryDo")
	l := u.locker()
	u.every(callInterval, func(int) {
		u.call(u.tryDos, "free", testTimeout, func(ctx context.Context, work func(context.Context) error) error {
			return second(l.TryDo(ctx, "free", work))
		})
	})
}

// tryKeysOfEndedJobs counts the skips of TryDo for a key that one node has kept, while all nodes are up. Beside a node that is
// down, nobody can tell such a key from a lease. The call may also fail, because a snapshot does not count beside a refusal.
func (u *quorumUsers) tryKeysOfEndedJobs() {
	const reconnectTime = 2 * time.Second
	l := u.locker()
	u.every(callInterval, func(i int) {
		job, since := u.jobs[i%len(u.jobs)], u.allUpSince.Load()
		if !job.released.Load() || since == nil || time.Since(*since) < reconnectTime {
			return
		}
		ran, err := l.TryDo(u.running, job.key, func(context.Context) error { return nil })
		if !ran && err == nil && u.allUpSince.Load() == since {
			u.update(func() { u.skips++ })
		}
	})
}

// restart restarts server i, and returns as soon as it answers PING.
func (u *quorumUsers) restart(i int, downtime time.Duration) {
	u.allUpSince.Store(nil)
	defer func() { u.allUpSince.Store(new(time.Now())) }()
	u.servers[i].RestartCleanly(func() {
		close(u.jobs[i].end)
		time.Sleep(downtime)
	})
}

// finish stops the users and prints their counts. It fails the test if more than percent of the calls
// of a kind have failed, or if there was a lost lease, an overlap or a skip.
// If the machine has stalled for long enough to fail a call, only overlaps are judged.
func (u *quorumUsers) finish(percent int) {
	u.stop()
	u.wg.Wait()
	var report strings.Builder
	for _, c := range u.counts {
		fmt.Fprintf(&report, "%s: %d of %d failed, longest wait %.1f s; ", c.kind, c.failed, c.calls, c.longest.Seconds())
	}
	u.t.Logf("%s%d leases lost, %d overlaps, %d skips; longest stall %.2f s",
		&report, len(u.lost), u.overlaps, u.skips, u.stalls.Worst().Seconds())

	assert.Zero(u.t, u.overlaps, "overlaps of two holders")
	if u.hasStalled() {
		u.t.Skip("inconclusive: the machine is too busy for these counts to say anything about the library")
	}
	for _, c := range u.counts {
		// TryDo makes only one attempt, which a busy machine can fail.
		isJudged := tier.Long || c != u.tryDos
		isTooMany := isJudged && 100*(c.failed-c.excused) > percent*c.calls
		if isTooMany || c.failed == c.calls {
			u.t.Errorf("%s: %d of %d calls failed, the first with: %v", c.kind, c.failed, c.calls, c.firstErr)
		}
	}
	assert.NoError(u.t, errors.Join(u.lost...), "lost leases")
	assert.Zero(u.t, u.skips, "skips of TryDo for a key that nobody held")
}
