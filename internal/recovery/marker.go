package recovery

import (
	"slices"
	"time"

	"github.com/lilith/distlock/internal/clock"
)

// A Marker tells since when an epoch has been reachable, so that all processes share one pause.
//
// INFO does not tell that. A server's uptime includes the time in which it loaded its data or had no
// network. A promotion shows for as long as the master has replicas, which may be months, but without
// a date. So the first process that reaches the epoch stores the server's clock in a key, the marker,
// and later processes read it. The script date.lua does both. FailoverGuard has a different marker, in
// lib/marker.lua, which the recovery does not use.
//
// The pause ends when the marker is two seconds old, or four after a promotion. There is one
// exception. If a client has tried to reach the server after the marker was written, and has failed or
// has reached the old master, then whatever kept it away may have kept the holders away too. Its pause
// counts from that try. In no case does a pause outlast the [RiskPeriod].
//
// For example, a promotion gets its marker at 100 s. A process that starts at 103 s waits for one
// second, and one that has been idle since 90 s and asks at 105 s does not wait. A process that is
// partitioned together with the old master until 120 s waits until 124 s.
//
// The zero value means that the marker has not been read yet.
type Marker struct {
	Since int64         // the server's clock in ms when the marker was written
	Age   time.Duration // of the marker when it was read

	// IsRejected means that the marker cannot be written under any name, for example for lack of
	// permissions. After a restart, each client then has a pause of its own. A promotion causes no
	// pause, and no key is restored.
	IsRejected bool
}

// NeedsMarker reports whether e is a promotion whose marker has not been read yet. e may be nil.
//
// Such an epoch grants no lock, however much time passes. While the write of the marker fails for a
// transient reason, such as min-replicas-to-write, holders cannot restore their keys either, so the
// pause must not run.
func (e *Epoch) NeedsMarker() bool { return e != nil && e.Promotion != "" && e.Marker == Marker{} }

// MayShortenPause reports whether e is a restart whose unread marker may end its pause sooner. e may be
// nil. Unlike a promotion, a restart has a pause without its marker.
func (e *Epoch) MayShortenPause() bool { return e != nil && e.isDatedByMarker && e.Marker == Marker{} }

// OthersNeedMarker reports whether a process that starts at now would look for the marker of e. It may
// do so even if this one has no pause, because its TTL may be longer. e may be nil.
func (e *Epoch) OthersNeedMarker(now clock.Instant) bool {
	return e != nil && (e.Promotion != "" || e.isDatedByMarker && now.Sub(e.Started) < maxMinAge)
}

// IsUndated reports whether e is a promotion whose marker was rejected. e may be nil.
func (e *Epoch) IsUndated() bool { return e != nil && e.Promotion != "" && e.Marker.IsRejected }

// HasReplaced reports whether e was promoted in the place of the master with the replication ID id.
// e may be nil.
func (e *Epoch) HasReplaced(id string) bool {
	return e != nil && e.Promotion != "" && e.Predecessor == id
}

// WithMarker returns h after the marker of e has been read at now, and a copy of e that has the
// marker and its PauseEnd. Only the first marker counts, so a later one never prolongs the pause. But a
// rejection is not final, because another Locker of the client may have a name that is allowed. With
// the zero Marker, WithMarker takes a rejection back.
func (h History) WithMarker(e *Epoch, m Marker, now clock.Instant) (History, *Epoch) {
	i := slices.IndexFunc(h.epochs, func(other *Epoch) bool { return other.ID() == e.ID() })
	if i >= 0 && h.epochs[i].Marker.Since != 0 {
		return h, h.epochs[i]
	}
	marked := *e
	marked.Marker = m
	written := now.Add(-m.Age)
	end := max(written, e.missedAt).Add(e.pause())
	switch {
	case m.Since == 0:
	case e.Promotion != "":
		marked.Started, marked.ServerStart, marked.fullPauseEnd = written, m.Since, end
	default:
		marked.fullPauseEnd = min(e.fullPauseEnd, end)
	}
	if i >= 0 {
		h.epochs = slices.Replace(slices.Clone(h.epochs), i, i+1, &marked)
	}
	return h, marked.limitPause(h.minAge)
}
