package redlock

import (
	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/majority"
)

// This file turns votes into a verdict. It sends no requests and reads no clock.

// quorum returns the size of the smallest majority of n nodes.
func quorum(n int) int { return majority.Of(n) }

// A ballot is the answer of one node, as far as the verdict depends on it.
type ballot uint8

const (
	yes         ballot = iota // granted, extended, released
	no                        // refused
	abstained                 // the node does not vote, because it restarted
	rejecting                 // an error that a retry cannot fix
	unreachable               // did not answer
	ballots
)

// A tally counts the ballots of size nodes.
type tally struct {
	size int
	got  [ballots]int

	// lease means that the request concerns a lease that is held, not a free lock. Only
	// refusals deny it, because a node that does not answer may still have the key.
	lease bool

	// release means that the request ends the lease. A node that has no key any more then
	// counts like one that deletes it. lease is also set.
	release bool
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
//	Agreed      a quorum says yes
//	Denied      a lock: a quorum says yes or no. A lease: too few nodes are left for a quorum of yes
//	Agreed      a release: a quorum says yes or no
//	Rejected    a quorum rejects the request
//	Unanswered  otherwise
func (t *tally) verdict() (v distlock.Verdict, certain bool) {
	q, left := quorum(t.size), t.pending()
	gone := t.got[yes] + t.got[no] // for a release: nodes that do not have the key now
	denying, neededToDeny := gone, q
	if t.lease {
		denying, neededToDeny = t.got[no], t.size-q+1
	}
	canWin := t.got[yes]+left >= q
	switch {
	case t.got[yes] >= q:
		return distlock.Agreed, true
	case t.release && gone >= q && t.got[no]+left < neededToDeny:
		return distlock.Agreed, true
	case canWin:
		return distlock.Unanswered, false
	case denying >= neededToDeny:
		return distlock.Denied, true
	case t.got[rejecting] >= q:
		return distlock.Rejected, true
	case t.release && gone+left >= q:
		return distlock.Unanswered, false
	default:
		// Pending ballots can still turn this into Denied or Rejected if there are enough of them.
		return distlock.Unanswered, denying+left < neededToDeny && t.got[rejecting]+left < q
	}
}

// settled returns the verdict if no pending node answers any more.
func (t *tally) settled() distlock.Verdict {
	final := *t
	final.got[unreachable] += t.pending()
	v, _ := final.verdict()
	return v
}
