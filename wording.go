package distlock

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/majority"
)

// This file has the parts of the texts of errors and votes.

// verdictText returns the text of ErrUnavailable or ErrRejected in the terms of one Redis or of a quorum.
func verdictText(verdict error, votes []Vote) string {
	switch isRejected := errors.Is(verdict, ErrRejected); {
	case len(votes) > 1 && isRejected:
		return "a majority of nodes rejected the request permanently"
	case !isRejected && slices.ContainsFunc(votes, isOverloaded):
		return "Redis or this process is overloaded"
	case len(votes) > 1 && slices.ContainsFunc(votes, isUnconfirmed):
		return "replicas confirmed the write on too few nodes"
	case len(votes) > 1 && lacksOnlyGuardedNodes(votes):
		return "too few nodes can grant locks"
	case len(votes) > 1:
		return "too few nodes answered"
	case len(votes) == 1 && isUnconfirmed(votes[0]):
		return "too few replicas confirmed the write"
	case len(votes) == 1 && isGuarded(votes[0]):
		return "Redis is within its failover guard, and grants no locks yet"
	case len(votes) == 1 && hasJustStarted(votes[0]):
		return "Redis has just started, and grants no locks yet"
	case len(votes) == 1 && wasJustPromoted(votes[0]):
		return "Redis has just failed over, and grants no locks yet"
	case len(votes) == 1 && mayBeReplaced(votes[0]):
		return "Redis may have failed over to another master"
	case len(votes) == 1 && votes[0].Outcome == Abstained:
		return "Redis is within its restart guard, and grants no locks yet"
	}
	return withoutPackage(verdict)
}

// maxTokenText leaves the library's own tokens whole. Resume also takes those of other libraries.
const maxTokenText = 400

// shortKey returns a key as errors show it.
func shortKey(key string) string { return shorten(key, 200) }

// shorten leaves out the middle of a text that has more than limit bytes.
func shorten(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit/2]+"..."+text[len(text)-limit/2:], "")
}

// heldBy returns a text that names the holder of a lock. Either argument may be zero: unknown.
func heldBy(owner string, remaining time.Duration) string {
	s := "held by " + cmp.Or(owner, "someone else")
	if remaining > 0 {
		s += fmt.Sprintf(", lease ends in %v", rounded(remaining))
	}
	return s
}

// completedBy says whose run succeeded, and for how long that counts.
func completedBy(owner string, remaining time.Duration) string {
	return fmt.Sprintf("done by %s, period ends in %v", cmp.Or(owner, "an earlier run"), rounded(remaining))
}

// leaseTimes returns the settings that decide which outage a lease survives, as the start of a list. It returns "" for
// an error that a program has made itself.
func leaseTimes(ttl, grace time.Duration) string {
	switch {
	case ttl == 0:
		return ""
	case grace == 0:
		return fmt.Sprintf("TTL %v, ", ttl)
	}
	return fmt.Sprintf("TTL %v, grace period %v, ", ttl, grace)
}

func rounded(remaining time.Duration) time.Duration {
	if remaining > time.Second {
		return remaining.Round(100 * time.Millisecond)
	}
	return remaining.Round(time.Millisecond)
}

// majorityOwner returns the holder that a majority of the votes names, and the rest of its lease.
func majorityOwner(votes []Vote) (string, time.Duration) {
	for _, candidate := range votes {
		count := majority.Count(votes, func(v Vote) bool { return v.Outcome == Refused && v.Owner == candidate.Owner })
		if count > len(votes)/2 {
			return candidate.Owner, remaining(votes, candidate.Owner)
		}
	}
	return "", 0
}

// remaining returns the longest time for which a node keeps the key of a holder.
func remaining(votes []Vote, owner string) (longest time.Duration) {
	for _, v := range votes {
		if v.Outcome == Refused && v.Owner == owner {
			longest = max(longest, v.Remaining)
		}
	}
	return longest
}

// withoutPackage returns err's text without the prefix "distlock: ".
func withoutPackage(err error) string { return strings.TrimPrefix(err.Error(), "distlock: ") }

// failedVotes returns a line for each node that did not grant the request.
func failedVotes(votes []Vote) string {
	var b strings.Builder
	for _, v := range votes {
		if v.Outcome != Granted {
			b.WriteString("\n\t" + v.String())
		}
	}
	return b.String()
}

// serversOf names the servers that have key, for an error that blames them but has no failed votes.
func (l *Locker) serversOf(key string) string { return l.store.Servers(l.cfg.KeyPrefix + key) }

// serversLine returns the line that stands in for those of the votes.
func serversLine(servers string) string {
	if servers == "" {
		return ""
	}
	return "\n\tthe key is on " + servers
}

// verb is String for the line of a vote. After an address, "refused" would read as a refused connection,
// and "abstained" means nothing to the user of one Redis.
func (o Outcome) verb() string {
	switch o {
	case Refused:
		return "answered"
	case Abstained:
		return "declined"
	default:
		return o.String()
	}
}

// maxErrorText bounds the text of a node's error, which may repeat a long key.
const maxErrorText = 1200

// format returns the vote on one line, with another word for the outcome.
func (v Vote) format(outcome string) string {
	where := cmp.Or(v.Server, v.Node)
	if v.Outcome == Unreachable && v.Latency == 0 && v.Err != nil {
		return where + ": " + shorten(v.Err.Error(), maxErrorText)
	}
	var answer interface{ RedisError() } // implemented by the errors that a server answers
	if isUnconfirmed(v) {
		outcome = "unconfirmed"
	} else if isOverloaded(v) {
		outcome = "overloaded"
	} else if v.Outcome == Unreachable && errors.As(v.Err, &answer) {
		outcome = "error"
	}
	s := where + ": " + outcome
	if v.Latency > 0 {
		s += fmt.Sprintf(" after %v", v.Latency.Round(time.Microsecond))
	}
	switch {
	case v.Owner != "":
		s += ": " + heldBy(v.Owner, v.Remaining)
	case v.Remaining > 0 && outcome != Refused.verb():
		s += fmt.Sprintf(", key expires in %v", v.Remaining)
	case v.Remaining > 0:
		s += fmt.Sprintf(": the key is taken, and expires in %v", v.Remaining)
	case v.Outcome == Refused && v.Err == nil:
		s += ": the key is gone"
	}
	if v.Err != nil {
		s += ": " + shorten(v.Err.Error(), maxErrorText)
	}
	return s
}

// lacksOnlyGuardedNodes reports whether a majority has answered, but some of those nodes are within a guard or have just started.
func lacksOnlyGuardedNodes(votes []Vote) bool {
	counts := map[Outcome]int{}
	for _, v := range votes {
		counts[v.Outcome]++
	}
	return counts[Abstained] > 0 && 2*counts[Unreachable] < len(votes)
}

// completedVotes is failedVotes for a key that has the completion record of owner, and so no lease.
func completedVotes(votes []Vote, owner string) string {
	var b strings.Builder
	for _, v := range votes {
		if v.Outcome == Refused && v.Owner == owner && v.Remaining > 0 {
			fmt.Fprintf(&b, "\n\t%s: keeps the key for another %v", cmp.Or(v.Server, v.Node), rounded(v.Remaining))
		} else if v.Outcome != Granted {
			b.WriteString("\n\t" + v.String())
		}
	}
	if remaining(votes, owner) > wording.LongPeriod {
		b.WriteString("\n\t" + wording.EndThePeriod)
	}
	return b.String()
}
