package otellock

import (
	"context"
	"errors"
	"strings"
	"sync"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"github.com/lilith/distlock"
)

const (
	nodeAttribute = attribute.Key("distlock.lock.node")
	voteAttribute = attribute.Key("distlock.lock.vote")

	// maxNodes is how many nodes get series of their own. A quorum has far fewer, but Lockers on
	// any number of servers may share the hooks.
	maxNodes = 32
)

// A voteKind tells the series of one node apart.
type voteKind struct {
	operation string
	outcome   distlock.Outcome
}

// voteSeries keeps the attributes of each series of distlock.lock.votes, so that a vote need not build them.
type voteSeries struct {
	mu    sync.Mutex
	nodes map[string]map[voteKind][]metric.AddOption
}

func (s *voteSeries) attributes(node string, kind voteKind) []metric.AddOption {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.nodes[node] == nil && len(s.nodes) >= maxNodes {
		node = "_OTHER"
	}
	if s.nodes[node] == nil {
		s.nodes[node] = make(map[voteKind][]metric.AddOption)
	}
	ofNode := s.nodes[node]
	if ofNode[kind] == nil {
		address := node[strings.LastIndexByte(node, '@')+1:] // A URL that was given as an address may have a password.
		ofNode[kind] = []metric.AddOption{metric.WithAttributes(nodeAttribute.String(sanitize(address, maxKeyBytes)),
			operationAttribute.String(kind.operation), voteAttribute.String(kind.outcome.String()))}
	}
	return ofNode[kind]
}

// voted counts only attempts and extensions, because a server that grants no lock may still release and read.
func (r *recorder) voted(e distlock.Event) {
	isCounted := e.Op == "acquire" || e.Op == "extend"
	if isCounted && !isInterrupted(e) {
		r.votes.Add(e.Context, 1, r.voteSeries.attributes(e.Vote.Node, voteKind{e.Op, e.Vote.Outcome})...)
	}
}

// isInterrupted reports whether the end of the call, of its lease or of the client has kept the node from answering.
func isInterrupted(e distlock.Event) bool {
	if e.Err == nil || e.Vote.Outcome != distlock.Unreachable {
		return false
	}
	return errors.Is(context.Cause(e.Context), e.Err) ||
		errors.Is(e.Err, distlock.ErrReleased) || errors.Is(e.Err, distlock.ErrLost) || errors.Is(e.Err, distlock.ErrClosed)
}
