package recovery

import (
	"slices"
	"time"

	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/majority"
)

// This file keeps a node that has restarted from completing a second majority, even if the holder does nothing.
//
// For example, a lock is granted by the nodes A and B, while C is cut off. B then restarts without its data, and a second
// caller is granted the lock by B and C. B has started later than C, so its grant counts only if A grants too. A refuses,
// or does not answer, and the caller does not get the lock.

// An Answer is what a node has said to an attempt.
type Answer uint8

// The answers.
const (
	NoVote  Answer = iota // it has failed or abstained, or is known to be silent
	Awaited               // it may still answer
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

// MustWait reports whether a majority of grants needs the answers that are still awaited. It does if too few of the grants
// are beyond doubt. A node whose epoch is not known yet may turn out to be the oldest one.
func MustWait(voters []Voter, memory time.Duration, now clock.Instant) bool {
	oldest := oldestStart(voters, now)
	if slices.ContainsFunc(voters, func(v Voter) bool { return v.Answer == Awaited && v.Epoch == nil }) {
		oldest = now.Add(-memory - Pause)
	}
	return count(voters, Awaited) > 0 && !isMajorityWithout(doubted(voters, oldest, memory, now), voters)
}

// Discounted returns the indexes of the grants that must not count, if the others are then no majority. Otherwise it
// returns none, and the lock is granted.
func Discounted(voters []Voter, memory time.Duration, now clock.Instant) []int {
	if count(voters, Granted) == len(voters) {
		return nil // A node that still has an earlier lease would have refused.
	}
	indexes := doubted(voters, oldestStart(voters, now), memory, now)
	// Nodes with an append-only file have rarely lost anything, so only a refusal counts against them. Otherwise a rolling
	// restart of such nodes would stop all locks. But they do not vouch for a young node without one.
	mayBeWiped := func(v Voter) bool { return v.Answer == Granted && v.Epoch.IsYoung(memory, now) && !v.Epoch.HasLog }
	areTrusted := count(voters, Refused) == 0 && !slices.ContainsFunc(voters, mayBeWiped)
	if areTrusted || isMajorityWithout(indexes, voters) {
		return nil
	}
	return indexes
}

// doubted returns the indexes of the nodes that have granted, are young, and have started later than the oldest one. Nodes
// that have started together are a new deployment, or have all lost the lease.
func doubted(voters []Voter, oldest clock.Instant, memory time.Duration, now clock.Instant) (indexes []int) {
	for i, v := range voters {
		if v.Answer == Granted && v.Epoch.IsYoung(memory, now) && v.Epoch.Started.Sub(oldest) > sameStart {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

func oldestStart(voters []Voter, now clock.Instant) clock.Instant {
	oldest := now
	for _, v := range voters {
		if v.Epoch != nil {
			oldest = min(oldest, v.Epoch.Started)
		}
	}
	return oldest
}

func isMajorityWithout(grants []int, voters []Voter) bool {
	return count(voters, Granted)-len(grants) >= majority.Of(len(voters))
}

func count(voters []Voter, a Answer) (n int) {
	for _, v := range voters {
		if v.Answer == a {
			n++
		}
	}
	return n
}
