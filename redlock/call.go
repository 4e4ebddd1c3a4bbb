package redlock

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/owner"
)

// A quorumCall sends one request to every node, in parallel. Its caller goes on as soon as the answers
// make the verdict certain. Answers that come after that go to onLateReply and onLateVerdict.
type quorumCall struct {
	nodes    []*node.Node
	requests []*node.Request
	key      string
	began    time.Time
	onVote   func(distlock.Vote)

	count          func(node.Reply) ballot         // what an answer counts as
	certain        func(replies []node.Reply) bool // decides instead of the tally, if not nil
	onLateReply    func(i int, r node.Reply)       // gets the answers after the verdict, if not nil
	onLateVerdict  func(distlock.Result)           // is called if late answers decide an Unanswered call, if not nil
	allNodes       bool                            // wait for every node
	waitsForSilent bool                            // see mayEndEarly
	graceTime      time.Duration                   // for the other nodes after a majority: see mayEndEarly

	mu       sync.Mutex
	tally    tally
	replies  []node.Reply
	known    []bool // which nodes have answered
	verdict  distlock.Verdict
	closed   bool // decided, or given up
	timedOut bool // onVote was already called for the nodes that did not answer
	decided  chan struct{}
	grace    *time.Timer // ends the wait for silent nodes
}

func (s *store) newCall(req *distlock.Request) *quorumCall {
	return &quorumCall{
		nodes:    s.nodes,
		requests: make([]*node.Request, len(s.nodes)),
		key:      req.Key,
		began:    time.Now(),
		onVote:   req.OnVote,
		count:    countReply,
		tally:    tally{size: len(s.nodes)},
		replies:  make([]node.Reply, len(s.nodes)),
		known:    make([]bool, len(s.nodes)),
		decided:  make(chan struct{}),
	}
}

// ask asks all nodes and returns the verdict once it is certain, the time for all nodes is over, or
// ctx ends.
func (q *quorumCall) ask(ctx context.Context, call *node.Call) distlock.Verdict {
	for i, n := range q.nodes {
		q.requests[i] = n.Start(ctx, call, func(r node.Reply) { q.add(i, r) })
	}
	return q.wait(ctx)
}

// isOpen reports whether an answer can still change the verdict.
func (q *quorumCall) isOpen() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return !q.closed
}

// add counts the answer of node i. Node.Start delivers exactly one answer, so no node counts twice.
func (q *quorumCall) add(i int, r node.Reply) {
	q.mu.Lock()
	late, reported := q.closed, q.timedOut
	if !late {
		q.replies[i], q.known[i] = r, true
		q.allNodes = q.allNodes || !q.tally.lease && owner.IsCompleted(r.Owner) // to copy the success to all
		q.tally.add(q.count(r))
		verdict, certain := q.tally.verdict()
		if q.certain != nil {
			certain = q.certain(q.replies)
		}
		switch {
		case q.tally.pending() == 0, certain && !q.allNodes:
			q.close(verdict)
		case q.grace == nil && q.mayEndEarly():
			q.grace = time.AfterFunc(max(silentGrace, 2*time.Since(q.began), q.graceTime), q.endGrace) // wait stops it
		}
	}
	q.mu.Unlock()
	if late && q.onLateReply != nil {
		q.onLateReply(i, r)
	}
	if late && q.onLateVerdict != nil {
		q.countLate(i, r)
	}
	if q.onVote != nil && !reported {
		q.onVote(q.nodes[i].Vote(r))
	}
}

// countLate counts an answer that came after the wait had ended, and calls onLateVerdict if it decides.
func (q *quorumCall) countLate(i int, r node.Reply) {
	q.mu.Lock()
	before := q.tally.settled()
	q.tally.add(q.count(r))
	after := q.tally.settled()
	q.mu.Unlock()
	if after != before && (after == distlock.Agreed || after == distlock.Denied) {
		q.onLateVerdict(distlock.Result{Verdict: after, Votes: []distlock.Vote{q.nodes[i].Vote(r)}})
	}
}

func (q *quorumCall) close(verdict distlock.Verdict) {
	q.closed, q.verdict = true, verdict
	close(q.decided)
}

// silentGrace is the least time that silent nodes get to decide a split vote.
const silentGrace = 2 * time.Millisecond

// mayEndEarly reports whether the call may wait only briefly for the remaining nodes. A majority must
// have answered, and the others must be silent, unless graceTime is set. Waiting for a silent node
// would leave the lock unused for a node timeout whenever two callers split the vote.
func (q *quorumCall) mayEndEarly() bool {
	if q.waitsForSilent || q.tally.got[yes]+q.tally.got[no] < quorum(q.tally.size) {
		return false
	}
	for i, n := range q.nodes {
		if !q.known[i] && !n.Silent(q.key) && q.graceTime == 0 {
			return false
		}
	}
	return true
}

func (q *quorumCall) endGrace() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.closed {
		q.close(q.tally.settled())
	}
}

var errNotAwaited = errors.New("not awaited: the other nodes decided")

// wait returns the verdict. From then on the replies do not change. The reply of a node that has not
// answered is an error with the reason.
func (q *quorumCall) wait(ctx context.Context) distlock.Verdict {
	reason := node.Wait(ctx, q.decided, q.requests...)
	q.mu.Lock()
	if q.grace != nil {
		q.grace.Stop()
	}
	gaveUp := !q.closed // the verdict may have come at the same moment
	if gaveUp {
		q.close(q.tally.settled())
		q.timedOut = ctx.Err() == nil
	}
	q.mu.Unlock()
	for i, r := range q.requests {
		switch {
		case q.known[i]:
		case r == nil:
			q.replies[i] = node.Reply{Err: errNotAwaited}
		case !gaveUp:
			q.replies[i] = node.Reply{Err: errNotAwaited}
			r.Forget()
		default:
			q.replies[i] = r.GiveUp(reason)
			if q.timedOut && q.onVote != nil {
				q.onVote(q.nodes[i].Vote(q.replies[i]))
			}
		}
	}
	return q.verdict
}

// result returns the verdict with every node's vote. It may be called after wait.
func (q *quorumCall) result() distlock.Result {
	res := distlock.Result{Verdict: q.verdict, Votes: make([]distlock.Vote, len(q.replies))}
	for i, r := range q.replies {
		res.Votes[i] = q.nodes[i].Vote(r)
		res.Woken, res.Poll = res.Woken || r.Notified, res.Poll || r.Poll
	}
	return res
}

// countReply returns the ballot for a reply. Only a release counts differently.
func countReply(r node.Reply) ballot {
	switch {
	case r.Outcome == distlock.Granted:
		return yes
	case r.Outcome == distlock.Refused:
		return no
	case r.Outcome == distlock.Abstained:
		return abstained
	case r.Rejected:
		return rejecting
	default:
		return unreachable
	}
}
