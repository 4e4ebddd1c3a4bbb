package recovery

import (
	"slices"
	"time"

	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/majority"
)

// An Answer is the reply of a node of a quorum to one attempt to get a lock, reduced to what the
// rules of this file depend on.
type Answer uint8

// The answers.
const (
	NoVote  Answer = iota // the node has failed, has stopped answering, or abstains without a pause
	Pending               // the node has not answered yet, but probably will
	Paused                // the lock is free on the node, but the node is in its pause
	Granted               // the node has set the key
	Refused               // the node has another key, or refuses for another reason
)

// A Voter is one node of a quorum in one attempt.
type Voter struct {
	Answer Answer

	// Epoch is the epoch that has answered. If the node has not answered, it is the last epoch that
	// the Locker has seen there. It is nil if the Locker knows none.
	Epoch *Epoch
}

// IsAtRisk reports whether e started less than riskPeriod before now, and so may lack the key of a
// running lease. It returns false if e is nil.
func (e *Epoch) IsAtRisk(riskPeriod time.Duration, now clock.Instant) bool {
	return e != nil && now.Sub(e.Started) < riskPeriod
}

// Discounted decides whether a majority of grants wins the lock although some of its nodes have
// restarted. It returns nil if the lock is won. Otherwise it returns the indexes of the grants that
// do not count.
//
// A node that has lost a lease must not complete a second majority, even if the holder misses the
// pause. For example, the nodes A and B grant a lock while C is partitioned. B restarts without its
// data, and then B and C grant the lock to a second caller. The grant of B is discounted, so that
// caller needs A too, and A refuses.
//
// But after a rolling restart all nodes are at risk, and locks must still work while one of them is
// down. So the grant of a node at risk is discounted only if there is evidence of a loss:
//
//   - A node that has loaded an append-only file is never discounted.
//   - A node that has loaded a snapshot is discounted if some node refuses the attempt, and some node
//     is older than it by more than 1.5 s.
//   - A node that has loaded nothing is discounted in that case too. It is also discounted if the
//     quorum seems to have been in use before the node started. The usual signs are that another node
//     has loaded data or is older by 30 s, or that the Locker has seen this node restart while an
//     older one kept running.
//
// So nodes that all start empty together, as those of a new quorum do, are not discounted. A promoted
// master counts as a node that has loaded nothing. mayHaveLostLease has the exact rules, which use
// every epoch that the Locker knows, even that of a node which is down now.
//
// In two cases the lock is won in spite of such evidence: if all nodes grant, and if the grants that
// count are a majority on their own.
//
// For example, take three nodes and a TTL of 30 s. A is down, B has run for a day, and C restarted
// 10 s ago. If C came up empty, no lock can be won for another 21 s, or until A is back. If C loaded
// a snapshot or an append-only file, B and C grant locks.
//
// To keep locks available, the rule accepts two risks, each of which gives a second holder only if
// the first one misses the pause. A node that has loaded data may still have lost a lease. And a
// quorum may look new although it is not, because the Locker knows only its restarted nodes.
func Discounted(voters []Voter, riskPeriod time.Duration, now clock.Instant) (indexes []int) {
	granted, anyRefused := count(voters, Granted), count(voters, Refused) > 0
	if granted == len(voters) {
		return nil // A node that still had an earlier lease would have refused.
	}
	for i, v := range voters {
		isEvidence := func(other Voter) bool {
			return other.Epoch != nil && v.Epoch.mayHaveLostLease(other.Epoch, anyRefused, riskPeriod)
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

// launchWindow is how far apart the nodes of a new quorum may start, as the pods of a StatefulSet do.
const launchWindow = 30 * time.Second

// mayHaveLostLease reports whether the epoch other, of any node of the quorum, is evidence that e
// has lost a lease. e is at risk. anyRefused means that some node has refused the attempt, which
// need not be the node of other.
//
// The difficulty is that a node which has lost its data looks just like a node of a new quorum in
// its first run. Only the other nodes, or the Locker's own History, can tell the two apart. The
// rules compare the nodes' starts with each other, and never with the present time. Otherwise a new
// quorum would stop granting locks at the moment when its first node is no longer at risk.
func (e *Epoch) mayHaveLostLease(other *Epoch, anyRefused bool, riskPeriod time.Duration) bool {
	lead := e.Started.Sub(other.Started) // how long other had been running when e started
	otherIsOlder, otherIsNewer := lead > startTolerance, lead < -startTolerance
	switch {
	case e.Loaded == AOF:
		return false
	case anyRefused && otherIsOlder:
		// The refusal may come from a lease that is older than e. If no node is older than e, then
		// the quorum is new or all nodes have restarted, and only the pause protects a lease.
		return true
	case e.Loaded == Snapshot:
		return false
	case other.Loaded != Nothing:
		// e is empty, and other has loaded data, so the quorum has been in use. That proves nothing
		// if other restarted after e started: e may still be in its first run.
		return !otherIsNewer || e.followsKnownEpoch
	}
	// Neither has loaded data, so e may simply be the last node of a new quorum to start. That is ruled
	// out if the Locker has seen e restart, or if other is older by 30 s or by a TTL. The risk period is
	// a TTL plus one AgeUncertainty, and lead may be too short by another.
	isAfterLaunch := lead >= min(launchWindow, riskPeriod-2*AgeUncertainty)
	isRestart := e.followsKnownEpoch || isAfterLaunch
	return otherIsOlder && isRestart
}

// MustWait reports whether an attempt that has a majority of grants must still wait for the Pending
// nodes, because their answers could discount too many of those grants.
//
// It assumes the worst: each Pending node refuses, and one whose epoch is unknown turns out to be
// older than all nodes at risk. For example, an old node and a node that has just loaded a snapshot
// have granted the lock. The attempt waits for the third node, whose refusal would discount the
// second grant. With an append-only file instead of the snapshot, it does not wait.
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

// Exempt returns the indexes of the Paused nodes that may grant the lock in spite of their pause.
// The caller asks those nodes again. If the result is nil, the pause applies to all.
//
// In a rolling restart, the next node often stops as soon as the previous one answers. The majority
// then needs a node that is in its pause, and calls with a short deadline would fail although
// nothing was lost. But the pause is only needed for a lease that a whole majority has lost. If
// only a minority pauses, every majority includes a node that is past its pause. That node has had
// each lease all along or has got it back, provided that the lease has spread to all nodes.
//
// So the Paused nodes that have loaded data are exempt if all of the following hold:
//
//   - Fewer nodes than a majority are in their pause. A node for which isLikelyPastPause holds is
//     taken to be past its pause.
//   - With their grants, the attempt has a majority.
//   - [Discounted] lets that majority count.
//
// For example, A is down, B grants, and C loaded a snapshot a second ago. C is exempt. C would not be
// exempt if it had come up empty, if A refused, or if B had restarted together with C.
func Exempt(voters []Voter, riskPeriod time.Duration, now clock.Instant) (indexes []int) {
	ifExempt, pausing := slices.Clone(voters), 0
	for i, v := range voters {
		if v.Answer != Paused {
			continue
		}
		if !v.Epoch.isLikelyPastPause(voters, now) {
			pausing++
		}
		if v.Epoch.Loaded != Nothing {
			ifExempt[i].Answer, indexes = Granted, append(indexes, i)
		}
	}
	needed := majority.Of(len(voters))
	if pausing >= needed || count(ifExempt, Granted) < needed || Discounted(ifExempt, riskPeriod, now) != nil {
		return nil
	}
	return indexes
}

// isLikelyPastPause reports whether e pauses only because no process has written its marker, and
// has most likely been reachable for a while.
//
// A server that has loaded data pauses for the first process that reaches it, however late that comes.
// If processes are rare, one that starts during a rolling restart would find a majority in its pause.
// But in a rolling restart the next node stops only when e answers. So e counts as past
// its pause if it is three seconds old, and another node has started more than 1.5 s after it.
//
// That does not hold if a majority is known to have started together with e. Those nodes may have
// loaded for equally long, or have passed a readiness probe at the same moment. A node with an
// unknown epoch is not counted among them, because each rolling restart has one node that is down.
func (e *Epoch) isLikelyPastPause(voters []Voter, now clock.Instant) bool {
	together, later := 0, 0 // together includes e itself
	for _, v := range voters {
		switch {
		case v.Epoch == nil:
		case v.Epoch.Started.Sub(e.Started).Abs() <= startTolerance:
			together++
		case e.Started.Before(v.Epoch.Started):
			later++
		}
	}
	isRolling := later > 0 && together < majority.Of(len(voters))
	return isRolling && e.isFirstContact && e.Loaded != Nothing && now.Sub(e.Started) >= Pause+AgeUncertainty
}

// count returns how many of the voters have given the answer a.
func count(voters []Voter, a Answer) int {
	return majority.Count(voters, func(v Voter) bool { return v.Answer == a })
}
