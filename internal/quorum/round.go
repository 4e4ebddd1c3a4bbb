package quorum

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/owner"
)

// A round sends one request to every node, in parallel, and counts the replies. Each node counts
// once. A round is open at first, and closes at the first of these events:
//
//   - The verdict is certain (see judge), or all nodes have replied.
//   - A majority has voted, and a brief wait for the other nodes is over (see mayEndEarly).
//   - The pause of a restarted node is over, so that a new round would do better (see endAfterPause).
//   - The nodes have run out of time, or the caller's context is cancelled (see wait).
//
// Closing cancels no request, but it fixes the verdict and the replies. A reply that comes later is
// late, and goes to onLateReply and onLateVerdict.
//
// Replies arrive on other goroutines, so the fields below mu need that mutex. Once wait has
// returned, its caller may read replies and verdict without the mutex.
type round struct {
	nodes     []*node.Node
	spreaders []*spreader
	exchanges []*node.Exchange // by node; nil where the node is not asked
	own       []node.Exchange  // the memory of those that start has made
	key       string
	began     time.Time
	repeated  bool               // see backend.ReleaseRequest.Repeated
	onVote    func(backend.Vote) // may be nil

	// These are options, which the caller may set before it asks the nodes.
	isCertain      func(replies []node.Reply) bool // replaces the tally's test of when to close
	onLateReply    func(i int, r node.Reply)       // gets each late reply
	onLateVerdict  func(backend.Decision)          // is called if late replies decide an Unanswered round
	seeksHolder    bool                            // a failed attempt may wait briefly: see mayShowHolder
	waitsForSilent bool                            // the round never ends early: see mayEndEarly
	lingerTime     time.Duration                   // if set, the round may end early, after at least this wait
	usesRecovery   bool                            // the round is an attempt to which recovery.go applies
	riskPeriod     time.Duration                   // of that attempt

	mu          sync.Mutex
	tally       tally
	replies     []node.Reply // by node; one that has not come is a placeholder: see isMissing
	late        []lateReply  // kept only for a lock that was Denied: see withLateReplies
	hasReplied  []bool       // by node, including late replies
	hasGranted  []bool       // by node, including late replies
	spreadToken string       // of the lease that the round has won, once Spread has been called
	waitsForAll bool         // a certain verdict does not close the round; the caller may set this too

	// defersOnVote means that add does not call onVote. Instead, round.wait calls it for each reply that
	// is missing, and for the reply of a lone node. That keeps a node from being reported twice.
	defersOnVote bool

	verdict  backend.Verdict
	closed   bool
	done     chan struct{} // is closed with the round
	linger   *time.Timer   // ends the brief wait of mayEndEarly; wait stops it
	pauseEnd *time.Timer   // calls endAfterPause; wait stops it

	// spare backs the slices that have an element for each node, as far as it is large enough.
	spare struct {
		exchanges              [7]*node.Exchange
		hasReplied, hasGranted [7]bool
		own                    [1]node.Exchange
		replies                [1]node.Reply
		votes                  [1]backend.Vote
	}
}

// sized returns a slice of n elements, which is a part of spare if that has so many.
func sized[T any](spare []T, n int) []T { return slices.Grow(spare[:0], n)[:n] }

// A lateReply is a reply that the node with the given index has sent after the round was closed.
type lateReply struct {
	index int
	node.Reply
}

// isMissing reports whether r is the placeholder for a reply that has not come. After wait has
// returned, it means that the round has closed without this node, whose request is still under way.
// After a timeout or a cancellation, wait has replaced each placeholder by that error.
func isMissing(r node.Reply) bool { return r.Err != nil && errors.Is(r.Err, health.ErrNotAwaited) }

