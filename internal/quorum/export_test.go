package quorum

import (
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/node"
)

// NumBallots is the number of different ballots.
const NumBallots = int(ballots)

// A Kind is what a tally counts.
type Kind = subject

// The kinds are acquiring a lock, extending a lease and releasing it.
const (
	Lock     = onLock
	Lease    = onLease
	Release  = onRelease
	NumKinds = onRelease + 1
)

// Verdict returns the verdict of a tally of size nodes after the given ballots.
func Verdict(size int, kind Kind, got ...int) (v backend.Verdict, certain bool) {
	t := count(size, kind, got)
	return t.verdict()
}

// Settled returns the verdict after the timeout.
func Settled(size int, kind Kind, got ...int) backend.Verdict {
	t := count(size, kind, got)
	return t.settled()
}

func count(size int, kind Kind, got []int) tally {
	t := tally{size: size, subject: kind}
	for _, b := range got {
		t.add(ballot(b))
	}
	return t
}

// Wakeup returns the function that takes the notifications of size nodes, and one that stops it.
func Wakeup(size int, wake func(released bool)) (notify func(token string), stop func()) {
	w := &wakeup{needed: majority.Of(size), wake: wake, ask: func() {}}
	return w.onNotify, w.stop
}

// A Round is one that asks no node. The test hands it the replies.
type Round struct{ rd *round }

// NewRound returns an open round of the nodes of s, with these hooks. Each may be nil.
func NewRound(
	s *Store, kind Kind, onVote func(backend.Vote), onLateReply func(int, node.Reply), onLateVerdict func(backend.Decision),
) Round {
	rd := s.newRound("", onVote, kind)
	rd.onLateReply, rd.onLateVerdict = onLateReply, onLateVerdict
	return Round{rd}
}

// Add hands the round a reply of node i.
func (r Round) Add(i int, outcome backend.Outcome) { r.rd.add(i, node.Reply{Outcome: outcome}) }

// IsOpen reports whether a reply can still change the verdict.
func (r Round) IsOpen() bool { return r.rd.isOpen() }

// End closes the round with the replies so far, and returns its decision.
func (r Round) End() backend.Decision {
	r.rd.endLinger()
	return r.rd.decision()
}
