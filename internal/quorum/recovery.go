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

// This file has the Store's part of the recovery from a restart or a failover. Package recovery has the rules.

// Watch implements [backend.Store].
func (s *Store) Watch(req backend.WatchRequest) {
	for _, n := range s.nodes {
		n.Watch(&req)
	}
}

// Restore implements [backend.Store].
func (s *Store) Restore(ctx context.Context, req backend.RestoreRequest) backend.RestoreResult {
	now := clock.Now()
	if !slices.ContainsFunc(s.nodes, func(n *node.Node) bool { return n.History(req.Key).State(now) != recovery.Unsupported }) {
		return backend.RestoreResult{}
	}
	e := s.newElection(req.Key, nil, onLease) // The hook has had the votes of the Denial.
	// A node whose answer has not come has most likely agreed, unless there is a sign of another owner.
	showsOwner := slices.ContainsFunc(req.Denial, func(v backend.Vote) bool { return v.Outcome == backend.Refused && v.Remaining > 0 })
	for i, v := range req.Denial {
		if v.Outcome == backend.Granted || v.Outcome != backend.Refused && !showsOwner {
			e.add(i, node.Reply{Outcome: backend.Granted})
		}
	}
	e.onVote = req.OnVote
	s.askHolders(ctx, e, req.Limits, func(n *node.Node) *node.Call { return n.Restore(&req) }, func(n *node.Node, r node.Reply) {
		if r.Absent && req.Purpose == backend.ToHold {
			n.Repair(ctx, &node.Repair{
				Limits: req.Limits, Key: req.Key, Value: req.Token, TTL: req.TTL, FencingToken: req.FencingToken,
				Shared: req.Shared, IsAutomatic: true, IsWanted: req.Held,
			})
		}
	})
	return backend.RestoreResult{Decision: e.decision()}
}

// pauseIn returns how long the nodes that have paused still grant no lock, or 0 if there are none.
func pauseIn(replies []node.Reply) (left time.Duration) {
	const margin = 20 * time.Millisecond // for the nodes whose answers came just after the verdict, and which pause as much longer
	for _, r := range replies {
		if r.IsPaused {
			left = max(left, margin, r.VotesIn-time.Since(r.Arrived)+margin)
		}
	}
	return left
}

// grantors returns the promoted masters that have a lock which e has won, or are getting it.
func (e *election) grantors() (promotions []string) {
	for i := range e.replies {
		promotion := e.replies[i].Promotion
		if e.usesRecovery && isMissing(e.replies[i]) { // Its grant is on its way, and a renewal would repair a wrong guess.
			promotion = e.nodes[i].History(e.key).PromotionOf(clock.Now())
		}
		if promotion != "" {
			promotions = append(promotions, promotion)
		}
	}
	return promotions
}

// repairPaused gives a lock that e has won to the nodes that have paused, or may yet turn out to.
func (e *election) repairPaused(req *backend.AcquireRequest, fencingToken int64) {
	for i, r := range e.replies {
		if req.UsesRecovery && (r.IsPaused || isMissing(r)) {
			e.exchanges[i].RepairIfPaused(req, fencingToken, r.IsPaused)
		}
	}
}

// voters returns the nodes with these replies to an attempt as package recovery sees them. It returns nil if no young node has
// granted the lock or would have, so that no grant is in doubt. Until wait has returned, this and the following methods need the
// mutex.
func (e *election) voters(replies []node.Reply, now clock.Instant) []recovery.Voter {
	isYoungGrant := func(r node.Reply) bool {
		return r.IsPaused || r.Outcome == backend.Granted && r.Epoch.IsAtRisk(e.riskPeriod, now)
	}
	if !slices.ContainsFunc(replies, isYoungGrant) {
		return nil
	}
	voters := make([]recovery.Voter, len(e.nodes))
	for i, n := range e.nodes {
		v, r := &voters[i], &replies[i]
		if v.Epoch = r.Epoch; v.Epoch == nil {
			v.Epoch = n.History(e.key).Current()
		}
		switch {
		case r.Outcome == backend.Granted:
			v.Answer = recovery.Granted
		case r.Outcome == backend.Refused:
			v.Answer = recovery.Refused
		case r.IsPaused:
			v.Answer = recovery.Paused
		case isMissing(*r) && !n.Silent(e.key):
			v.Answer = recovery.Pending
		}
	}
	return voters
}

