package recovery

import (
	"slices"
	"time"

	"github.com/lilith/distlock/internal/clock"
)

// A Confirmation says which epochs know a lease. A key that one of those lacks was deleted or evicted, and must not come
// back. A Confirmation never changes: its methods return a new one.
type Confirmation struct {
	at      clock.Instant // when the latest request was sent that a majority has confirmed for the lease's whole term
	settled []*Epoch      // those that began later, and have answered a restoration
}

// ConfirmedAt returns the Confirmation of a lease whose acquisition was sent at the given time.
func ConfirmedAt(sent clock.Instant) Confirmation { return Confirmation{at: sent} }

// MayBeLostIn reports whether the restart that began e may have taken the key of the lease. e may be nil.
func (c Confirmation) MayBeLostIn(e *Epoch) bool {
	isSame := func(other *Epoch) bool { return other.RunID == e.RunID }
	return e != nil && c.at.Before(e.divide()) && !slices.ContainsFunc(c.settled, isSame)
}

// WithExtension returns c after a majority has agreed to an extension that was sent at the given time, and that lasts
// at least as long as the lease's term.
func (c Confirmation) WithExtension(sent clock.Instant) Confirmation {
	next := Confirmation{at: max(c.at, sent)}
	for _, e := range c.settled {
		next = next.WithRestoration(e)
	}
	return next
}

// WithRestoration returns c after e has taken the key back, or has refused that. Each epoch is asked only once.
func (c Confirmation) WithRestoration(e *Epoch) Confirmation {
	if c.MayBeLostIn(e) {
		c.settled = append(slices.Clip(c.settled), e)
	}
	return c
}

// counterLife is how long a fencing counter outlives its lease at least: see lib/retention.lua.
const counterLife = 4 * time.Minute

// MaxAge returns the age of a server from which it takes no key back, because another owner may have come and gone
// without a trace. With fencing, that owner's counter is the trace. Without it, only the pause rules such an owner out.
func MaxAge(hasFencing bool) time.Duration {
	if hasFencing {
		return counterLife
	}
	return Pause
}
