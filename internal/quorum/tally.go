package quorum

import (
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/node"
)

// A ballot is the reply of one node, reduced to what the verdict depends on.
type ballot uint8

const (
	yes         ballot = iota // the node has granted, extended or released
	no                        // the node has refused: the key is another owner's, or the lease is gone
	abstained                 // the node does not vote, because it may have lost leases
	rejecting                 // the node has answered with an error that a retry cannot fix
	unreachable               // the node has not answered, or has answered with a transient error
	ballots                   // the number of different ballots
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

// A subject is what the nodes vote on. It decides how many refusals make the verdict Denied.
type subject uint8

const (
	// onLock is for acquiring or reading a lock. If a majority has voted and no majority can say yes,
	// some other caller is in the way, and the request is Denied.
	onLock subject = iota

	// onLease is for keeping a lease. Denied ends the holder's work, so it takes so many refusals that
	// no majority can have the key. A node that has not answered may still have it.
	onLease

	// onRelease is for ending a lease. Denied means that the lease had been lost, as with onLease.
	// Short of that, a node that lacks the key is as good as one that has deleted it.
	onRelease
)

// A tally counts the ballots of size nodes. It sends no requests and reads no clock.
type tally struct {
	subject subject
	size    int
	got     [ballots]int
}

func (t *tally) add(b ballot) { t.got[b]++ }

// pending returns the number of nodes whose ballots have not been added.
func (t *tally) pending() int {
	left := t.size
	for _, n := range t.got {
		left -= n
	}
	return left
}

// verdict returns the verdict of the ballots so far, and whether it is certain, which means that no
// pending ballot can change it. Once all ballots are in, the first of these rules applies:
//
//	Agreed      a majority says yes
//	Denied      onLock: a majority says yes or no
//	Denied      onLease and onRelease: so many say no that the others are no majority
//	Agreed      onRelease: a majority says yes or no
//	Rejected    a majority rejects the request
//	Unanswered  otherwise
//
// For example, one of three nodes refuses a lock, and one is unreachable. The lock cannot be won any
// more, but the verdict is not certain. It is Denied if the third node votes, and Unanswered if not.
func (t *tally) verdict() (v backend.Verdict, certain bool) {
	needed, left := majority.Of(t.size), t.pending()
	voted := t.got[yes] + t.got[no]
	denying, neededToDeny := voted, needed
	if t.subject != onLock {
		denying, neededToDeny = t.got[no], t.size-needed+1
	}
	canWin := t.got[yes]+left >= needed
	switch {
	case t.got[yes] >= needed:
		return backend.Agreed, true
	case t.subject == onRelease && voted >= needed && t.got[no]+left < neededToDeny:
		return backend.Agreed, true
	case canWin:
		return backend.Unanswered, false
	case denying >= neededToDeny:
		return backend.Denied, true
	case t.got[rejecting] >= needed:
		return backend.Rejected, true
	case t.subject == onRelease && voted+left >= needed:
		return backend.Unanswered, false
	default:
		// Pending ballots can still turn this into Denied or Rejected if there are enough of them.
		return backend.Unanswered, denying+left < neededToDeny && t.got[rejecting]+left < needed
	}
}

// settled returns the verdict for the case that none of the pending nodes answers.
func (t *tally) settled() backend.Verdict {
	final := *t
	final.got[unreachable] += t.pending()
	v, _ := final.verdict()
	return v
}
