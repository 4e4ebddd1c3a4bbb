package recovery

import (
	"slices"
	"time"

	"github.com/lilith/distlock/internal/clock"
)

// A State says what a client knows about a server.
//
//	Unknown ──an outage──► NeverReached
//	   │                        │
//	   └───── first Report ─────┤
//	                            ▼    ──the pause ends──►
//	                         Pausing                     Serving
//	                                 ◄───a new epoch────
//
// If the first Report shows a server that is old enough, the pause has no length, and the state is
// Serving at once. Any state becomes Unsupported if the server cannot make a Report. Unsupported is
// final, because each further try would add to the server's ACL LOG.
type State uint8

// The states.
const (
	Unknown      State = iota // the server has not answered yet
	NeverReached              // the server has not answered yet, and a request has met an outage
	Pausing                   // the current epoch grants no lock yet
	Serving                   // the current epoch grants locks
	Unsupported               // locks work as they do without the recovery
)

// maxEpochs is how many epochs a History keeps. One is not enough: behind a proxy, one address has
// an epoch for each shard, and a shard that was forgotten could pause again.
const maxEpochs = 16

// A History is what the Lockers of one client have learned about one server. It decides the pause.
//
// The server does not pause on its own. Instead, each request for a lock carries [Conditions], and
// the script grants only if the server meets one of them. Otherwise it answers "paused" with a
// [Report], from which the History makes an [Epoch] with a PauseEnd. From that time on, the
// Conditions admit the epoch.
//
// A pause must last for two seconds in which holders could reach the server. The server's age does
// not prove that, because it includes the time spent loading data, and the time in which the
// network was down. So the pause counts from the moment when the first process reached the epoch,
// which that process stores in a [Marker]. With a TTL of 30 s, the pause after a restart ends:
//
//   - when the marker is two seconds old, or
//   - two seconds after this client's first Report, in case the marker cannot be written, or
//   - when the server is 31 s old (the [RiskPeriod]), because it can lack no running lease then, or
//   - when the server is 3 s old, if it has loaded no keys, and if this client has met neither an
//     outage nor another epoch there,
//
// whichever comes first. The last case needs no marker, so a new Redis gets none. For example, a new
// process waits for 0.5 s on an empty server that is 2.5 s old. On a server that has loaded a snapshot
// and is 20 s old, it waits for 2 s if it is the first to ask, and not at all if another has asked
// at 18 s.
//
// The zero value is in the state Unknown. A History is immutable: its methods return a new one.
type History struct {
	epochs       []*Epoch      // the current epoch is the first
	currentSince clock.Instant // when epochs[0] became the current epoch
	hadOutage    bool
	unsupported  bool
	minAge       time.Duration // the longest Policy.minAge so far: see withPolicy

	fingerprint   Fingerprint   // of the current epoch
	lacksLastSave bool          // some Report has had LacksLastSave
	isReplicated  bool          // the latest Report had an active Replication
	replicationID string        // from the latest Report
	refreshed     clock.Instant // when the latest Report arrived, or the latest refresh was sent

	// allRefresh means that every request checks as much as a refresh does (see refreshInterval),
	// because the client had been idle for two intervals before its latest refresh. The next Report
	// clears it, and so does a refresh that follows no such idle time.
	allRefresh bool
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

// Current returns the epoch that has reported last, or nil if there has been no Report.
func (h History) Current() *Epoch {
	if len(h.epochs) == 0 {
		return nil
	}
	return h.epochs[0]
}

// PromotionOf returns the Promotion of the master that has answered a request without a Report.
// asked is when the request was made.
//
// Such an answer only says that the server had the request's Fingerprint. If the current epoch has
// changed since asked, that may have been the fingerprint of the previous one, so the result is "".
// It is also "" if the server was not promoted.
func (h History) PromotionOf(asked clock.Instant) string {
	if h.Current() == nil || !h.currentSince.Before(asked) {
		return ""
	}
	return h.Current().Promotion
}

// LacksLastSave reports whether LASTSAVE cannot serve as the server's Fingerprint.
func (h History) LacksLastSave() bool { return h.lacksLastSave }

// ShowsFailovers reports whether the server's latest Report had a replication ID, without which no
// promotion can be seen.
func (h History) ShowsFailovers() bool { return h.replicationID != "" }

// IsReplicated reports whether the server's latest Report had an active Replication.
func (h History) IsReplicated() bool { return h.isReplicated }

// A Policy has what the pause depends on, besides the server's History.
type Policy struct {
	RiskPeriod time.Duration // for the TTL of the request: see the function [RiskPeriod]
	IsCluster  bool

	// LastAnswer is when the server last answered the client, and LastFailure when a request last found
	// it down. Each is 0 if that has not happened. They change too often to be part of the History.
	LastAnswer, LastFailure clock.Instant

	// LastAsked is when the latest request was made that has been answered. Unlike a late answer, it proves that the server was running.
	LastAsked clock.Instant
}

// maxMinAge limits minAge. Without it, a TTL of a day would make each new process read the marker
// during the server's whole first day. Few servers need ten minutes to load their data. lib/epoch.lua
// has the same value as OLD_MS, and date.lua as the life of the marker.
const maxMinAge = 10 * time.Minute

// minAge returns the age from which a restarted server does not pause.
func (p Policy) minAge() time.Duration { return min(p.RiskPeriod, maxMinAge) }

// emptyAge returns the age at which a server that has answered since its start has had its pause.
func (p Policy) emptyAge() time.Duration {
	age := Pause + AgeUncertainty
	if p.IsCluster {
		age += clusterStartup
	}
	return age
}

// clusterStartup is how long a master of a Cluster answers CLUSTERDOWN after its start (cluster.c,
// CLUSTER_WRITABLE_DELAY). Holders cannot restore their keys meanwhile, so the pause begins later.
const clusterStartup = 2 * time.Second

// minAgeIfEmpty returns the age from which a server that has loaded no keys does not pause.
//
// An empty server answers as soon as it runs, so its pause can count from its start. Only the first
// processes then wait. But if this client has met an outage or another epoch, the server may have
// been out of reach for the holders too, whatever its age. The usual minAge then applies.
func (h History) minAgeIfEmpty(p Policy) time.Duration {
	if h.hasPast() {
		return p.minAge()
	}
	return min(p.emptyAge(), p.minAge())
}

// withPolicy returns h for a request with the policy p. If its TTL is longer than all earlier ones,
// a pause that those have cut short goes on. For example, a server has taken 5 s to load its data. It
// does not pause for a TTL of 1 s, but it must for a TTL of 30 s that is asked for a moment later.
func (h History) withPolicy(p Policy) History {
	if p.minAge() > h.minAge {
		h.minAge, h.epochs = p.minAge(), slices.Clone(h.epochs)
		for i, e := range h.epochs {
			h.epochs[i] = new(*e).limitPause(h.minAge)
		}
	}
	return h
}

// hasPast reports whether the client has met an outage or an epoch of this server.
func (h History) hasPast() bool { return h.hadOutage || len(h.epochs) > 0 }

// Conditions tell the script of a request whether it may grant a lock. It may if the server meets
// any one of them. The two ages do not apply to a promoted master, because its age says nothing
// about the time of the promotion.
type Conditions struct {
	Fingerprint   Fingerprint   // the server has this fingerprint; it then makes no Report either
	ServingIDs    []string      // the server's epoch has one of these IDs, whose pause is over
	MinAge        time.Duration // the server is at least this old
	MinAgeIfEmpty time.Duration // the server is at least this old, and has loaded no keys
}

// Conditions returns the Conditions for a request that is sent at now.
func (h History) Conditions(p Policy, now clock.Instant) Conditions {
	h = h.withPolicy(p)
	c := Conditions{Fingerprint: h.fingerprint, MinAge: p.minAge(), MinAgeIfEmpty: h.minAgeIfEmpty(p)}
	// With a TTL of ten minutes or more, it matters what even an old server has loaded. The script
	// reads INFO persistence only for an epoch that the request does not name, so leave the epoch
	// out. That causes no pause, because the server meets MinAge.
	needsPersistence := func(e *Epoch) bool { return e.isPersistenceUnknown && c.MinAge == maxMinAge }
	switch {
	case h.State(now) != Serving, needsPersistence(h.Current()), h.allRefresh && h.isReplicated:
		c.Fingerprint = h.noFingerprint()
	case h.allRefresh && h.replicationID != "":
		c.Fingerprint = Fingerprint{Value: h.replicationID, IsReplicationID: true}
	}
	for i, e := range h.epochs {
		if e.isPausing(now) || needsPersistence(e) {
			continue
		}
		// To keep the request short, leave out the earlier epochs that meet MinAge anyway.
		if i == 0 || now.Sub(e.Started) < c.MinAge+AgeUncertainty {
			c.ServingIDs = append(c.ServingIDs, e.RunID)
		}
		if e.Promotion != "" {
			c.ServingIDs = append(c.ServingIDs, e.Promotion)
		}
	}
	return c
}

// ConditionsForReport is like Conditions, but has no fingerprint, so the script makes a Report.
func (h History) ConditionsForReport(p Policy, now clock.Instant) Conditions {
	c := h.Conditions(p, now)
	c.Fingerprint = h.noFingerprint()
	return c
}

// ConditionsForRestore is like ConditionsForReport, but spares the current epoch the Report, even in
// its pause. A holder may have thousands of keys to restore in that time, and a Report costs the server
// more than the rest of the script. The fingerprint is the replication ID, because LASTSAVE cannot
// serve in the first seconds of a server. Use these Conditions only for a script that grants nothing.
func (h History) ConditionsForRestore(p Policy, now clock.Instant) Conditions {
	c := h.Conditions(p, now)
	c.Fingerprint = Fingerprint{Value: h.replicationID, IsReplicationID: true}
	return c
}

// noFingerprint returns a Fingerprint that matches no server.
func (h History) noFingerprint() Fingerprint { return Fingerprint{IsReplicationID: h.lacksLastSave} }

// refreshInterval is how often a client in use sends a refresh, which is an ordinary request that
// checks more than the usual Fingerprint.
//
// A master with replicas makes a whole Report, because the StaleDetector must learn how they are. A
// server without replicas compares its replication ID, which its first replica changes. Otherwise
// that replica could take over unnoticed with the same LASTSAVE. A new replica cannot copy the data
// and be promoted within one interval.
const refreshInterval = time.Second

// NeedsRefresh reports whether the request that is made at now must be a refresh. The caller then
// uses ConditionsForRefresh and WithRefresh.
func (h History) NeedsRefresh(now clock.Instant) bool { return now.Sub(h.refreshed) >= refreshInterval }

// ConditionsForRefresh is like Conditions, for a request that is a refresh: see refreshInterval.
func (h History) ConditionsForRefresh(p Policy, now clock.Instant) Conditions {
	h.allRefresh = true // h is a copy, so this affects only the one request.
	return h.Conditions(p, now)
}

// WithRefresh records that a refresh is sent at now. Concurrent requests keep the usual cheap
// check, so that a slow server is not asked for INFO by all of them. The exception is a client that
// has had no Report and no refresh for two intervals. A failover may have happened in that time, so
// all of its requests make the check of a refresh.
func (h History) WithRefresh(now clock.Instant) History {
	h.refreshed, h.allRefresh = now, now.Sub(h.refreshed) >= 2*refreshInterval
	return h
}

// WithReport returns h after a Report that arrives at now, and the epoch from which the Report
// comes. asked is when its request was made. A further Report of a known epoch does not begin its
// pause anew.
func (h History) WithReport(r Report, p Policy, asked, now clock.Instant) (History, *Epoch) {
	h = h.withPolicy(p)
	var e *Epoch
	switch i := slices.IndexFunc(h.epochs, func(e *Epoch) bool { return e.matches(r) }); {
	case i < 0:
		e = h.newEpoch(r, p, asked, now)
	case i > 0 && asked.Before(h.epochs[0].Seen):
		// The request is older than the current epoch, so this may be a late answer of a process that
		// has ended since. It must not make that process the current one again.
		return h, h.epochs[i]
	default:
		e = h.epochs[i]
	}
	if e.isPersistenceUnknown && !r.OmitsPersistence {
		completed := *e
		completed.HasAOF, completed.Loaded, completed.isPersistenceUnknown = r.HasAOF, r.source(), false
		h.epochs = slices.Clone(h.epochs)
		h.epochs[slices.Index(h.epochs, e)] = &completed
		e = &completed
	}
	if e != h.Current() { // Move e to the front, and drop the last epoch if there are too many.
		others := slices.DeleteFunc(slices.Clone(h.epochs), func(other *Epoch) bool { return other == e })
		h.epochs, h.currentSince = slices.Insert(others[:min(len(others), maxEpochs-1)], 0, e), now
	}
	h.lacksLastSave = h.lacksLastSave || r.LacksLastSave
	h.isReplicated, h.replicationID = r.Replication.IsActive, r.Replication.ID
	h.refreshed, h.allRefresh = now, false
	h.fingerprint = Fingerprint{Value: r.LastSave}
	if h.lacksLastSave || h.isReplicated {
		h.fingerprint = Fingerprint{Value: r.Replication.ID, IsReplicationID: true}
	}
	return h, e
}

// newEpoch returns the epoch for its first Report.
//
// The pause of a restarted server ends when the script would admit the server by its age, and after
// Pause at the latest. WithMarker may shorten it. A promoted master pauses until WithMarker gives it a
// PauseEnd.
func (h History) newEpoch(r Report, p Policy, asked, now clock.Instant) *Epoch {
	age := max(r.Age, 0) // The age is negative if the server's clock was set back.
	e := &Epoch{
		RunID: r.RunID, Started: now.Add(-age), Seen: now, missedAt: max(p.LastAnswer, p.LastFailure),
		isFirstContact: !h.hasPast(), followsKnownEpoch: len(h.epochs) > 0,
	}
	if h.hasPast() && now.Sub(asked) > Pause { // The request has waited through an outage.
		e.missedAt = now
	}
	if r.Promotion != "" {
		e.Promotion, e.Predecessor, e.fullPauseEnd = r.Promotion, r.Replication.Predecessor, now
		return e.limitPause(h.minAge)
	}
	e.fullPauseEnd, e.isDatedByMarker = now.Add(Pause), true
	// While a Cluster moves a slot, another master answers some requests. It is no successor if it was
	// running while the previous epoch still answered, so the client has no past with it.
	isOtherMaster := p.IsCluster && p.LastAnswer.Sub(e.Started) > startTolerance
	if !r.HasLoadedKeys && (e.isFirstContact || isOtherMaster) {
		e.fullPauseEnd, e.isDatedByMarker = min(e.fullPauseEnd, e.Started.Add(p.emptyAge())), false
	}
	if overlap := p.LastAsked.Sub(e.Started); e.followsKnownEpoch && !isOtherMaster && overlap > AgeUncertainty {
		e.Overlap = overlap
	}
	e.HasAOF, e.Loaded, e.ServerStart = r.HasAOF, r.source(), r.Start
	e.isPersistenceUnknown = r.OmitsPersistence && r.Age >= maxMinAge
	// A previous epoch that was new itself may not have got every key back. If it had replicas, the file
	// may be that of one which lagged.
	if e.followsKnownEpoch && !h.isReplicated && p.LastAnswer.Sub(h.Current().Seen) > aofLag {
		e.keptBefore = p.LastAnswer.Add(-aofLag)
	}
	return e.limitPause(h.minAge)
}

// WithOutage returns h after a request has failed because the server was unreachable, or was
// loading its data.
func (h History) WithOutage() History {
	h.hadOutage = true
	return h
}

// WithoutSupport returns h after the server has shown that it cannot make a Report.
func (History) WithoutSupport() History { return History{unsupported: true} }
