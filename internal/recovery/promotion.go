package recovery

import (
	"slices"
	"time"

	"github.com/lilith/distlock/internal/clock"
)

// This file dates a promotion. A master shows that it was promoted for as long as it has replicas, but not when. So the first
// process that notices leaves a marker on it, and the pause counts from then. Otherwise each new process would pause, for ever.

// A Marker is what the marker of a promotion has told: see date.lua. The zero value means that it has not been read yet.
type Marker struct {
	Since int64         // the server's clock in ms when the marker was written
	Age   time.Duration // when it was read

	// IsRefused means that no marker can be written. The promotion then causes no pause, and no key is restored.
	IsRefused bool
}

// NeedsMarker reports whether e, which may be nil, is a promotion whose marker has not been read. It grants no lock until then.
func (e *Epoch) NeedsMarker() bool { return e != nil && e.Promotion != "" && e.Marker == Marker{} }

// HasReplaced reports whether e, which may be nil, was the replica of the master with the replication ID id.
func (e *Epoch) HasReplaced(id string) bool {
	return e != nil && e.Promotion != "" && e.Predecessor == id
}

// WithMarker returns h after the marker of e has been read at now, and what e has become.
func (h History) WithMarker(e *Epoch, m Marker, p Policy, now clock.Instant) (History, *Epoch) {
	i := slices.IndexFunc(h.epochs, func(other *Epoch) bool { return other.ID() == e.ID() })
	if i >= 0 && !h.epochs[i].NeedsMarker() {
		return h, h.epochs[i]
	}
	dated := *e
	dated.Marker = m
	if !m.IsRefused {
		// A Locker that was kept from this master counts from its own first answer, because the holders may have been too.
		minAge := max(p.minAge(), PromotionPause)
		if e.isFirst {
			minAge = PromotionPause
		}
		dated.Started = now.Add(-m.Age)
		dated.PauseEnd = min(now.Add(PromotionPause), dated.Started.Add(minAge))
	}
	if i >= 0 {
		h.epochs = slices.Replace(slices.Clone(h.epochs), i, i+1, &dated)
	}
	return h, &dated
}
