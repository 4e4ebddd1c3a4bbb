package quorum

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/recovery"
)

// This file applies the rules of package recovery to rounds. For a holder, it has PollServers and
// Restore. An attempt that meets a restarted node can go five ways:
//
//   - The other nodes are a majority. The lock is won, and a node in its pause gets the key by a
//     repair (repairPaused).
//   - All nodes grant. The lock is won, because a node that still had a lease would have refused. The
//     round waits for the last nodes to find that out (needsPendingNodes).
//   - Some node does not grant, and the majority needs a node that may have lost the lock. Its grant
//     becomes an abstention, and the attempt fails (discountRestarted).
//   - A majority needs a paused node that has loaded data, and only a minority pauses. That node is
//     asked again, and grants at once (askExempt).
//   - A majority needs any other paused node. The result tells the caller how long to wait before it
//     asks again (pauseUntilMajority, or else longestPause).
//
// The caller of a method of round in this file must hold the round's mutex, unless round.wait has
// returned or the method says otherwise.

// PollServers implements [backend.Store].
func (s *Store) PollServers(req backend.WatchRequest) {
	for _, n := range s.nodes {
		n.PollServers(&req)
	}
}

// Restore implements [backend.Store].
//
// A node agrees if it still has the key, or takes it back. Unlike a repaired node, a restored one
// counts towards the majority, so a lease can survive the restart of all nodes.
func (s *Store) Restore(ctx context.Context, req backend.RestoreRequest) backend.RestoreResult {
	if !s.canRestore(req.Key) {
		return backend.RestoreResult{}
	}
	// req.Denial is empty unless the restoration follows a release or a completion that was denied. It
	// then has the outcome of that request on each node. A node that has carried the request out did
	// have the lease, so it counts as agreeing and is not asked. A node that has said neither yes nor no
	// has most likely carried it out too, unless some node has shown another key.
	//
	// These replies are added before onVote is set, because the hook has already seen the denial.
	rd := s.newRound(req.Key, nil, onLease)
	showsOtherKey := slices.ContainsFunc(req.Denial, func(v backend.Vote) bool { return v.Outcome == backend.Refused && v.Remaining > 0 })
	for i, v := range req.Denial {
		hasLikelyAgreed := v.Outcome != backend.Refused && !showsOtherKey
		if v.Outcome == backend.Granted || hasLikelyAgreed {
			rd.add(i, node.Reply{Outcome: backend.Granted})
		}
	}
	rd.onVote = req.OnVote
	if req.Purpose == backend.ToHold {
		rd.isCertain = func([]node.Reply) bool { return rd.isRestored(req.LeaseState) }
	}
	s.askAndRepair(ctx, rd, req.Limits, func(n *node.Node) *node.Call { return n.Restore(&req) }, func(n *node.Node, r node.Reply) {
		if r.Absent && req.Purpose == backend.ToHold {
			n.Repair(ctx, &node.Repair{
				Limits: req.Limits, Key: req.Key, Value: req.Token, TTL: req.TTL, FencingToken: req.FencingToken,
				Shared: req.Shared, IsAutomatic: true, IsWanted: req.Held,
			})
		}
	})
	return backend.RestoreResult{Decision: rd.decision()}
}

// Epochs implements [backend.Store].
func (s *Store) Epochs(key string) (epochs []*recovery.Epoch) {
	for _, n := range s.nodes {
		epochs = append(epochs, n.History(key).Current())
	}
	return epochs
}

// canRestore reports whether the server of key supports the recovery on some node.
func (s *Store) canRestore(key string) bool {
	now := clock.Now()
	return slices.ContainsFunc(s.nodes, func(n *node.Node) bool { return n.History(key).State(now) != recovery.Unsupported })
}

// isRestored reports whether the round of a restoration needs no further reply. A majority is not enough,
// because the node that has restarted has the most to do, and often answers last. Without the wait for
// it, a holder with many leases would flood it, and would send it again what it has yet to answer. A
// node that hangs is not waited for, or it would hold up the restorations on the others.
func (rd *round) isRestored(state recovery.LeaseState) bool {
	verdict, certain := rd.tally.verdict()
	for i, n := range rd.nodes {
		if verdict == backend.Agreed && isMissing(rd.replies[i]) && !n.Silent(rd.key) {
			certain = certain && !state.NeedsRestore(n.History(rd.key).Current(), clock.Now())
		}
	}
	return certain
}

