package scenario

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/internal/chaos/invariant"
	"github.com/lilith/distlock/internal/chaos/phrase"
	"github.com/lilith/distlock/internal/chaos/proxy"
	"github.com/lilith/distlock/internal/chaos/server"
)

// The nodes of the scenario failover. Further nodes are replicas, too.
const oldMaster, newMaster = 0, 1

var onlyOldMaster, onlyNewMaster = span{oldMaster, oldMaster + 1}, span{newMaster, newMaster + 1}

// failover promotes a replica while the old master still answers, as a planned failover or a partition does.
// A crash of the master loses the same writes: those that it has answered and not replicated.
//
// The master has as many replicas as MinReplicas, from one to eight. Without that setting, the
// scenario tries its own remedy with one replica and with two. The remedies are played side by
// side, because each may wait for a pause. Each write that the promoted replica lacks must fail,
// also when it is repeated.
//
// The TTL is at least a minute, and there is no restart guard. The replication is Redis's own only
// if the nodes are processes, and no Sentinel takes part. A run that is given two or more nodes
// leaves the scenario out, unless it is named or MinReplicas is set.
func failover(s *stage) {
	s.describe("a replica takes over from its master")
	switch {
	case s.setup.Existing:
		s.conclude(report.NotRun, "a run never fails over your servers", withProcesses)
	case s.setup.StartReplicated == nil:
		s.skip("independent masters have no replicas")
	case s.ctx.Err() != nil:
		s.miss("the run has ended")
	case s.setup.FailoverGuard > 0:
		s.guardedFailover()
	}
	// No lease expires during this play. A restart guard is no help: to a new client, the replica is old. These nodes are
	// too young to show that, so the actors have no guard. But they lack the recovery if the user's guard replaces it.
	s.cfg.NoRecovery = s.cfg.NoRecovery || s.cfg.RestartGuard > 0
	s.cfg.TTL, s.cfg.RestartGuard, s.cfg.MinReplicas = max(s.ttl, time.Minute, 10*s.cfg.NodeTimeout), 0, s.setup.MinReplicas
	s.startReplicated(1 + max(s.cfg.MinReplicas, 1))
	s.step("this attempt has a TTL of %v, and no restart guard", s.cfg.TTL)
	if s.cfg.MinReplicas == 0 && server.HasRecovery(s.cfg) {
		s.failoverWithRecovery()
	}
	holder, rival := s.enter("holder", onlyOldMaster, 0), s.enter("rival", onlyNewMaster, 0)
	held := make(map[string]*distlock.Handle)
	for _, key := range []string{"kept", "extended", "resumed", "completed"} {
		held[key] = holder.take(key)
	}
	held["shared"] = holder.take("shared", distlock.WithShared())
	if s.cfg.MinReplicas > 0 {
		holder.losesKeyBeforeConfirmation()
		const brief = time.Second
		renewed := holder.take("renewed", distlock.WithTTL(brief), distlock.WithAutoExtend())
		holder.getsNoHandOver(s.promote)
		latest := time.Now().Add(brief)
		rival.isRefused(held["kept"]) // This begins the new master's pause, which then passes during the next steps.
		holder.getsNothingConfirmed(held)
		// With a short node timeout, the calls above end before the first renewal is due.
		s.await(2*brief, func() bool { return !renewed.IsHeld() || renewed.ValidUntil().After(latest) })
		if renewed.ValidUntil().After(latest) {
			s.violated(invariant.OneHolder, "a renewal was accepted although the new master lacks it")
		}
	} else {
		s.promote()
		held["kept"] = holder.take("late")
	}
	s.followAll(newMaster)
	s.step("the old master becomes a replica of the new one")
	if s.cfg.MinReplicas > 0 {
		rival.isRefused(held["kept"])
		rival.isKeptOut(invariant.SafeSharing, []*distlock.Handle{held["shared"]})
		rival.take("late")
		s.pass("one holder: with MinReplicas %d, no call succeeded that the new master did not know of", s.cfg.MinReplicas)
	}
	second := rival.take("late")
	s.stillHeld(held["kept"])
	s.step("both hold %q now", second.Key())
	s.fence(held["kept"], second)
	s.needsReplicas("two holders at once")
}

// needsReplicas ends a play in which a failover has given a lock two holders.
func (s *stage) needsReplicas(harm string) {
	for replicas := range 2 { // with two, one of them goes on confirming
		remedied := *s.setup
		remedied.MinReplicas = 1 + replicas
		s.result.remedied, s.result.setting = append(s.result.remedied, &remedied), "MinReplicas"
	}
	s.result.remedied = append(s.result.remedied, s.setup.withFailoverGuard())
	s.conclude(report.NeedsSetting, harm, phrase.SetMinReplicas())
}

