package lease

import (
	"time"

	"github.com/lilith/distlock/internal/clock"
)

// A Term is the time for which the holder may rely on one request: an acquisition or an extension.
// It counts only if a majority of the nodes agrees to that request.
type Term struct {
	TTL        time.Duration // that the request sends
	Start, End clock.Instant
	StartWall  time.Time // Start on the wall clock, which never decides when a lease ends
}

// NewTerm returns the term of a request for ttl. Call it before the request is sent to any node.
//
// This is the only place where the end of a lease is computed. Each node starts the key's TTL later
// than Start, when the request arrives. So on every node that agrees, the key outlives the term by
// the grace at least, however long the answers take.
func NewTerm(ttl time.Duration, m Margin) Term {
	start, wall := clock.Read()
	return Term{TTL: ttl, Start: start, End: start.Add(m.Validity(ttl)), StartWall: wall}
}

// IsOver reports whether the term has ended at now.
func (t Term) IsOver(now clock.Instant) bool { return !now.Before(t.End) }

// EndWall returns End, for display. It is wrong after a suspend of the machine.
func (t Term) EndWall() time.Time { return t.StartWall.Add(t.End.Sub(t.Start)) }

// A Margin says how much shorter a term is than the TTL of its key.
type Margin struct {
	Drift float64       // the fraction by which a node's clock may run faster than the holder's; below 1
	Grace time.Duration // the time that work gets to stop
}

// DriftMargin is added to the allowance for drift: 1 ms for the resolution of Redis's expiry, and
// 1 ms for the drift of short leases.
const DriftMargin = 2 * time.Millisecond

// Validity returns the length of a term whose request sends ttl. A shorter one is the safe side.
// DriftMargin covers what the conversions cut off.
func (m Margin) Validity(ttl time.Duration) time.Duration {
	return ttl - time.Duration(float64(ttl)*m.Drift) - DriftMargin - m.Grace
}

// OnANode returns the most that a node's clock can advance while the holder's advances by d.
func (m Margin) OnANode(d time.Duration) time.Duration {
	return time.Duration(min(float64(d)/(1-m.Drift), float64(never)))
}

// ttlFor is the inverse of Validity, rounded up to milliseconds so that the key outlives the term.
func (m Margin) ttlFor(validity time.Duration) time.Duration {
	return WholeMillis(time.Duration(float64(validity+DriftMargin+m.Grace) / (1 - m.Drift)))
}

// WholeMillis rounds a TTL to the unit of Redis. It rounds up, so that no key expires early.
func WholeMillis(ttl time.Duration) time.Duration {
	return (ttl + time.Millisecond - 1).Truncate(time.Millisecond)
}