// pauseToMajority returns how long it takes until enough of the nodes that have paused can make a majority of so many votes, with
// grants that count. It returns 0 if they cannot, or if the votes are a majority already.
func (e *election) pauseToMajority(votes int) time.Duration {
	lacking := majority.Of(len(e.nodes)) - votes
	if !e.usesRecovery || lacking <= 0 {
		return 0
	}
	var paused []int
	for i := range e.replies {
		if e.replies[i].IsPaused {
			paused = append(paused, i)
		}
	}
	if len(paused) < lacking {
		return 0
	}
	slices.SortFunc(paused, func(i, j int) int { return cmp.Compare(e.replies[i].Epoch.PauseEnd, e.replies[j].Epoch.PauseEnd) })
	later, now := slices.Clone(e.replies), clock.Now()
	for n, i := range paused {
		later[i].Outcome = backend.Granted
		if n+1 >= lacking && recovery.Discounted(e.voters(later, now), e.riskPeriod, now) == nil {
			return pauseIn(e.replies[i : i+1])
		}
	}
	return 0
}

// awaitPause lets endAfterPause run in time. Each reply can change the pause that matters.
func (e *election) awaitPause() {
	switch left := e.pauseToMajority(e.tally.got[yes] + e.tally.got[no]); {
	case left == 0:
	case e.pauseEnd == nil:
		e.pauseEnd = time.AfterFunc(left, e.endAfterPause) // wait stops it
	default:
		e.pauseEnd.Reset(left)
	}
}

// endAfterPause gives up the nodes that have not answered, if a new request would not need them. One that may only be slow gets
// the length of a whole pause. It takes the mutex itself.
func (e *election) endAfterPause() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed || e.pauseToMajority(e.tally.got[yes]+e.tally.got[no]) == 0 {
		return
	}
	if left := recovery.Pause - time.Since(e.began); left > 0 && !e.awaitsOnlySilent() {
		e.pauseEnd.Reset(left)
	} else {
		e.close(e.tally.settled())
	}
}

// hasPausedWithData reports whether r is of a node that recovery.Exempt may choose.
func hasPausedWithData(r node.Reply) bool { return r.IsPaused && r.Epoch.Loaded != recovery.Nothing }

// mayExcuse reports whether nodes that have paused could still complete a majority without waiting.
func (e *election) mayExcuse() bool {
	if e.tally.got[abstained] == 0 || !e.usesRecovery || len(e.nodes) == 1 {
		return false
	}
	paused := countFunc(e.replies, hasPausedWithData)
	return paused > 0 && e.tally.got[yes]+paused+e.tally.pending() >= majority.Of(len(e.nodes))
}

// excused returns the nodes that can complete a majority now, in spite of their pause.
func (e *election) excused() []int {
	if !e.mayExcuse() {
		return nil
	}
	now := clock.Now()
	return recovery.Exempt(e.voters(e.replies, now), e.riskPeriod, now)
}

