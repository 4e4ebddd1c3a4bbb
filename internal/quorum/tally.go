package quorum

import (
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/node"
)

// This file turns votes into a verdict. It sends no requests and reads no clock.

// A ballot is the answer of one node, as far as the verdict depends on it.
type ballot uint8

const (
	yes         ballot = iota // granted, extended, released
	no                        // refused
	abstained                 // the node does not vote, because it may have lost leases
	rejecting                 // an error that a retry cannot fix
	unreachable               // did not answer
	ballots
)

func ballotOf(r node.Reply) ballot {
	switch {
	case r.Outcome == backend.Granted:
		return yes
	case r.Outcome == backend.Refused:
		return no
	case r.Outcome == backend.Abstained:
		return abstained
	case r.Rejected:
		return rejecting
	default:
		return unreachable
	}
}

// A subject is what the nodes vote on. It decides what a refusal means.
type subject uint8

const (
	onLock    subject = iota // to acquire or read a lock: a refusal shows another owner
	onLease                  // to keep a lease: only refusals deny it, because a silent node may have the key
	onRelease                // to end a lease: as onLease, but a node without the key needs no release
)

// A tally counts the ballots of size nodes.
type tally struct {
	subject subject
	size    int
	got     [ballots]int
}

func (t *tally) add(b ballot) { t.got[b]++ }

func (t *tally) pending() int {
	left := t.size
	for _, n := range t.got {
		left -= n
	}
	return left
}

// verdict returns the verdict of the ballots so far, and whether it is certain: whether no
// pending ballot can change it. The rules, in this order:
//
//	Agreed      a majority says yes
//	Denied      a lock: a majority says yes or no. A lease: too few nodes are left for a majority of yes
//	Agreed      a release: a majority says yes or no
//	Rejected    a majority rejects the request
//	Unanswered  otherwise
func (t *tally) verdict() (v backend.Verdict, certain bool) {
	q, left := majority.Of(t.size), t.pending()
	gone := t.got[yes] + t.got[no] // for a release: nodes that do not have the key now
	denying, neededToDeny := gone, q
	if t.subject != onLock {
		denying, neededToDeny = t.got[no], t.size-q+1
	}
	canWin := t.got[yes]+left >= q
	switch {
	case t.got[yes] >= q:
		return backend.Agreed, true
	case t.subject == onRelease && gone >= q && t.got[no]+left < neededToDeny:
		return backend.Agreed, true
	case canWin:
		return backend.Unanswered, false
	case denying >= neededToDeny:
		return backend.Denied, true
	case t.got[rejecting] >= q:
		return backend.Rejected, true
	case t.subject == onRelease && gone+left >= q:
		return backend.Unanswered, false
	default:
		// Pending ballots can still turn this into Denied or Rejected if there are enough of them.
		return backend.Unanswered, denying+left < neededToDeny && t.got[rejecting]+left < q
	}
}

// settled returns the verdict if no pending node answers any more.
func (t *tally) settled() backend.Verdict {
	final := *t
	final.got[unreachable] += t.pending()
	v, _ := final.verdict()
	return v
}
