package recovery

import (
	"slices"
	"time"

	"github.com/lilith/distlock/internal/clock"
)

// A LeaseState says which epochs know a lease. A key that one of those lacks was deleted or evicted, and must not come
// back. A LeaseState never changes: its methods return a new one.
//
// An epoch that began after the lease was last confirmed goes through these states. So does a promoted master that has not
// granted the lease, because the old master may still have granted or extended it after the promotion:
//
//	may have lost it ──► has answered a restoration ──► has answered again after its pause
//
// Only the first state lets a request set the key. The second answer is for a holder that had lost its lease unnoticed before
// the restart. Its key may be back first, and is then replaced by that of the later owner. An epoch is also asked again if an
// extension that an earlier epoch may have confirmed has lengthened the term.
type LeaseState struct {
	at, end  clock.Instant // of the term of the latest request that a majority has confirmed, among those that end last
	answered []answered
	grantors []string // the promoted masters that have granted the lease
}

// An answered is an epoch that has taken the key back, or has refused that.
type answered struct {
	*Epoch
	end        clock.Instant // of the term that the restoration has covered
	afterPause bool          // it was sent after the epoch's pause
}

// NewLeaseState returns the LeaseState of a lease whose acquisition has the given term. grantors are the promotions
// of the servers that have granted it.
func NewLeaseState(start, end clock.Instant, grantors ...string) LeaseState {
	return LeaseState{at: start, end: end, grantors: grantors}
}

func (c LeaseState) indexOf(e *Epoch) int {
	return slices.IndexFunc(c.answered, func(a answered) bool { return a.ID() == e.ID() })
}

// MayBeLostIn reports whether the restart or the promotion that began e may have taken the key of the lease. e may be nil.
func (c LeaseState) MayBeLostIn(e *Epoch) bool {
	return e != nil && c.at.Before(e.divide()) && c.indexOf(e) < 0 && !slices.Contains(c.grantors, e.Promotion)
}

// NeedsRestore reports whether the holder must send a restoration at now, because the watch has found e.
func (c LeaseState) NeedsRestore(e *Epoch, now clock.Instant) bool {
	i := c.indexOf(e)
	if i < 0 {
		return c.MayBeLostIn(e)
	}
	hasShorterTerm := c.at.Before(e.divide()) && c.answered[i].end.Before(c.end)
	return hasShorterTerm || !c.answered[i].afterPause && !now.Before(e.PauseEnd)
}

// WithExtension returns c after a majority has agreed to an extension with the given term. One that ends earlier than the
// lease confirms nothing, because a snapshot may have brought the key back with less time than the lease has.
func (c LeaseState) WithExtension(start, end clock.Instant) LeaseState {
	if end.Before(c.end) {
		return c
	}
	isDone := func(a answered) bool { return !start.Before(max(a.PauseEnd, a.divide())) }
	c.at, c.end, c.answered = start, end, slices.DeleteFunc(slices.Clone(c.answered), isDone)
	return c
}

// WithRestoreReply returns c after e, which may be nil, has answered a restoration. That was made from asked, at the time sent.
func (c LeaseState) WithRestoreReply(e *Epoch, asked LeaseState, sent clock.Instant) LeaseState {
	if e == nil {
		return c
	}
	a, i := answered{e, asked.end, !sent.Before(e.PauseEnd)}, c.indexOf(e)
	if i >= 0 {
		a.end, a.afterPause = max(a.end, c.answered[i].end), a.afterPause || c.answered[i].afterPause
		c.answered = slices.Replace(slices.Clone(c.answered), i, i+1, a)
	} else if c.MayBeLostIn(e) {
		c.answered = append(slices.Clip(c.answered), a)
	}
	return c
}

// counterLife is how long a fencing counter outlives its lease at least: see lib/retention.lua.
const counterLife = 4 * time.Minute

// MaxRestoreAge returns the age from which e takes no key back, because another owner may have come and gone
// without a trace. With fencing, that owner's counter is the trace. Without it, only the pause rules such an owner out.
func (e *Epoch) MaxRestoreAge(hasFencing bool) time.Duration {
	switch {
	case e.Marker.IsRefused:
		return 0
	case hasFencing:
		return counterLife
	case e.Promotion != "":
		return PromotionPause
	}
	return Pause
}