func (s *stage) startReplicated(nodes int) {
	var err error
	if s.cluster, err = s.setup.StartReplicated(nodes); err != nil {
		s.miss("the nodes did not start: %v", err)
	}
	s.followAll(oldMaster)
	s.began = time.Now()
}

func (s *stage) promote() {
	s.must(s.cluster.Follow(s.ctx, newMaster, newMaster), "the promotion")
	s.step("a replica is promoted; holder and any other replicas stay with the old master")
}

// getsNoHandOver checks that no lock passes to the next caller of the actor after the promotion. Only a young lease
// would, and only to a caller without a request in flight. So there are several, taken just before.
func (a *actor) getsNoHandOver(promote func()) {
	s := a.s
	var leases []*distlock.Handle
	var waiters []*job
	for i := range 3 {
		h := a.take(fmt.Sprint("handed over ", i))
		leases, waiters = append(leases, h), append(waiters, a.queue(withDo, h.Key()))
	}
	promote()
	s.sleep(20 * time.Millisecond)
	var releasing sync.WaitGroup
	for _, h := range leases {
		releasing.Go(func() { _ = h.Release(s.ctx) }) // only what the waiter gets matters
	}
	releasing.Wait()
	hasStarted := func(j *job) bool { return isClosed(j.started) }
	if s.await(100*time.Millisecond, func() bool { return slices.ContainsFunc(waiters, hasStarted) }) {
		s.violated(invariant.OneHolder, "a hand-over was accepted although the new master lacks it")
	}
	for _, j := range waiters {
		j.cancel()
	}
}

func (s *stage) followAll(master int) {
	for i := range s.cluster.Nodes {
		s.must(s.cluster.Follow(s.ctx, i, master), "the replication")
	}
}

// losesKeyBeforeConfirmation checks that replicas confirm no grant whose key is gone, as on a new master.
func (a *actor) losesKeyBeforeConfirmation() {
	s, key := a.s, a.s.cfg.KeyPrefix+"gone"
	a.setFate(func(r request) proxy.Fate {
		if slices.Contains(r.words, key) {
			_, _ = s.cluster.Nodes[oldMaster].Do(s.ctx, "del", key) // after a failure, the key is found below
		}
		return proxy.Forward
	})
	defer a.setFate(nil)
	if h, err := a.TryAcquire(s.ctx, "gone"); err == nil && !s.has(oldMaster, h) {
		s.violated(invariant.OneHolder,
			"an acquisition was accepted although its key was gone before the replicas confirmed it")
	}
}

// getsNothingConfirmed checks that no kind of write counts on a master that has lost a replica, also if it is repeated.
func (a *actor) getsNothingConfirmed(held map[string]*distlock.Handle) {
	s, longer := a.s, 2*a.s.cfg.TTL
	acquire := func(key string, opts ...distlock.Option) func(context.Context) error {
		by := s.enter(key, a.reaches, 0)
		by.trouble(proxy.Faults{LoseReplies: 1}) // so that the first grant is that of a copy
		return func(ctx context.Context) error {
			_, err := by.TryAcquire(ctx, key, opts...)
			return err
		}
	}
	info, err := held["resumed"].Detach()
	s.must(err, "Detach")
	// The answer to every other WAIT is lost, too.
	var waits atomic.Int64
	a.setFate(func(r request) proxy.Fate {
		if len(r.words) > 0 && strings.EqualFold(r.words[0], "wait") && waits.Add(1)%2 == 0 {
			return proxy.LoseReply
		}
		return proxy.Forward
	})
	calls := map[string]func(context.Context) error{
		"a grant":                   acquire("late"),
		"a grant to a reader":       acquire("late reader", distlock.WithShared()),
		"a permit":                  acquire("late permit", distlock.WithPermits(2)),
		"an extension":              func(ctx context.Context) error { return held["extended"].Extend(ctx, longer) },
		"the extension of a reader": func(ctx context.Context) error { return held["shared"].Extend(ctx, longer) },
		"a completion record":       func(ctx context.Context) error { return held["completed"].Complete(ctx, longer) },
		"Resume": func(ctx context.Context) error {
			_, err := a.Resume(ctx, info, distlock.WithTTL(longer))
			return err
		},
	}
	counted := make(chan string, 2*len(calls))
	var calling sync.WaitGroup
	for what, call := range calls {
		calling.Go(func() {
			for _, what := range []string{what, what + ", repeated,"} {
				// A call waits for replicas for half of its time, so it gets the answer that too few have confirmed.
				ctx, cancel := context.WithTimeout(s.ctx, s.cfg.NodeTimeout+time.Second/2)
				if call(ctx) == nil {
					counted <- what
				}
				cancel()
			}
		})
	}
	calling.Wait()
	if len(counted) > 0 {
		s.violated(invariant.OneHolder, "%s was accepted although the new master lacks it", <-counted)
	}
	s.step("holder can no longer acquire, extend or record a completion")
}