// grantors returns the Promotion of each promoted master that has granted the lock which rd has won.
// The holder need not restore its key on those: see [recovery.LeaseState].
func (rd *round) grantors() (promotions []string) {
	for i := range rd.replies {
		promotion := rd.replies[i].Promotion
		if rd.usesRecovery && isMissing(rd.replies[i]) {
			// Assume that the node's grant is on its way. Otherwise a repair gives it the key.
			promotion = rd.nodes[i].History(rd.key).PromotionOf(clock.Now())
		}
		if promotion != "" {
			promotions = append(promotions, promotion)
		}
	}
	return promotions
}

// repairPaused gives the lock that rd has won to each node that has answered with its pause, or that
// does so later. The pause only keeps a node from choosing a holder, and a majority has done that.
func (rd *round) repairPaused(req *backend.AcquireRequest, fencingToken int64) {
	for i, r := range rd.replies {
		mayBePaused := r.IsPaused || isMissing(r)
		if req.UsesRecovery && mayBePaused {
			rd.exchanges[i].RepairIfPaused(req, fencingToken, r.IsPaused)
		}
	}
}

// voters converts the replies to an attempt for the rules of package recovery. In the usual case, no
// node has paused and no granting node is at risk. It then returns nil, for which the rules discount
// nothing and wait for nobody.
func (rd *round) voters(replies []node.Reply, now clock.Instant) []recovery.Voter {
	needsRules := func(r node.Reply) bool {
		isGrantAtRisk := r.Outcome == backend.Granted && r.Epoch.IsAtRisk(rd.riskPeriod, now)
		return r.IsPaused || isGrantAtRisk
	}
	if !slices.ContainsFunc(replies, needsRules) {
		return nil
	}
	voters := make([]recovery.Voter, len(rd.nodes))
	for i, n := range rd.nodes {
		v, r := &voters[i], &replies[i]
		v.Epoch = r.Epoch
		if v.Epoch == nil {
			v.Epoch = n.History(rd.key).Current()
		}
		switch {
		case r.Outcome == backend.Granted:
			v.Answer = recovery.Granted
		case r.Outcome == backend.Refused:
			v.Answer = recovery.Refused
		case r.IsPaused:
			v.Answer = recovery.Paused
		case isMissing(*r) && !n.Silent(rd.key):
			v.Answer = recovery.Pending
		}
	}
	return voters
}

// mayDiscount reports whether rd is an attempt with the recovery that some node has not granted. If
// all nodes grant, as a lone node always does when it wins, no grant is discounted.
func (rd *round) mayDiscount() bool { return rd.usesRecovery && rd.tally.got[yes] < len(rd.nodes) }

// needsPendingNodes reports whether a majority of grants must wait for the other nodes, whose replies
// could discount it: see [recovery.MustWait].
func (rd *round) needsPendingNodes() bool {
	if !rd.mayDiscount() {
		return false
	}
	now := clock.Now()
	return recovery.MustWait(rd.voters(rd.replies, now), rd.riskPeriod, now)
}

// discountRestarted returns the verdict of a round whose tally is Agreed. If [recovery.Discounted]
// finds that the majority does not count, it turns the discounted grants into abstentions, and the
// attempt fails. It changes only their replies: the tally still counts them as yes.
func (rd *round) discountRestarted() backend.Verdict {
	if !rd.mayDiscount() {
		return backend.Agreed
	}
	now := clock.Now()
	discounted := recovery.Discounted(rd.voters(rd.replies, now), rd.riskPeriod, now)
	for _, i := range discounted {
		r, condition := &rd.replies[i], "all nodes grant"
		if r.Epoch.Loaded == recovery.Snapshot {
			condition = "no node refuses"
		}
		// The node has set the key, so MaySet makes the rollback delete it.
		r.Outcome, r.MaySet, r.VotesIn = backend.Abstained, true, r.Epoch.Started.Add(rd.riskPeriod).Sub(now)
		r.Err = fmt.Errorf("%w, and may have lost this lock; for another %v, its grant counts only if %s",
			node.EventOf(r.Epoch), r.VotesIn.Round(time.Millisecond), condition)
	}
	switch {
	case len(discounted) == 0:
		return backend.Agreed
	case rd.tally.got[no] > 0:
		// The refusal may come from another caller's attempt, and not from a holder. So the callers
		// must settle this like any other split vote.
		return backend.Denied
	}
	return backend.Unanswered
}

