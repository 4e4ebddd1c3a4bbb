package check

import (
	"slices"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/majority"
)

// VoteOf returns the record for an event of the hook Vote, unless its request changes no lease.
func VoteOf(client string, e distlock.Event, now time.Duration) (v history.Vote, ok bool) {
	v = history.Vote{
		Client: client, Kind: history.OpKind(e.Op), Key: e.Key, Token: e.Token, Node: e.Vote.Node,
		Start: now - e.Elapsed, End: now, Outcome: history.Unavailable,
	}
	switch e.Vote.Outcome {
	case distlock.Granted:
		v.Outcome = history.Done
	case distlock.Refused:
		v.Outcome = history.Held
	case distlock.Abstained, distlock.Unreachable:
	}
	return v, v.Kind == history.OpAcquire || v.Kind == history.OpExtend || v.Kind == history.OpRelease
}

func (c *checker) indexVotes() {
	c.votes, c.tokens = make(map[string][]*history.Vote), make(map[string][]string)
	for i := range c.h.Votes {
		v := &c.h.Votes[i]
		if c.votes[v.Token] == nil {
			c.tokens[v.Key] = append(c.tokens[v.Key], v.Token)
		}
		c.votes[v.Token] = append(c.votes[v.Token], v)
	}
}

// mayBeRepeated reports whether so many nodes have refused the extension o that no majority was left. The recovery then
// restores the key if a restart has taken it, and repeats the request with a later term.
func (c *checker) mayBeRepeated(o *history.Op) bool {
	if c.l.Guarded {
		return false
	}
	refusers := make(map[string]bool)
	for _, v := range c.votes[o.Token] {
		if v.Kind == history.OpExtend && v.Outcome == history.Held && o.Start <= v.End && v.End <= o.End {
			refusers[v.Node] = true
		}
	}
	n := max(c.nodeCount(o, o), 1)
	return n-len(refusers) < majority.Of(n)
}

// A term is a time for which a node has to keep the key of a lease.
type term struct{ from, until time.Duration }

// termOf returns the term that a node has promised to l by a vote. It is zero if that is not certain.
func (c *checker) termOf(l *lease, v *history.Vote) term {
	switch {
	case v.Outcome != history.Done, v.Kind == history.OpRelease, c.paused(v.Client, v.Start, v.End):
		return term{}
	case v.Kind == history.OpAcquire:
		return term{l.called, l.called + validity(l.acquire.TTL)}
	}
	var shortest term // of the extensions that the vote may belong to
	for _, o := range l.extensions {
		t := term{o.Start, o.Start + validity(o.TTL)}
		isShorter := shortest == term{} || t.until < shortest.until
		if o.Start <= v.End && v.Start <= o.End && isShorter {
			shortest = t
		}
	}
	return shortest
}

// validity returns for how long a node with a sound clock keeps a key at least.
func validity(ttl time.Duration) time.Duration { return ttl - drift(ttl) }

// stayOf returns when a node may have had the key of a token. If the node has confirmed a release, the
// stay ends then. Otherwise it ends with the token's last request, and the key is left to expire.
func (c *checker) stayOf(token, node string) (s stay, isGone bool) {
	s = stay{owner: token, from: Forever}
	released, hasRefused, mayHaveSet := Forever, false, false
	for _, v := range c.votes[token] {
		s.from, s.to = min(s.from, v.Start), max(s.to, v.End)
		switch {
		case v.Node != node:
		case v.Kind == history.OpRelease && v.Outcome == history.Done:
			released = min(released, v.End)
		case v.Outcome == history.Held:
			hasRefused = hasRefused || v.Kind == history.OpAcquire
		default:
			mayHaveSet = true
		}
	}
	// After a fault, a copy of a request may arrive late.
	isOnNode := func(in *history.Injection) bool { return in.Client == "" && hitsNode(in, node) }
	isCalm := c.l.Late == 0 && !slices.ContainsFunc(c.faults.allDuring(s.from, s.to), isOnNode)
	switch {
	case isCalm && released != Forever:
		s.to = released
		return s, true
	case isCalm && hasRefused && !mayHaveSet:
		return stay{owner: token, from: Forever}, true
	}
	return s, false
}
