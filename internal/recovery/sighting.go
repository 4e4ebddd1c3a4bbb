package recovery

import (
	"cmp"
	"slices"
	"time"

	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/majority"
)

// A Sighting is what the waiters of a lock have seen of its holder. If a server loses its data, they
// sit out that holder's lease, because the holder may still be working. Unlike the pause, this also
// helps if the holder cannot reach the server, after a flush, and on a server without INFO.
//
// A free key alone shows nothing, because a release and an operator's DEL must free the lock at
// once. The evidence is the key's fencing counter, which outlasts both. Each grant raises its value,
// and each extension moves its expiry, so only a loss of data can set it back. The script outwait.lua
// reports the counter with each refusal, and refuses in the holder's name if it has been set back.
//
// For example, a standby is refused at 100 s by a lease of 30 s. Redis is flushed at 100.5 s, and the
// standby asks again at 100.9 s. The holder may have renewed its lease in between, so the standby waits
// until 130.9 s at the latest. It waits no longer than until the holder tries to release the lock,
// which leaves a tombstone.
//
// A Sighting lasts only while somebody waits. A refusal of an earlier call proves nothing, because the
// lock may have been released unseen, and its counter may have expired since.
//
// A Sighting is immutable: its methods return a new one. nil stands for no holder.
//
// Reading the counter costs a waiter two or three commands for each attempt, and no request. Its
// expiry is needed for a snapshot that has the grant but lacks the renewals. These are the limits:
//
//   - The holder and the waiter must both use fencing. Permits and readers are not covered.
//   - If the holder has died too, or has released the lock at about the time of the loss, the
//     waiter is delayed by about a TTL.
//   - Deleting the counter together with the key looks like a loss. So does a node of a quorum that
//     has never had the lock.
//   - A holder that runs commit 43241fbc moves the counter's expiry only once its lease is 30 s
//     old. Until then, a snapshot does not look like a loss.
//   - A slot that moves to a master whose clock is behind looks like a loss if the lock is released
//     before the waiter's next attempt.
type Sighting struct {
	Token string // of the holder, whose grant has raised the counter

	counters []Counter // the furthest that each node has shown beside the holder's key

	since      clock.Instant // when the first refusal arrived
	refusedAt  clock.Instant // when the latest one arrived that showed the key
	lostAt     clock.Instant // when the first answer after that arrived that showed a loss, or 0
	answeredAt clock.Instant // when a node last showed the key, or its loss

	end     clock.Instant // the latest expiry that the key has had
	longest time.Duration // the most time that the key has had left
}

// A Counter is the state of a fencing counter on one node. The zero value means that it is not known.
type Counter struct {
	Value  int64 // 0 if the node has no counter
	Expiry int64 // in ms, on the node's clock
}

// tolerance is how much two readings of one expiry may differ. The script reads the node's clock twice.
const tolerance = 100 * time.Millisecond

// isSetBackFrom reports whether c is an earlier state than other. outwait.lua has the same rule.
func (c Counter) isSetBackFrom(other Counter) bool {
	return c.Value < other.Value || c.Value == other.Value && c.Expiry < other.Expiry-tolerance.Milliseconds()
}

// CounterOf returns the least state that the counter of a node must have, unless that node has lost data.
//
// A round ends before the slowest node has answered, so some counters are never seen. If those nodes granted the lock
// after a flush, the attempts of two standbys could raise enough counters to make the loss look like a release. So
// once a majority is known, each other node is taken to have had the lowest of their values.
func (s *Sighting) CounterOf(node int) Counter {
	known := slices.DeleteFunc(slices.Clone(s.counters), func(c Counter) bool { return c == Counter{} })
	if s.counters[node] != (Counter{}) || len(known) < majority.Of(len(s.counters)) {
		return s.counters[node]
	}
	return Counter{Value: slices.MinFunc(known, func(a, b Counter) int { return cmp.Compare(a.Value, b.Value) }).Value}
}

// WithKey returns s after nodes have shown the key of the holder token, with so much time left at now. counters has an
// entry for each node. s may be nil.
func (s *Sighting) WithKey(token string, left time.Duration, counters []Counter, now clock.Instant) *Sighting {
	if s == nil || s.Token != token {
		s = &Sighting{Token: token, since: now}
	}
	// A master to which the key has moved may have another clock, but unlike a snapshot it has the whole rest of the lease.
	// On a quorum, left may be that of another node.
	isFromSnapshot, isWhole := false, len(counters) == 1 && s.end.Sub(now.Add(left)) < tolerance
	for i, earlier := range s.counters {
		switch c := counters[i]; {
		case c == Counter{}:
			counters[i] = earlier
		case c.Value > 0 && c.isSetBackFrom(earlier) && !isWhole:
			counters[i], isFromSnapshot = earlier, true
		} // A key without any counter has lost it to an eviction or a DEL, so its absence will be no evidence later.
	}
	next := *s
	next.end, next.longest, next.counters = max(s.end, now.Add(left)), max(s.longest, left), counters
	// A key that a snapshot has brought back tells nothing about the lease, unless it has been renewed since.
	if isRenewed := next.end.Sub(s.end) > minStay; isFromSnapshot && !isRenewed {
		return next.WithLoss(now)
	}
	next.refusedAt, next.answeredAt, next.lostAt = now, now, 0
	return &next
}

// WithLoss returns s after nodes have shown at now that they have lost the holder's key, or its renewals.
func (s *Sighting) WithLoss(now clock.Instant) *Sighting {
	next := *s
	if now.Sub(s.answeredAt) > counterRetention { // Left goes on counting only the term that was seen.
		next.refusedAt = s.end
	}
	next.lostAt, next.answeredAt = cmp.Or(s.lostAt, now), now
	return &next
}

// minStay is how long a holder must have been seen before its lease is sat out. The holders of a busy
// key are gone long before a server is back, and its waiters should not pay for reading the counter.
const minStay = 250 * time.Millisecond

// Left returns for how long after now the holder may still be working if its key is lost. It returns 0
// if an attempt at now need not ask about that. ttl is the waiter's own. s may be nil.
func (s *Sighting) Left(ttl time.Duration, now clock.Instant) time.Duration {
	if s == nil || now.Sub(s.since) < minStay {
		return 0
	}
	// After counterRetention without news, the counter may simply have expired. So only the term that was seen counts.
	if now.Sub(s.answeredAt) > counterRetention {
		return max(s.end.Sub(now), 0)
	}
	// No refusal tells the holder's TTL. A lease that is renewed has at least two thirds of it left, and a
	// standby most likely has the same TTL as its leader.
	if 2*ttl > 3*s.longest || ttl < s.longest {
		ttl = s.longest
	}
	end := s.end
	// A renewal may have come between the latest refusal and the loss. An outage does not rule that out, because it may
	// have been only the waiter's.
	if mayBeRenewed := s.end.Sub(s.refusedAt) > ttl/2; mayBeRenewed {
		end = max(end, cmp.Or(s.lostAt, now).Add(ttl))
	}
	return max(end.Sub(now), 0)
}
