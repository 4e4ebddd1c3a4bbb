package recovery

import (
	"slices"
	"time"

	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/majority"
)

// This file decides which nodes of a quorum may complete a majority after a restart.
//
// A node that has lost a lease must not complete a second majority, even if the holder does nothing. For example, the nodes A
// and B grant a lock while C is cut off. B restarts without its data, and B and C then grant the lock to a second caller. The
// grant of B is discounted, so that caller needs A too, which refuses.
//
// But a rolling restart makes all nodes young, and locks must go on while one of them is down. So a grant is discounted only
// on evidence. For a node that has started within a TTL, and after another node:
//
//	it has loaded         beside a refusal   beside a silent node
//	an append-only file   counts             counts
//	a snapshot            is discounted      counts
//	nothing               is discounted      is discounted, unless the quorum is new

// An Answer is what a node has said to an attempt.
type Answer uint8

// The answers.
const (
	NoVote  Answer = iota // it has failed or abstained, or is known to be silent
	Awaited               // it may still answer
	Paused                // it would have granted the lock, but for its pause
	Granted
	Refused
)

// A Voter is one node of a quorum.
type Voter struct {
	Answer Answer
	Epoch  *Epoch // nil if none is known
}

// IsYoung reports whether e, which may be nil, may lack a lease that still runs at now.
func (e *Epoch) IsYoung(memory time.Duration, now clock.Instant) bool {
	return e != nil && now.Sub(e.Started) < memory
}

// Discounted returns the indexes of the grants that must not count, if the others are then no majority. Otherwise it
// returns none, and the lock is granted.
func Discounted(voters []Voter, memory time.Duration, now clock.Instant) (indexes []int) {
	granted, isRefused := count(voters, Granted), count(voters, Refused) > 0
	if granted == len(voters) {
		return nil // A node that still has an earlier lease would have refused.
	}
	for i, v := range voters {
		isEvidence := func(other Voter) bool {
			return other.Epoch != nil && v.Epoch.mayLackLeaseOf(other.Epoch, isRefused, memory)
		}
		if v.Answer == Granted && v.Epoch.IsYoung(memory, now) && slices.ContainsFunc(voters, isEvidence) {
			indexes = append(indexes, i)
		}
	}
	if granted-len(indexes) >= majority.Of(len(voters)) {
		return nil
	}
	return indexes
}

// launchTime is how long after each other the nodes of a new quorum may start, as the pods of a StatefulSet do.
const launchTime = 30 * time.Second

// mayLackLeaseOf reports whether another node of the quorum is evidence that the young epoch e has lost a lease. isRefused
// means that some node has refused the attempt. The result does not depend on the time, so a quorum that has counted as new
// does not stop granting when its oldest node comes of age.
func (e *Epoch) mayLackLeaseOf(other *Epoch, isRefused bool, memory time.Duration) bool {
	lead := e.Started.Sub(other.Started)
	switch {
	case e.Loaded == Log:
		return false
	case isRefused && lead > sameStart: // Nodes that have started together are new, or have all lost the lease.
		return true
	case e.Loaded == Snapshot:
		return false
	case other.Loaded != Nothing:
		// The other node has data, so the quorum is not new. But if it has restarted later, e may still be in its first run.
		return lead >= -sameStart
	}
	return lead > sameStart && lead >= min(launchTime, memory-2*AgeError)
}

// MustWait reports whether a majority of grants needs the answers that are still awaited. It does if their refusals would
// discount too many of the grants. A node whose epoch is not known yet may turn out to be the oldest one.
func MustWait(voters []Voter, memory time.Duration, now clock.Instant) bool {
	worst := slices.Clone(voters)
	for i, v := range voters {
		if v.Answer == Awaited {
			worst[i].Answer = Refused
		}
		if v.Answer == Awaited && v.Epoch == nil {
			worst[i].Epoch = &Epoch{Started: now.Add(-memory - Pause)}
		}
	}
	return count(voters, Awaited) > 0 && Discounted(worst, memory, now) != nil
}

// Excused returns the indexes of the nodes that may grant the lock in spite of their pause, if they complete a majority that
// counts. Otherwise it returns none, and the caller sits out the pause.
//
// The pause is for a lease that a whole majority has lost. But a lease spreads to all nodes, and a node that is past its pause
// has had it all along, or has got it back. So if such a serving node finds the lock free, the nodes that have loaded their data
// need not wait. If all nodes restart together, none serves until the first pause is over.
func Excused(voters []Voter, memory time.Duration, now clock.Instant) (indexes []int) {
	excused, isSeenFree := slices.Clone(voters), count(voters, Granted) > 0
	for i, v := range voters {
		if v.Answer == Paused && v.Epoch.Loaded != Nothing {
			excused[i].Answer, indexes = Granted, append(indexes, i)
			isSeenFree = isSeenFree || !v.Epoch.Seen.Before(v.Epoch.PauseEnd) // Only its script has paused: see Policy.InQuorum.
		}
	}
	if !isSeenFree || count(excused, Granted) < majority.Of(len(voters)) || Discounted(excused, memory, now) != nil {
		return nil
	}
	return indexes
}

func count(voters []Voter, a Answer) (n int) {
	for _, v := range voters {
		if v.Answer == a {
			n++
		}
	}
	return n
}