// newRound returns an open round that has not asked any node yet.
func (s *Store) newRound(key string, onVote func(backend.Vote), on subject) *round {
	n := len(s.nodes)
	rd := &round{
		nodes: s.nodes, spreaders: s.spreaders, key: key, began: time.Now(), onVote: onVote,
		tally: tally{subject: on, size: n}, done: make(chan struct{}),

		// The vote of a lone node is the result of the call, so its hook runs on the caller's goroutine
		// before the call returns.
		defersOnVote: n == 1,
	}
	rd.hasReplied, rd.hasGranted = sized(rd.spare.hasReplied[:], n), sized(rd.spare.hasGranted[:], n)
	rd.exchanges, rd.own, rd.replies = sized(rd.spare.exchanges[:], n), sized(rd.spare.own[:], n), sized(rd.spare.replies[:], n)
	for i := range rd.replies {
		rd.replies[i].Err = health.ErrNotAwaited
	}
	return rd
}

// ask sends call to all nodes, and returns when the round is closed. It sends nothing if ctx is
// already cancelled.
func (rd *round) ask(ctx context.Context, call *node.Call) { rd.askEach(ctx, same(call)) }

// same returns a function for askEach that gives every node the same call.
func same(call *node.Call) func(*node.Node) *node.Call {
	return func(*node.Node) *node.Call { return call }
}

// askEach is like ask, but has a call for each node, and returns the verdict. It does not ask the
// nodes for which the caller has already added a reply.
func (rd *round) askEach(ctx context.Context, callOf func(*node.Node) *node.Call) backend.Verdict {
	isCancelled := ctx.Err() != nil
	isCounted := append(make([]bool, 0, len(rd.spare.hasReplied)), rd.hasReplied...) // a copy, because replies will change it
	if isCancelled {
		// Give every node the cause of ctx as its reply. On a quorum, keep those replies from onVote,
		// because no node is at fault.
		rd.waitsForAll, rd.defersOnVote = true, true
	}
	for i, n := range rd.nodes {
		switch {
		case isCounted[i]:
		case isCancelled:
			rd.add(i, n.Skip(ctx, callOf(n)))
		default:
			rd.start(ctx, i, callOf(n))
		}
	}
	return rd.wait(ctx)
}

// start sends call to node i, and does not wait. The reply goes to add.
func (rd *round) start(ctx context.Context, i int, call *node.Call) {
	rd.exchanges[i] = rd.nodes[i].StartIn(ctx, &rd.own[i], call, rd)
}

// OnReply implements [node.Listener].
func (rd *round) OnReply(i int, r node.Reply) { rd.add(i, r) }

// isOpen reports whether a reply can still change the verdict.
func (rd *round) isOpen() bool {
	rd.mu.Lock()
	defer rd.mu.Unlock()
	return !rd.closed
}

// add takes the first reply of node i, and ignores any further one. A node delivers only one,
// but a mistake there must not let a minority of the nodes grant or extend a lease. The hooks run
// without the mutex.
func (rd *round) add(i int, r node.Reply) {
	rd.mu.Lock()
	if rd.hasReplied[i] {
		rd.mu.Unlock()
		return
	}
	rd.hasReplied[i], rd.hasGranted[i] = true, r.Outcome == backend.Granted
	if rd.spreadToken != "" {
		rd.spreaders[i].noteLateReply(rd.spreadToken, rd.hasGranted[i])
	}
	isLate, reportsVote := rd.closed, rd.onVote != nil && !rd.defersOnVote && !r.IsWithdrawn()
	if !isLate {
		rd.countInTime(i, r)
	} else if rd.tally.subject == onLock && rd.verdict == backend.Denied {
		rd.late = append(rd.late, lateReply{i, r})
	}
	rd.mu.Unlock()
	if isLate && rd.onLateReply != nil {
		rd.onLateReply(i, r)
	}
	if isLate && rd.onLateVerdict != nil {
		rd.countLate(i, r)
	}
	if reportsVote {
		rd.onVote(rd.nodes[i].Vote(r))
	}
}