// isDiscounted reports whether r was a grant that discountRestarted has turned into an abstention.
func isDiscounted(r node.Reply) bool { return !r.IsPaused && health.IsRecovering(r.Err) }

// isFreeOnMajority reports whether a majority has found the lock free, counting the nodes that have
// paused or were discounted. If such an attempt fails, nobody is known to hold the lock, so the
// caller must report that Redis is unavailable, and not that the lock is held.
func isFreeOnMajority(replies []node.Reply) bool {
	isFree := func(r node.Reply) bool { return r.Outcome == backend.Granted || r.IsPaused || isDiscounted(r) }
	return majority.Count(replies, isFree) >= majority.Of(len(replies))
}

// hasPausedWithData reports whether r comes from a paused node that has loaded data. Only such a
// node can be exempt from its pause.
func hasPausedWithData(r node.Reply) bool { return r.IsPaused && r.Epoch.Loaded != recovery.Nothing }

// mayExempt reports whether the paused nodes that have loaded data could complete a majority, together
// with the nodes that have granted or have not replied yet.
func (rd *round) mayExempt() bool {
	if rd.tally.got[abstained] == 0 || !rd.usesRecovery || len(rd.nodes) == 1 {
		return false
	}
	paused := majority.Count(rd.replies, hasPausedWithData)
	return paused > 0 && rd.tally.got[yes]+paused+rd.tally.pending() >= majority.Of(len(rd.nodes))
}

// exemptNodes returns the indexes of the nodes that can complete a majority now, in spite of their
// pause: see [recovery.Exempt].
func (rd *round) exemptNodes() []int {
	if !rd.mayExempt() {
		return nil
	}
	now := clock.Now()
	return recovery.Exempt(rd.voters(rd.replies, now), rd.riskPeriod, now)
}

// askExempt repeats a failed attempt on the nodes that are exempt from their pause. It returns a new,
// closed round, which has their new replies and the earlier replies of the other nodes. If first has
// won, or no node is exempt, it returns first.
//
// This takes a second request, because only the other nodes' replies show that no holder needs the
// pause. Nor could the node grant on trial at the first request. A grant raises the fencing counter,
// so even one that is rolled back would keep a holder from restoring its key.
func (s *Store) askExempt(ctx context.Context, req *backend.AcquireRequest, first *round) *round {
	if first.verdict == backend.Agreed {
		return first
	}
	exempt := first.exemptNodes()
	if len(exempt) == 0 || ctx.Err() != nil {
		return first
	}
	// The other replies carry over before onVote is set, because the hook has already seen them.
	second := s.newRound(req.Key, nil, onLock)
	second.usesRecovery, second.riskPeriod, second.began = first.usesRecovery, first.riskPeriod, first.began
	copy(second.exchanges, first.exchanges)
	for i, r := range first.replies {
		if !slices.Contains(exempt, i) {
			second.add(i, r)
		}
	}
	second.onVote = req.OnVote
	again := *req
	again.Waits, again.Yields, again.Waited = false, false, req.Waited+time.Since(first.began)
	for _, i := range exempt {
		call := node.AcquireExempt(&again, first.replies[i].Epoch)
		call.Wanted = second.isOpen
		second.start(ctx, i, call)
	}
	second.wait(ctx)
	for _, i := range exempt {
		// The first request may have been resent. Such a copy may still set the key. If it has done so
		// already, HeldAlready is no sign that two clients lead to one server.
		r := &second.replies[i]
		r.MaySet, r.HeldAlready = r.MaySet || first.replies[i].MaySet, false
	}
	return second
}

