package logs

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/clock"
)

const (
	// nodeLogDelay is for how long a node must fail before it is logged. A slow answer or a quick
	// restart is over sooner.
	nodeLogDelay = 3 * time.Second

	// nodeReminderInterval is the time between two warnings while a node keeps failing.
	nodeReminderInterval = 5 * time.Minute

	// firstWarningGap is the least time from a warning to the warning about the node's next failure.
	// The gap doubles with each warning, up to nodeReminderInterval, so that a node that flaps does
	// not flood the log. It starts anew after calmTime without a warning.
	firstWarningGap = 10 * time.Second
	calmTime        = 2 * nodeReminderInterval

	// answerSpread is how long before a quick failure the other nodes may have answered the same request.
	answerSpread = time.Second
)

// A nodeLog logs a failing minority of a quorum. No call fails for it, but the next failure may stop all locks.
type nodeLog struct {
	writer

	mu    sync.Mutex
	nodes map[string]*nodeState // by Vote.Node
}

type nodeState struct {
	answeredAt clock.Instant // of the latest vote that was no failure
	fault      *nodeFault    // nil while the node works

	warnedAt   clock.Instant
	warningGap time.Duration // 0 before the first warning
}

// A nodeFault is a series of failures of one node.
type nodeFault struct {
	since    clock.Instant
	askedAt  clock.Instant // no later than the other nodes' answers to the first request that failed
	isLogged bool

	latest     failure
	latestVote distlock.Vote
	latestAt   clock.Instant
}

// isEndedBy reports whether the node's answer in e shows that the fault is over.
func (f *nodeFault) isEndedBy(e distlock.Event) bool {
	switch isGranted := e.Vote.Outcome == distlock.Granted; {
	case e.Vote.Outcome == distlock.Abstained:
		return false
	case e.Op == "extend" && isGranted:
		return f.latest.isEndedBy(renewal, e.Key)
	case e.Op == "extend" && isLastingReply(f.latestVote):
		return false // A node that takes no writes lacks the key, and needs no write to say so.
	default:
		return isGranted || f.latest.isEndedBy(refusal, e.Key)
	}
}

// isLastingReply reports whether v is an error reply of a server that is not merely occupied for a moment.
func isLastingReply(v distlock.Vote) bool {
	if causeOfVote(v) != errorReply {
		return false
	}
	text := v.Err.Error()
	return !strings.HasPrefix(text, "LOADING") && !strings.HasPrefix(text, "BUSY")
}

// isDown reports whether v shows that no server accepts connections. A timeout does not show that.
func isDown(v distlock.Vote) bool {
	failed, is := errors.AsType[*net.OpError](v.Err)
	return is && failed.Op == "dial" && !failed.Timeout()
}

func (l *nodeLog) voted(e distlock.Event) {
	if e.Op != "acquire" && e.Op != "extend" {
		return // A server that grants no lock may still release and read.
	}
	if e.Vote.Outcome != distlock.Unreachable {
		l.write(e.Context, l.answered(e))
	} else if e.Err != nil && !isInterrupted(e) {
		l.write(e.Context, l.failed(e))
	}
}

// isInterrupted reports whether the end of the call or of its lease has kept the node from answering.
func isInterrupted(e distlock.Event) bool {
	return errors.Is(context.Cause(e.Context), e.Err) || errors.Is(e.Err, distlock.ErrReleased) || errors.Is(e.Err, distlock.ErrLost)
}

// node must be called with mu held.
func (l *nodeLog) node(name string) *nodeState {
	if l.nodes[name] == nil {
		l.nodes[name] = new(nodeState)
	}
	return l.nodes[name]
}

func (l *nodeLog) answered(e distlock.Event) *record {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := l.node(e.Vote.Node)
	n.answeredAt = clock.Now()
	f := n.fault
	if f == nil || !f.isEndedBy(e) {
		return nil
	}
	n.fault = nil
	if !f.isLogged {
		return nil
	}
	return newRecord(slog.LevelInfo, "a node works again", serverAttr(e.Vote), durationAttr(n.answeredAt.Sub(f.since)))
}

func (l *nodeLog) failed(e distlock.Event) *record {
	l.mu.Lock()
	defer l.mu.Unlock()
	v, n, now := e.Vote, l.node(e.Vote.Node), clock.Now()
	c, began := causeOfVote(v), now
	if c == noAnswer {
		began = now.Add(-v.Latency) // The node has been silent since the request.
	}
	if began.Before(n.answeredAt) {
		return nil // The node has answered meanwhile, so only this request or its connection has failed.
	}
	if n.fault == nil {
		n.fault = &nodeFault{since: began, askedAt: began}
		if c != noAnswer || isDown(v) {
			n.fault.askedAt = began.Add(-answerSpread)
		}
		// A leader's next renewal is many seconds away, so do not wait for it if the failure is clear.
		isClear := isDown(v) || isLastingReply(v)
		if e.Op == "extend" && isClear {
			l.warnLater(context.WithoutCancel(e.Context), n)
		}
	}
	f := n.fault
	f.latest, f.latestVote, f.latestAt = failure{c, e.Key}, v, now
	return l.warning(n)
}

// warnLater logs the current fault of n after nodeLogDelay, unless the node has answered by then.
func (l *nodeLog) warnLater(ctx context.Context, n *nodeState) {
	f := n.fault
	check := func() *record {
		l.mu.Lock()
		defer l.mu.Unlock()
		if n.fault != f || f.latestAt.Before(n.answeredAt) {
			return nil
		}
		return l.warning(n)
	}
	time.AfterFunc(nodeLogDelay, func() { l.write(ctx, check()) })
}

// warning returns the record about the fault of n if one is due, and otherwise nil. It must be
// called with mu held.
func (l *nodeLog) warning(n *nodeState) *record {
	f, now := n.fault, clock.Now()
	gap, sinceWarning := n.warningGap, now.Sub(n.warnedAt)
	if f.isLogged {
		gap = nodeReminderInterval
	}
	isTooSoon := gap > 0 && sinceWarning < gap
	if now.Sub(f.since) < nodeLogDelay || isTooSoon || !l.othersWork(f.askedAt) {
		return nil
	}
	if sinceWarning >= calmTime {
		n.warningGap = 0
	}
	n.warningGap = min(max(2*n.warningGap, firstWarningGap), nodeReminderInterval)
	n.warnedAt, f.isLogged = now, true
	return newRecord(slog.LevelWarn, "a node is failing", serverAttr(f.latestVote), errorAttr(f.latestVote.Err), durationAttr(now.Sub(f.since)))
}

// othersWork reports whether at least half of the nodes work, and have answered since the given time.
// Otherwise the calls fail too, and the records of the outage name the nodes. That is always so for
// a lone node.
func (l *nodeLog) othersWork(since clock.Instant) bool {
	working := 0
	for _, n := range l.nodes {
		if n.fault == nil && !n.answeredAt.Before(since) {
			working++
		}
	}
	return 2*working >= len(l.nodes)
}

func serverAttr(v distlock.Vote) slog.Attr { return slog.String("server", cmp.Or(v.Server, v.Node)) }
