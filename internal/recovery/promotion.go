package recovery

import (
	"slices"
	"time"

	"github.com/lilith/distlock/internal/clock"
)

// A Marker tells since when a master is known to be promoted.
//
// INFO shows that a master was promoted for as long as it has replicas, which may be months, but it
// does not show when. Without that time, the master would have to pause for each new process. So the
// first process that notices a promotion stores the server's clock in a key, the marker, and later
// processes read it. The script date.lua does both. FailoverGuard has a different marker, in
// lib/marker.lua, which the recovery does not use.
//
// With a TTL of 30 s, the pause after a promotion ends:
//
//   - four seconds after the Locker has read the marker, or
//   - when the marker is 31 s old (the [RiskPeriod]), or
//   - when the marker is 4 s old, if this Locker has met neither an outage nor another epoch there,
//
// whichever comes first. For example, if the marker was written at 100 s, a process that starts at
// 103 s waits for one second. A Locker that used the old master and reaches the new one only at
// 120 s waits for four, because whatever kept it away may have kept the holders away too.
//
// The zero value means that the marker has not been read yet.
type Marker struct {
	Since int64         // the server's clock in ms when the marker was written
	Age   time.Duration // of the marker when it was read

	// IsRejected means that the marker cannot be written under any name, for example for lack of
	// permissions. The promotion then causes no pause, and no key is restored.
	IsRejected bool
}

// NeedsMarker reports whether e is a promotion whose marker has not been read yet. e may be nil.
//
// Such an epoch grants no lock, however much time passes. While the write of the marker fails for a
// transient reason, such as min-replicas-to-write, holders cannot restore their keys either, so the
// pause must not run.
func (e *Epoch) NeedsMarker() bool { return e != nil && e.Promotion != "" && e.Marker == Marker{} }

// HasReplaced reports whether e was promoted in the place of the master with the replication ID id.
// e may be nil.
func (e *Epoch) HasReplaced(id string) bool {
	return e != nil && e.Promotion != "" && e.Predecessor == id
}

// WithMarker returns h after the marker of e has been read at now, and a copy of e that has the
// marker and its PauseEnd. Only the first reading counts, so a later one never prolongs the pause.
func (h History) WithMarker(e *Epoch, m Marker, p Policy, now clock.Instant) (History, *Epoch) {
	i := slices.IndexFunc(h.epochs, func(other *Epoch) bool { return other.ID() == e.ID() })
	if i >= 0 && !h.epochs[i].NeedsMarker() {
		return h, h.epochs[i]
	}
	marked := *e
	marked.Marker = m
	if !m.IsRejected {
		minAge := max(p.minAge(), PromotionPause)
		if e.isFirstContact {
			minAge = PromotionPause
		}
		marked.Started = now.Add(-m.Age)
		marked.PauseEnd = min(now.Add(PromotionPause), marked.Started.Add(minAge))
	}
	if i >= 0 {
		h.epochs = slices.Replace(slices.Clone(h.epochs), i, i+1, &marked)
	}
	return h, &marked
}