// askExcused repeats the request of an attempt to the nodes that are excused from their pause, if the attempt has failed without
// them. It returns the election that has their new replies and the earlier ones of the other nodes, or else first.
//
// The first request cannot excuse a node, because it takes the other nodes' replies to know that no holder needs the pause. A
// grant raises the fencing counter, so even one that is rolled back would keep a holder from restoring its key.
func (s *Store) askExcused(ctx context.Context, req *backend.AcquireRequest, first *election) *election {
	if first.verdict == backend.Agreed {
		return first
	}
	excused := first.excused()
	if len(excused) == 0 || ctx.Err() != nil {
		return first
	}
	second := s.newElection(req.Key, nil, onLock) // The hook has had the votes of the first one.
	second.usesRecovery, second.riskPeriod, second.began = first.usesRecovery, first.riskPeriod, first.began
	copy(second.exchanges, first.exchanges)
	for i, r := range first.replies {
		if !slices.Contains(excused, i) {
			second.add(i, r)
		}
	}
	second.onVote = req.OnVote
	again := *req
	again.Waits, again.Yields, again.Waited = false, false, req.Waited+time.Since(first.began)
	for _, i := range excused {
		call := node.AcquireExempt(&again, first.replies[i].Epoch)
		call.Wanted = second.isOpen
		second.start(ctx, i, call)
	}
	second.wait(ctx)
	for _, i := range excused { // A copy of the first request may have arrived, or may still do so.
		r := &second.replies[i]
		r.MaySet, r.HeldAlready = r.MaySet || first.replies[i].MaySet, false
	}
	return second
}

// awaitsOnlyARelease reports whether the end of a pause would not get the attempt a majority, but a release would. Once the node
// that refuses is free, those that have paused are excused, so the caller waits for the lock instead of for the pause.
func (e *election) awaitsOnlyARelease() bool {
	paused, needed := countFunc(e.replies, hasPausedWithData), majority.Of(len(e.nodes))
	return paused > 0 && !isWithheld(e.replies) && e.tally.got[yes]+e.tally.got[no]+paused >= needed
}

// isWithheld reports whether a majority has found the lock free, and the recovery keeps some of those nodes from counting.
func isWithheld(replies []node.Reply) bool {
	isFree := func(r node.Reply) bool { return r.Outcome == backend.Granted || r.IsPaused || isDiscounted(r) }
	return countFunc(replies, isFree) >= majority.Of(len(replies))
}

func countFunc(replies []node.Reply, matches func(node.Reply) bool) (n int) {
	for _, r := range replies {
		if matches(r) {
			n++
		}
	}
	return n
}

// isDiscounted reports whether r was a grant, which discountRestarted has turned into an abstention.
func isDiscounted(r node.Reply) bool { return !r.IsPaused && health.IsRecovering(r.Err) }

// mayDoubt reports whether e is an attempt on which the recovery can discount a grant.
func (e *election) mayDoubt() bool { return e.usesRecovery && e.tally.got[yes] < len(e.nodes) }

// awaitsElders reports whether the majority that has granted the lock needs the answers of the other nodes.
func (e *election) awaitsElders() bool {
	if !e.mayDoubt() {
		return false
	}
	now := clock.Now()
	return recovery.MustWait(e.voters(e.replies, now), e.riskPeriod, now)
}

// discountRestarted turns the grants that must not count into abstentions, and returns the verdict on an attempt that
// a majority has granted.
func (e *election) discountRestarted() backend.Verdict {
	if !e.mayDoubt() {
		return backend.Agreed
	}
	now := clock.Now()
	discounted := recovery.Discounted(e.voters(e.replies, now), e.riskPeriod, now)
	for _, i := range discounted {
		r, condition := &e.replies[i], "all nodes grant"
		if r.Epoch.Loaded == recovery.Snapshot {
			condition = "no node refuses"
		}
		r.Outcome, r.MaySet, r.VotesIn = backend.Abstained, true, r.Epoch.Started.Add(e.riskPeriod).Sub(now)
		r.Err = fmt.Errorf("%w, and may have lost this lock; for another %v, its grant counts only if %s",
			node.EventOf(r.Epoch), r.VotesIn.Round(time.Millisecond), condition)
	}
	switch {
	case len(discounted) == 0:
		return backend.Agreed
	case e.tally.got[no] > 0: // It may be a rival's attempt, so the callers must settle this as they do any split vote.
		return backend.Denied
	}
	return backend.Unanswered
}
