package logs

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/clock"
)

const (
	nodeLogDelay         = 10 * time.Second // of failures in a row before a node is logged
	nodeReminderInterval = 5 * time.Minute
)

// A nodeLog logs a failing minority of a quorum. No call fails for it, but the next failure may stop all locks.
type nodeLog struct {
	writer
	inOutage func() bool // whose records name the nodes

	mu    sync.Mutex
	nodes map[string]*failingNode // by Vote.Node; nil for one that works
}

type failingNode struct {
	since, due clock.Instant
	latest     failure
	latestOp   string
	isLogged   bool
}

// worksAgain reports whether the node's answer in e shows that its failure is over.
func (n *failingNode) worksAgain(e distlock.Event) bool {
	switch isGranted := e.Vote.Outcome == distlock.Granted; {
	case e.Vote.Outcome == distlock.Abstained:
		return false
	case e.Op == "extend" && isGranted:
		return n.latest.isEndedBy(renewal, e.Key)
	case e.Op == "extend" && n.latestOp == "acquire" && n.latest.cause == errorReply:
		return false // A full node lacks the key that it could not store.
	default:
		return isGranted || n.latest.isEndedBy(refusal, e.Key)
	}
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

func (l *nodeLog) answered(e distlock.Event) *record {
	v := e.Vote
	l.mu.Lock()
	defer l.mu.Unlock()
	n := l.nodes[v.Node]
	if n != nil && !n.worksAgain(e) {
		return nil
	}
	l.nodes[v.Node] = nil
	if n == nil || !n.isLogged {
		return nil
	}
	return newRecord(slog.LevelInfo, "a node works again", serverAttr(v), durationAttr(clock.Since(n.since)))
}

func (l *nodeLog) failed(e distlock.Event) *record {
	v := e.Vote
	l.mu.Lock()
	defer l.mu.Unlock()
	n, now := l.nodes[v.Node], clock.Now()
	if n == nil {
		n = &failingNode{since: now, due: now.Add(nodeLogDelay)}
		l.nodes[v.Node] = n
	}
	n.latest, n.latestOp = failure{causeOfVote(v), e.Key}, e.Op
	if len(l.nodes) == 1 || now.Before(n.due) || l.inOutage() {
		return nil
	}
	n.due, n.isLogged = now.Add(nodeReminderInterval), true
	return newRecord(slog.LevelWarn, "a node is failing", serverAttr(v), errorAttr(v.Err), durationAttr(now.Sub(n.since)))
}

func serverAttr(v distlock.Vote) slog.Attr { return slog.String("server", cmp.Or(v.Server, v.Node)) }
