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
// on evidence. For a node that has started within a TTL:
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
	Pending               // it may still answer
	Paused                // it would have granted the lock, but for its pause
	Granted
	Refused
)

// A Voter is one node of a quorum.
type Voter struct {
	Answer Answer
	Epoch  *Epoch // nil if none is known
}

// IsAtRisk reports whether e, which may be nil, may lack a lease that still runs at now.
func (e *Epoch) IsAtRisk(riskPeriod time.Duration, now clock.Instant) bool {
	return e != nil && now.Sub(e.Started) < riskPeriod
}

// Discounted returns the indexes of the grants that must not count, if the others are then no majority. Otherwise it
// returns none, and the lock is granted.
func Discounted(voters []Voter, riskPeriod time.Duration, now clock.Instant) (indexes []int) {
	granted, isRefused := count(voters, Granted), count(voters, Refused) > 0
	if granted == len(voters) {
		return nil // A node that still has an earlier lease would have refused.
	}
	for i, v := range voters {
		isEvidence := func(other Voter) bool {
			return other.Epoch != nil && v.Epoch.mayLackLeaseOf(other.Epoch, isRefused, riskPeriod)
		}
		if v.Answer == Granted && v.Epoch.IsAtRisk(riskPeriod, now) && slices.ContainsFunc(voters, isEvidence) {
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
func (e *Epoch) mayLackLeaseOf(other *Epoch, isRefused bool, riskPeriod time.Duration) bool {
	lead := e.Started.Sub(other.Started)
	switch {
	case e.Loaded == AOF:
		return false
	case isRefused && lead > sameStart: // Nodes that have started together are new, or have all lost the lease.
		return true
	case e.Loaded == Snapshot:
		return false
	case other.Loaded != Nothing:
		// The other node has data, so the quorum is not new. But if it has restarted later, e may still be in its first run.
		return lead >= -sameStart || e.isSuccessor
	}
	// All are empty. Unless the Locker has seen e restart, it may only have been the last node of a new quorum to start.
	return lead > sameStart && (e.isSuccessor || lead >= min(launchTime, riskPeriod-2*AgeError))
}

// MustWait reports whether a majority of grants needs the answers that are still awaited. It does if their refusals would
// discount too many of the grants. A node whose epoch is not known yet may turn out to be the oldest one.
func MustWait(voters []Voter, riskPeriod time.Duration, now clock.Instant) bool {
	worst := slices.Clone(voters)
	for i, v := range voters {
		if v.Answer == Pending {
			worst[i].Answer = Refused
		}
		if v.Answer == Pending && v.Epoch == nil {
			worst[i].Epoch = &Epoch{Started: now.Add(-riskPeriod - Pause)}
		}
	}
	return count(voters, Pending) > 0 && Discounted(worst, riskPeriod, now) != nil
}

// Exempt returns the indexes of the nodes that may grant the lock in spite of their pause, if they complete a majority that
// counts. Otherwise it returns none, and the caller sits out the pause.
//
// The pause is for a lease that a whole majority has lost. If only a minority pauses, each majority has a node that is past its
// pause, and so has had the lease all along or has got it back. The nodes that have loaded their data then need not wait.
func Exempt(voters []Voter, riskPeriod time.Duration, now clock.Instant) (indexes []int) {
	excused, pausing := slices.Clone(voters), 0
	for i, v := range voters {
		if v.Answer != Paused {
			continue
		}
		if !v.Epoch.hasServedOthers(voters, now) {
			pausing++
		}
		if v.Epoch.Loaded != Nothing {
			excused[i].Answer, indexes = Granted, append(indexes, i)
		}
	}
	needed := majority.Of(len(voters))
	if pausing >= needed || count(excused, Granted) < needed || Discounted(excused, riskPeriod, now) != nil {
		return nil
	}
	return indexes
}

// hasServedOthers reports whether e most likely pauses only because this Locker is new, and cannot tell how long e has taken to
// load its data. In a rolling restart, each new process would then pause. But there, the nodes start one after the other, and
// the next one stops only when e answers. A majority that has started together may also have become reachable together.
func (e *Epoch) hasServedOthers(voters []Voter, now clock.Instant) bool {
	together, later := 0, 0
	for _, v := range voters {
		switch {
		case v.Epoch == nil:
		case v.Epoch.Started.Sub(e.Started).Abs() <= sameStart:
			together++
		case e.Started.Before(v.Epoch.Started):
			later++
		}
	}
	isRolling := later > 0 && together < majority.Of(len(voters))
	return isRolling && e.isFirst && e.Loaded != Nothing && now.Sub(e.Started) >= Pause+AgeError
}

func count(voters []Voter, a Answer) (n int) {
	for _, v := range voters {
		if v.Answer == a {
			n++
		}
	}
	return n
}