// awaitsOnlyARelease reports whether an Unanswered attempt needs a release, and not the end of a pause.
// It then counts as Denied, so that its caller waits for the lock and is woken by the release.
//
// For example, A refuses, B has loaded data and is in its pause, and C is down. The end of the pause
// would give no majority. But once A is free, B is exempt, and the two grant the lock at once.
func (rd *round) awaitsOnlyARelease() bool {
	paused, needed := majority.Count(rd.replies, hasPausedWithData), majority.Of(len(rd.nodes))
	return paused > 0 && !isFreeOnMajority(rd.replies) && rd.tally.got[yes]+rd.tally.got[no]+paused >= needed
}

// longestPause returns the time until all nodes that have paused grant locks again, or 0 if none has
// paused.
func longestPause(replies []node.Reply) (left time.Duration) {
	// A pause counts from the node's answer. The margin lets the next attempt also find those nodes
	// ready whose answers came just after the verdict.
	const margin = 20 * time.Millisecond
	for _, r := range replies {
		if r.IsPaused {
			left = max(left, margin, r.VotesIn-time.Since(r.Arrived)+margin)
		}
	}
	return left
}

// pauseUntilMajority returns the time until enough pauses are over to turn the given number of votes
// into a majority whose grants are not discounted. It returns 0 if the paused nodes cannot do that,
// or if the votes are a majority already. A caller that wants to win the lock passes the number of
// grants. One that only needs a verdict passes the grants plus the refusals.
//
// For example, one of three nodes has granted, and the others pause for 0.5 s and for 2 s. The result
// is about 0.5 s. It is about 2 s if a majority with only the first of them would be discounted.
func (rd *round) pauseUntilMajority(votes int) time.Duration {
	lacking := majority.Of(len(rd.nodes)) - votes
	if !rd.usesRecovery || lacking <= 0 {
		return 0
	}
	var paused []int
	for i := range rd.replies {
		if rd.replies[i].IsPaused {
			paused = append(paused, i)
		}
	}
	if len(paused) < lacking {
		return 0
	}
	slices.SortFunc(paused, func(i, j int) int { return cmp.Compare(rd.replies[i].Epoch.PauseEnd, rd.replies[j].Epoch.PauseEnd) })
	later, now := slices.Clone(rd.replies), clock.Now()
	for n, i := range paused {
		later[i].Outcome = backend.Granted
		if n+1 >= lacking && recovery.Discounted(rd.voters(later, now), rd.riskPeriod, now) == nil {
			return longestPause(rd.replies[i : i+1])
		}
	}
	return 0
}

// schedulePauseEnd sets the timer of endAfterPause. It is called again after further replies, because
// each one can change which pause matters.
func (rd *round) schedulePauseEnd() {
	switch left := rd.pauseUntilMajority(rd.tally.got[yes] + rd.tally.got[no]); {
	case left == 0:
	case rd.pauseEnd == nil:
		rd.pauseEnd = time.AfterFunc(left, rd.endAfterPause)
	default:
		rd.pauseEnd.Reset(left)
	}
}

// endAfterPause closes the round once a new attempt would not need the nodes that have not answered.
// It locks the mutex itself.
//
// For example, A grants, B is in its pause, and C hangs. No majority has voted, so the round would
// wait for C until the MajorityTimeout, although A and B can decide as soon as the pause is over. If
// C is not known to be silent, it may only be slow, and gets two seconds from the start of the round.
func (rd *round) endAfterPause() {
	rd.mu.Lock()
	defer rd.mu.Unlock()
	if rd.closed || rd.pauseUntilMajority(rd.tally.got[yes]+rd.tally.got[no]) == 0 {
		return
	}
	if left := recovery.Pause - time.Since(rd.began); left > 0 && !rd.awaitsOnlySilent() {
		rd.pauseEnd.Reset(left)
	} else {
		rd.close(rd.tally.settled())
	}
}