// countInTime counts a reply to the open round. It then closes the round, or sets a timer that will,
// or leaves it to further replies. The caller holds the mutex.
func (rd *round) countInTime(i int, r node.Reply) {
	rd.replies[i] = r
	if rd.tally.subject == onLock && owner.IsCompleted(r.Owner) {
		rd.waitsForAll = true // copyCompletion must learn which nodes lack this completion record.
	}
	if errors.Is(r.Err, health.ErrKeyLost) {
		rd.waitsForAll = true // The caller must learn whether a majority has lost the key.
	}
	rd.tally.add(rd.ballotFor(r))
	verdict, certain := rd.judge()
	isDecided := certain && !rd.waitsForAll
	// Wait only briefly to learn the holder, and not at all for silent nodes. Otherwise one slow or hung
	// node would use up the time of the call.
	awaitsHolder := isDecided && rd.seeksHolder && mayShowHolder(rd.replies) && !rd.awaitsOnlySilent()
	switch {
	case rd.tally.pending() == 0, isDecided && !awaitsHolder:
		rd.close(verdict)
	case rd.linger == nil && awaitsHolder, rd.linger == nil && rd.mayEndEarly():
		rd.linger = time.AfterFunc(max(minLinger, 2*time.Since(rd.began), rd.lingerTime), rd.endLinger)
	default:
		rd.schedulePauseEnd()
	}
}

// judge returns the tally's verdict so far, and whether the round needs no further reply. That is
// usually so when the tally is certain. The caller holds the mutex.
func (rd *round) judge() (verdict backend.Verdict, certain bool) {
	verdict, certain = rd.tally.verdict()
	switch {
	case rd.isCertain != nil:
		return verdict, rd.isCertain(rd.replies)
	case verdict == backend.Agreed:
		// A majority has agreed, but the other nodes may be needed to choose the fencing token, or to
		// tell whether the grant of a restarted node counts.
		return verdict, certain && !clocksDisagree(rd.replies) && !rd.needsPendingNodes()
	case rd.mayExempt():
		// Paused nodes could complete a majority. Whether they may depends on all other replies, so
		// wait for every node that is likely to answer.
		if !rd.awaitsOnlySilent() {
			return verdict, false
		}
		return verdict, certain || rd.exemptNodes() != nil
	}
	return verdict, certain
}

// ballotFor is like ballotOf, but counts the refusal of a repeated release as a yes. An earlier
// request, whose answer was lost, has probably deleted the key.
func (rd *round) ballotFor(r node.Reply) ballot {
	isRepeated := rd.repeated || r.Resent
	if rd.tally.subject == onRelease && r.Outcome == backend.Refused && isRepeated {
		return yes
	}
	return ballotOf(r)
}

// countLate counts a late reply, and calls onLateVerdict if that reply makes the tally Agreed or
// Denied. The verdict of the round itself stays as it is.
func (rd *round) countLate(i int, r node.Reply) {
	rd.mu.Lock()
	before := rd.tally.settled()
	rd.tally.add(rd.ballotFor(r))
	after := rd.tally.settled()
	rd.mu.Unlock()
	isDecisive := after == backend.Agreed || after == backend.Denied
	if after != before && isDecisive {
		rd.onLateVerdict(backend.Decision{Verdict: after, Votes: []backend.Vote{rd.nodes[i].Vote(r)}})
	}
}

// close fixes the verdict. Every way to close a round leads here, so no majority of grants can
// bypass discountRestarted. The caller holds the mutex.
func (rd *round) close(verdict backend.Verdict) {
	if verdict == backend.Agreed {
		verdict = rd.discountRestarted()
	}
	rd.closed, rd.verdict = true, verdict
	close(rd.done)
}

// minLinger is the least length of the brief wait for the remaining nodes. The wait is otherwise
// twice as long as the round has taken so far, so that it suits distant nodes too.
const minLinger = 2 * time.Millisecond

