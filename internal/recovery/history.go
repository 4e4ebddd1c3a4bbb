package recovery

import (
	"slices"
	"time"

	"github.com/lilith/distlock/internal/clock"
)

// A State says what a Locker knows about a server.
//
//	Unknown ──► NeverReached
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
	Unknown      State = iota // the server has not answered yet
	NeverReached              // as Unknown, but the Locker has met an outage
	Pausing                   // the server's current epoch grants no lock yet
	Serving                   // it does
	Unsupported               // locks work as they do without the recovery
)

// maxEpochs is how many epochs a History keeps. Behind a proxy, one address has an epoch for each shard.
const maxEpochs = 16

// A History is what a Locker has learned about one server. The zero value is in the state Unknown. A History never
// changes: its methods return a new one.
type History struct {
	epochs      []*Epoch      // the current one first
	since       clock.Instant // the current one has been that since then
	hadOutage   bool
	unsupported bool

	stamp         Fingerprint // of the current one
	lacksLastSave bool
	isReplicated  bool
	replicationID string
	refreshed     clock.Instant // when the latest Report came, or a refresh was sent
	isUnsure      bool          // that refresh has followed an idle time
}

// State returns the state of h at now.
func (h History) State(now clock.Instant) State {
	switch current := h.Current(); {
	case h.unsupported:
		return Unsupported
	case current == nil && h.hadOutage:
		return NeverReached
	case current == nil:
		return Unknown
	case current.isPausing(now):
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

// PromotionOf returns the promoted master that has answered a request without a Report. asked is when that was made. The result
// is "" if the server was not promoted, or if the request may have had the Fingerprint of another epoch.
func (h History) PromotionOf(asked clock.Instant) string {
	if h.Current() == nil || !h.since.Before(asked) {
		return ""
	}
	return h.Current().Promotion
}

// LacksLastSave reports whether LASTSAVE cannot serve as the server's Fingerprint.
func (h History) LacksLastSave() bool { return h.lacksLastSave }

// IsReplicated reports whether the server's latest Report had an active Replication.
func (h History) IsReplicated() bool { return h.isReplicated }

// A Policy has what the pause depends on, besides the server's History.
type Policy struct {
	RiskPeriod time.Duration // see the function RiskPeriod

	// Startup is how long the server refuses all requests after its start, although it has no data to load.
	Startup time.Duration
}

// minAge returns the age from which a server never pauses. It has a limit, or with a TTL of a day each new process would pause
// for a day. Few servers need so long to load their data.
func (p Policy) minAge() time.Duration { return min(p.RiskPeriod, maxMinAge) }

const maxMinAge = 10 * time.Minute // OLD_MS in lib/epoch.lua

// Conditions tell the script of a request whether it may grant a lock. It may if any one of them holds. The ages do not
// admit a promoted master.
type Conditions struct {
	Fingerprint   Fingerprint   // the server has this one
	ServingIDs    []string      // its epoch has one of these IDs
	MinAge        time.Duration // it is so old
	MinAgeIfEmpty time.Duration // it is so old, and has loaded no keys
}

// Conditions returns the Conditions for a request that is sent at now.
func (h History) Conditions(p Policy, now clock.Instant) Conditions {
	t := Conditions{Fingerprint: h.stamp, MinAge: p.minAge(), MinAgeIfEmpty: h.minAgeIfEmpty(p)}
	needsLog := func(e *Epoch) bool { return e.mayHaveLog && t.MinAge == maxMinAge } // Its age admits the request anyway.
	switch {
	case h.State(now) != Serving, needsLog(h.Current()), h.isUnsure && h.isReplicated:
		t.Fingerprint = h.noStamp()
	case h.isUnsure && h.replicationID != "":
		t.Fingerprint = Fingerprint{Value: h.replicationID, IsReplicationID: true}
	}
	for i, e := range h.epochs {
		if e.isPausing(now) || needsLog(e) {
			continue
		}
		if i == 0 || now.Sub(e.Started) < t.MinAge+AgeError { // Any other is old enough.
			t.ServingIDs = append(t.ServingIDs, e.RunID)
		}
		if e.Promotion != "" {
			t.ServingIDs = append(t.ServingIDs, e.Promotion)
		}
	}
	return t
}

// ConditionsForReport is like Conditions, for a request that must get a Report.
func (h History) ConditionsForReport(p Policy, now clock.Instant) Conditions {
	t := h.Conditions(p, now)
	t.Fingerprint = h.noStamp()
	return t
}

func (h History) noStamp() Fingerprint { return Fingerprint{IsReplicationID: h.lacksLastSave} }

// refreshInterval is how often a Locker in use checks more than the Fingerprint. A master with replicas must show how they are. Any other
// may have got its first one, which can have the same LASTSAVE. That cannot copy the data and take over in so short a time.
const refreshInterval = time.Second

// NeedsRefresh reports whether the request that is made at now must have the ConditionsForRefresh.
func (h History) NeedsRefresh(now clock.Instant) bool { return now.Sub(h.refreshed) >= refreshInterval }

// ConditionsForRefresh are those for a Report, unless the server is alone. Its first replica changes its replication ID, so that is enough.
func (h History) ConditionsForRefresh(p Policy, now clock.Instant) Conditions {
	h.isUnsure = true
	return h.Conditions(p, now)
}

// WithRefresh returns h after such a request. The others keep the usual Fingerprint meanwhile, or a server that is slow would get dearer
// requests. But they do not after an idle time, in which anything may have happened.
func (h History) WithRefresh(now clock.Instant) History {
	h.refreshed, h.isUnsure = now, now.Sub(h.refreshed) >= 2*refreshInterval
	return h
}

// minAgeIfEmpty lets the pause of an empty server count from its start, so that it delays only the first processes. But a
// server that was away for this Locker may have been away for the holders too, whatever its age. The pause then counts
// from its first answer.
func (h History) minAgeIfEmpty(p Policy) time.Duration {
	if h.hasPast() {
		return p.minAge()
	}
	return min(p.Startup+Pause+AgeError, p.minAge())
}

func (h History) hasPast() bool { return h.hadOutage || len(h.epochs) > 0 }

// WithReport returns h after a Report that arrives at now, and the epoch of that Report. asked is when its request
// was made.
func (h History) WithReport(r Report, p Policy, asked, now clock.Instant) (History, *Epoch) {
	var e *Epoch
	if i := slices.IndexFunc(h.epochs, func(e *Epoch) bool { return e.isOf(r) }); i < 0 {
		e = h.newEpoch(r, p, now)
	} else if e = h.epochs[i]; i > 0 && asked.Before(h.epochs[0].Seen) {
		return h, e // This may be a late answer of a process that has ended since.
	}
	if e.mayHaveLog && !r.OmitsPersistence {
		told := *e
		told.HasAOF, told.Loaded, told.mayHaveLog = r.HasAOF, r.source(), false
		h.epochs = slices.Clone(h.epochs)
		h.epochs[slices.Index(h.epochs, e)] = &told
		e = &told
	}
	if e != h.Current() {
		others := slices.DeleteFunc(slices.Clone(h.epochs), func(other *Epoch) bool { return other == e })
		h.epochs, h.since = slices.Insert(others[:min(len(others), maxEpochs-1)], 0, e), now
	}
	h.lacksLastSave, h.isReplicated, h.refreshed = h.lacksLastSave || r.LacksLastSave, r.Replication.IsActive, now
	h.stamp, h.replicationID, h.isUnsure = Fingerprint{Value: r.LastSave}, r.Replication.ID, false
	if h.lacksLastSave || h.isReplicated {
		h.stamp = Fingerprint{Value: r.Replication.ID, IsReplicationID: true}
	}
	return h, e
}

// newEpoch returns the epoch of a first Report. Its pause ends when the script would admit it by its age, and after Pause
// at the latest. That of a promotion depends on its marker.
func (h History) newEpoch(r Report, p Policy, now clock.Instant) *Epoch {
	minAge, started := p.minAge(), now.Add(-max(r.Age, 0)) // The age is negative if the server's clock was set back.
	if r.Promotion != "" {
		return &Epoch{
			RunID: r.RunID, Started: started, Seen: now, PauseEnd: now,
			Promotion: r.Promotion, Predecessor: r.Replication.Predecessor, isFirst: !h.hasPast(), isSuccessor: len(h.epochs) > 0,
		}
	}
	if !r.HasLoadedKeys {
		minAge = h.minAgeIfEmpty(p)
	}
	return &Epoch{
		RunID: r.RunID, HasAOF: r.HasAOF, Loaded: r.source(), mayHaveLog: r.OmitsPersistence && r.Age >= maxMinAge,
		Started: started, Seen: now, PauseEnd: min(now.Add(Pause), started.Add(minAge)),
		isFirst: !h.hasPast(), isSuccessor: len(h.epochs) > 0,
	}
}

// WithOutage returns h after a request that has failed, because the server was unreachable or was loading its data.
func (h History) WithOutage() History {
	h.hadOutage = true
	return h
}

// WithoutSupport returns h after the server has shown that it cannot make a Report.
func (History) WithoutSupport() History { return History{unsupported: true} }
