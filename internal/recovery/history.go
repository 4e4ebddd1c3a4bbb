package recovery

import (
	"slices"
	"time"

	"github.com/lilith/distlock/internal/clock"
)

// A State says what a Locker knows about a server.
//
//	Unknown ──► Missed
//	   │          │
//	   ▼          ▼           the pause ends
//	  a Report ───► Pausing ◄────────────────► Serving
//	                            a new epoch
//
// The first Report of an old server leads to Serving at once. Any state becomes Unsupported if the server cannot make a
// Report, and that is final: each further try would only add to the server's ACL LOG.
type State uint8

// The states.
const (
	Unknown     State = iota // the server has not answered yet
	Missed                   // as Unknown, but the Locker has met an outage
	Pausing                  // the server's current epoch grants no lock yet
	Serving                  // it does
	Unsupported              // locks work as they do without the recovery
)

// maxEpochs is how many epochs a History keeps. Behind a proxy, one address has an epoch for each shard.
const maxEpochs = 16

// A History is what a Locker has learned about one server. The zero value is in the state Unknown. A History never
// changes: its methods return a new one.
type History struct {
	epochs      []*Epoch // the current one first
	stamp       Stamp    // of the current one
	hadOutage   bool
	unsupported bool
}

// State returns the state of h at now.
func (h History) State(now clock.Instant) State {
	switch current := h.Current(); {
	case h.unsupported:
		return Unsupported
	case current == nil && h.hadOutage:
		return Missed
	case current == nil:
		return Unknown
	case now.Before(current.PauseEnd):
		return Pausing
	}
	return Serving
}

// Current returns the epoch that has answered last, or nil.
func (h History) Current() *Epoch {
	if len(h.epochs) == 0 {
		return nil
	}
	return h.epochs[0]
}

// A Policy has what the pause depends on, besides the server's History.
type Policy struct {
	Memory time.Duration // see the function Memory

	// Startup is how long the server refuses all requests after its start, although it has no data to load.
	Startup time.Duration
}

// minAge returns the age from which a server never pauses. It has a limit, or with a TTL of a day each new process would pause
// for a day. Few servers need so long to load their data.
func (p Policy) minAge() time.Duration { return min(p.Memory, 10*time.Minute) }

// Terms tell the script of a request whether it may grant a lock. It may if any one of them holds.
type Terms struct {
	Stamp         Stamp         // the server has this one
	Served        []string      // it has one of these run IDs
	MinAge        time.Duration // it is so old
	MinAgeIfEmpty time.Duration // it is so old, and has loaded no keys
}

// Terms returns the Terms for a request that is sent at now.
func (h History) Terms(p Policy, now clock.Instant) Terms {
	t := Terms{Stamp: h.stamp, MinAge: p.minAge(), MinAgeIfEmpty: h.minAgeIfEmpty(p)}
	if h.State(now) != Serving {
		t.Stamp.Value = ""
	}
	for i, e := range h.epochs {
		needsName := i == 0 || now.Sub(e.Started) < t.MinAge+AgeError // Any other is old enough.
		if needsName && !now.Before(e.PauseEnd) {
			t.Served = append(t.Served, e.RunID)
		}
	}
	return t
}

// minAgeIfEmpty lets the pause of an empty server count from its start, so that it delays only the first processes. But a
// server that was away for this Locker may have been away for the holders too, whatever its age. The pause then counts
// from its first answer.
func (h History) minAgeIfEmpty(p Policy) time.Duration {
	if h.hadOutage || len(h.epochs) > 0 {
		return p.minAge()
	}
	return min(p.Startup+Pause+AgeError, p.minAge())
}

// WithReport returns h after a Report that arrives at now, and the epoch of that Report. asked is when its request
// was made.
func (h History) WithReport(r Report, p Policy, asked, now clock.Instant) (History, *Epoch) {
	var e *Epoch
	if i := slices.IndexFunc(h.epochs, func(e *Epoch) bool { return e.RunID == r.RunID }); i < 0 {
		e = h.newEpoch(r, p, now)
	} else if e = h.epochs[i]; i > 0 && asked.Before(h.epochs[0].Seen) {
		return h, e // This may be a late answer of a process that has ended since.
	}
	if e != h.Current() {
		others := slices.DeleteFunc(slices.Clone(h.epochs), func(other *Epoch) bool { return other == e })
		h.epochs = slices.Insert(others[:min(len(others), maxEpochs-1)], 0, e)
	}
	h.stamp = r.Stamp
	return h, e
}

// newEpoch returns the epoch of a first Report. Its pause ends when the script would admit it by its age, and after Pause
// at the latest.
func (h History) newEpoch(r Report, p Policy, now clock.Instant) *Epoch {
	minAge, started := p.minAge(), now.Add(-max(r.Age, 0)) // The age is negative if the server's clock was set back.
	if !r.HasLoadedKeys {
		minAge = h.minAgeIfEmpty(p)
	}
	return &Epoch{RunID: r.RunID, HasLog: r.HasLog, Started: started, Seen: now, PauseEnd: min(now.Add(Pause), started.Add(minAge))}
}

// WithOutage returns h after a request that has failed, because the server was unreachable or was loading its data.
func (h History) WithOutage() History {
	h.hadOutage = true
	return h
}

// WithoutSupport returns h after the server has shown that it cannot make a Report.
func (History) WithoutSupport() History { return History{unsupported: true} }