// mayEndEarly reports whether the round should wait only briefly for the remaining nodes, although
// their replies could still matter.
//
// For example, two callers each get one of three nodes, and the third node is dead. If both waited
// for that node, the lock would stay unused for a node timeout. So a round ends early if a majority
// has voted, and one of these holds:
//
//   - All remaining nodes are silent.
//   - A node has yielded the lock to other waiters, so the attempt is not meant to win.
//   - The caller has set lingerTime.
func (rd *round) mayEndEarly() bool {
	if rd.waitsForSilent || rd.tally.got[yes]+rd.tally.got[no] < majority.Of(rd.tally.size) {
		return false
	}
	return rd.lingerTime > 0 || slices.ContainsFunc(rd.replies, hasYielded) || rd.awaitsOnlySilent()
}

// awaitsOnlySilent reports whether all nodes that have not replied are silent. A node is silent if
// its latest request is overdue or got no answer, so it will probably not answer this one either.
func (rd *round) awaitsOnlySilent() bool {
	for i, n := range rd.nodes {
		if isMissing(rd.replies[i]) && !n.Silent(rd.key) {
			return false
		}
	}
	return true
}

// endLinger closes the round with the replies so far, unless it is closed already.
func (rd *round) endLinger() {
	rd.mu.Lock()
	defer rd.mu.Unlock()
	if !rd.closed {
		rd.close(rd.tally.settled())
	}
}

// needsMajorityTimeout reports whether the round may still wait beyond the node timeout, up to
// backend.Limits.MajorityTimeout. It may until a majority has voted, or until exempt nodes can
// complete one. From then on, a hung minority must not cost more than the node timeout.
//
// For this purpose, a no to an extension, a restoration or a completion is not counted, although the
// tally counts it. If one of three nodes extends the lease and one has lost it, the lease depends on the
// third node, which therefore gets the longer time.
func (rd *round) needsMajorityTimeout() bool {
	rd.mu.Lock()
	defer rd.mu.Unlock()
	votes := 0
	for i, r := range rd.replies {
		b := ballotOf(r)
		isUsefulRefusal := b == no && rd.tally.subject != onLease
		isVote := b == yes || isUsefulRefusal
		if rd.exchanges[i] != nil && isVote {
			votes++
		}
	}
	return votes < majority.Of(len(rd.nodes)) && rd.exemptNodes() == nil
}

// wait returns the verdict once the round is closed. If the nodes run out of time or ctx is cancelled
// first, it closes the round itself, and each node that has not answered gets that error as its reply.
func (rd *round) wait(ctx context.Context) backend.Verdict {
	reason := node.Wait(ctx, rd.done, rd.needsMajorityTimeout, rd.exchanges...)
	rd.mu.Lock()
	for _, timer := range []*time.Timer{rd.linger, rd.pauseEnd} {
		if timer != nil {
			timer.Stop()
		}
	}
	gaveUp := !rd.closed // reason cannot tell, because a reply may have closed the round just now.
	if gaveUp {
		rd.close(rd.tally.settled())
		// A timeout is reported as the vote of the missing nodes. A cancellation is not their fault, so
		// add reports their real replies when those come.
		rd.defersOnVote = rd.defersOnVote || ctx.Err() == nil
	}
	rd.mu.Unlock()
	for i, x := range rd.exchanges {
		missing := isMissing(rd.replies[i])
		if missing && gaveUp {
			rd.replies[i] = x.GiveUp(reason)
		} else if missing {
			x.Unawaited()
		}
		isUnreported := missing || len(rd.nodes) == 1
		if rd.defersOnVote && rd.onVote != nil && isUnreported {
			rd.onVote(rd.nodes[i].Vote(rd.replies[i]))
		}
	}
	return rd.verdict
}

// decision returns the verdict with every node's vote. Call it only after wait has returned.
func (rd *round) decision() backend.Decision {
	var spare []backend.Vote
	if rd.verdict == backend.Agreed { // A caller that waits keeps the votes of its failure, which must not keep rd in memory.
		spare = rd.spare.votes[:]
	}
	d := backend.Decision{Verdict: rd.verdict, Votes: sized(spare, len(rd.replies))}
	for i, r := range rd.replies {
		d.Votes[i] = rd.nodes[i].Vote(r)
	}
	return d
}
