package recovery

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/lilith/distlock/internal/clock"
)

const (
	// symptomTime is how long a symptom must last before it can make a master Replaced. A master that
	// resumes after a stall reports its replicas as late until it has read what they sent meanwhile.
	symptomTime = WatchInterval / 2

	// A replica that is promoted leaves its master. If a Sentinel names it as the new master, holders
	// on the old one keep their leases for moveTime (3 s) after it has left. In a planned
	// failover they reach the new master in that time, and lose nothing. The rest of PromotionPause
	// leaves one poll of the watch, and a margin, to stop the other holders before the new master grants
	// locks.
	moveTime = PromotionPause - 2*WatchInterval

	// forgetTime is how long a replica or a Sentinel that is gone counts as missing. Without a limit, a
	// replica that was removed on purpose would be missing for ever, and any later outage of the
	// Sentinels would make the master Replaced. Nothing is forgotten while the master is Replaced.
	forgetTime = time.Minute

	// failoverTime is how long a planned failover may take to move all clients to the new master.
	failoverTime = 10 * time.Second
)

// A Trust says whether the grants and the extensions of a master count. It follows from the present
// evidence, so it can change in either direction.
type Trust uint8

// The levels of trust.
const (
	// Trusted means that grants and extensions count.
	Trusted Trust = iota

	// Doubted means that there are signs of a failover, but not enough of them for Replaced. Grants do
	// not count, and their callers ask again. Leases go on, and are extended.
	Doubted

	// Replaced means that another master has probably taken over. Neither grants nor extensions
	// count. Each lease falls back to its last term that has reached the replicas, and ends if it has
	// none: see [StaleDetector.ReplicatedBefore].
	Replaced
)

// A StaleDetector finds out that a master which still answers has been replaced by its replica.
//
// In a partition, a holder may be on the same side as the old master. It would renew its lease there
// for ever, while the new master grants the lock to somebody else. The aim is to stop that holder
// before the pause of the new master is over. But a false alarm stops all locks of a healthy
// deployment. So Replaced takes two facts, both seen on the master itself. First, the master misses a
// replica: one that it has listed is gone or late. Second, one of these holds:
//
//   - A Sentinel names that replica as the master, and the replica left moveTime ago. The master may
//     list the replica by a host name and the Sentinel by an address, so any new master counts.
//   - Most Sentinels are silent.
//   - Most masters of its Cluster do not answer the master.
//
// One fact alone is not enough, so neither a dead replica nor a restart of all Sentinels ends a
// lease. A master that does not answer the client is no evidence either.
//
// Nor may two unrelated pieces of maintenance add up. So the last two facts count only beside a
// replica that may be cut off, and not beside one that has left: see hasLeft. The price is that a master
// whose replica hangs, or ends at the same moment as most Sentinels, looks exactly like one that is
// partitioned once those are silent. It stays Replaced until the replica or the Sentinels are back.
//
// For example, a partition leaves a holder alone with the master, just after the hellos of 100 s:
//
//	102 s    The master lists its replica as late. It is still Trusted.
//	103.5 s  The master has answered seven pings since the last hello. It is Replaced.
//
// The detector is fed with observations. An observation is the Replication of a Report, which a poll
// of the watch or a request for a lock has brought. All evidence belongs to one replication ID, so a
// new master starts without any. The nodes of a quorum are not asked about Sentinels or other
// masters, because one stale master cannot grant a lock there.
//
// The zero value is for a server without replication, which is always Trusted. A StaleDetector is
// immutable: its methods return a new one.
type StaleDetector struct {
	id       string // the replication ID of the master
	formerID string // that of the master which this one has replaced: see FormerID

	first, latest clock.Instant // when the first and the latest observation of this master arrived
	asked         clock.Instant // when the request for the latest observation was made
	busySince     clock.Instant // since then, no two observations were more than ListenTime apart

	replicas map[string]progress // by address; a replica that is gone stays for forgetTime
	missing  []string            // the addresses of those that the latest observation had gone or late

	mayBeCutOff bool // one of the missing replicas has not left

	replicaLoss symptom // missing is not empty
	partition   symptom // Replication.IsPartitioned

	sentinels       sentinels
	needsClientList bool // a replica went missing while the client was not observing the master
}

// A progress is what the observations have shown of one replica.
type progress struct {
	healthyAt clock.Instant // when it was last listed and not late, or else first listed
	peers     int           // how many replicas were healthy then, counting this one
	hasLeft   bool          // it is missing, and StaleDetector.hasLeft has been true since it was last healthy

	// The replica has every write that the master confirmed before replicatedBefore.
	//
	// Redis reports offsets and not times, so a checkpoint links the two. For example, an observation
	// that was requested at 10 s shows the master at offset 500. Once the replica has acknowledged
	// 500, replicatedBefore becomes 10 s, and the observation that shows it is the next checkpoint.
	replicatedBefore clock.Instant
	checkpointAt     clock.Instant
	checkpointOffset int64
}

// A symptom is a condition that the latest observations have all shown.
type symptom struct {
	since clock.Instant // when the first of them arrived; 0 if the latest one did not show it

	// hasLasted means that the latest of them was requested at least symptomTime after since. The
	// time of the request counts, because a stalled master answers many old requests at once.
	hasLasted bool
}

// after returns s after an observation that was requested at asked, and arrives at now.
func (s symptom) after(isShown bool, asked, now clock.Instant) symptom {
	switch {
	case !isShown:
		return symptom{}
	case s.since == 0:
		return symptom{since: now}
	}
	return symptom{s.since, asked.Sub(s.since) >= symptomTime}
}

// ID returns the replication ID of the master, or "" if it has no active Replication.
func (d StaleDetector) ID() string { return d.id }

// IsOf reports whether r comes from the master that d follows.
func (d StaleDetector) IsOf(r Replication) bool {
	if !r.IsActive {
		return d.id == ""
	}
	return d.id == r.ID
}

// FormerID returns the replication ID of the master that the present one has just replaced, or "".
// The client's pool may still have connections to that old master, and its answers must not count.
//
// The result is "" from a minute after the first observation of the new master. It is also "" if the
// new master has not been observed for failoverTime, because the failover may have been undone.
func (d StaleDetector) FormerID(now clock.Instant) string {
	if now.Sub(d.first) < oldMasterLinger && now.Sub(d.latest) < failoverTime {
		return d.formerID
	}
	return ""
}

// lacksReplica reports whether the master misses a replica, or has lost all of them before the first
// observation or more than forgetTime ago.
func (d StaleDetector) lacksReplica() bool {
	return d.MissesReplica() || d.id != "" && len(d.replicas) == 0
}

// NeedsNewConnection reports whether the client should ask at now where the master's address leads.
// last is when it has last done so.
//
// Most addresses move within seconds of a promotion, and the holders must then arrive within the
// PromotionPause. But a replica is more often dead than promoted, so the client backs off. It asks each
// second for failoverTime, every three seconds until twice that time, and then twice a minute.
func (d StaleDetector) NeedsNewConnection(last, now clock.Instant) bool {
	interval, lostAt := 30*time.Second, d.replicaLoss.since
	for _, addr := range d.missing { // In a rolling update, the old address of another replica may be missing too.
		lostAt = max(lostAt, d.replicas[addr].healthyAt)
	}
	if d.formerID != "" { // The address may return to that master.
		lostAt = max(lostAt, d.first)
	}
	switch sinceLoss := last.Sub(lostAt); {
	case lostAt == 0: // The replica was lost long ago, or unobserved.
	case sinceLoss < failoverTime:
		interval = time.Second
	case sinceLoss < 2*failoverTime:
		interval = moveTime
	}
	return d.lacksReplica() && now.Sub(last) >= interval-WatchInterval/2 // Only a poll or a call leads here.
}

// WithSuccessor returns the detector for the master id, which has replaced that of d.
func (d StaleDetector) WithSuccessor(id string, now clock.Instant) StaleDetector {
	return StaleDetector{id: id, first: now, formerID: d.id}
}

// WithObservation returns d after the observation r, which was requested at asked and arrives at now.
func (d StaleDetector) WithObservation(r Replication, asked, now clock.Instant) StaleDetector {
	isReplaced := d.Trust(now) == Replaced
	isOutdated := d.latest != 0 && asked.Sub(d.latest) > forgetTime && !isReplaced
	switch {
	case asked.Before(d.asked): // A newer observation has overtaken this one.
		return d
	case !r.IsActive:
		return StaleDetector{asked: asked}
	case d.id == r.Predecessor && d.MissesReplica():
		// The missing replica has taken over. The predecessor alone would not show that: behind a
		// proxy, r may come from another shard that began as a copy of this one.
		d, isReplaced = d.WithSuccessor(r.ID, now), false
	case d.id != r.ID, isOutdated:
		d, isReplaced = StaleDetector{id: r.ID, first: now}, false
	}
	// A gap of more than moveTime can hide a promotion after which the holders should have stopped.
	followsGap := d.latest == 0 || asked.Sub(d.latest) > moveTime
	if d.latest == 0 || asked.Sub(d.latest) > ListenTime {
		d.busySince = now
	}
	d.asked, d.latest = asked, now
	d = d.withReplicas(r, isReplaced)
	d.replicaLoss = d.replicaLoss.after(len(d.missing) > 0, asked, now)
	d.partition = d.partition.after(r.IsPartitioned, asked, now)
	d.sentinels = d.sentinels.withSubscribed(r.Sentinels, d.MissesReplica(), now)
	wasUnobserved := d.needsClientList || followsGap
	d.needsClientList = d.mayBeCutOff && r.Sentinels > 0 && wasUnobserved
	return d
}

// withReplicas returns d with the replicas of r, which is its latest observation. A replica that is
// gone is forgotten after forgetTime, unless isReplaced is true. One that is listed as late stays
// missing for as long as it is late.
func (d StaleDetector) withReplicas(r Replication, isReplaced bool) StaleDetector {
	all := make(map[string]progress, len(r.Replicas))
	maps.Copy(all, d.replicas)
	maps.DeleteFunc(all, func(addr string, p progress) bool {
		return d.latest.Sub(p.healthyAt) > forgetTime && !isReplaced && !r.lists(addr)
	})
	var healthy []string
	for _, replica := range r.Replicas {
		if !replica.IsLate {
			healthy = append(healthy, replica.Addr)
		}
	}
	for _, replica := range r.Replicas {
		p, isKnown := all[replica.Addr]
		if !replica.IsLate {
			p.healthyAt, p.peers, p.hasLeft = d.latest, len(healthy), false
		} else if !isKnown {
			p.healthyAt, p.peers = d.latest, len(healthy)+1
		}
		if replica.Offset >= p.checkpointOffset {
			p.replicatedBefore, p.checkpointOffset, p.checkpointAt = p.checkpointAt, r.Offset, d.asked
		}
		all[replica.Addr] = p
	}
	d.replicas, d.missing, d.mayBeCutOff = all, nil, false
	for addr, p := range all {
		if !slices.Contains(healthy, addr) {
			p.hasLeft = p.hasLeft || d.hasLeft(addr, r, len(healthy) >= p.peers)
			all[addr], d.missing, d.mayBeCutOff = p, append(d.missing, addr), d.mayBeCutOff || !p.hasLeft
		}
	}
	return d
}

// hasLeft reports whether the observation r shows that the missing replica at addr has moved or was
// shut down. hasSubstitute means that as many replicas are healthy as before it went missing.
//
// A partition takes the replica and the Sentinels away together, or the Sentinels first. Usually the
// replica is then only late, because its connection stays open. So a replica has left if it has closed
// its connection or has a substitute, while most Sentinels still reach the master. Without Sentinels,
// it takes a substitute, because the masters of a Cluster show a partition only seconds later.
func (d StaleDetector) hasLeft(addr string, r Replication, hasSubstitute bool) bool {
	if d.sentinels.expected == 0 {
		return hasSubstitute && !r.IsPartitioned
	}
	return (hasSubstitute || !r.lists(addr)) && d.sentinels.arePunctual(r.Sentinels)
}

// Trust returns the trust in the master at now. A master that misses no replica is always Trusted.
//
// A master that misses a replica is Replaced on the evidence that [StaleDetector] lists. While that
// evidence is too recent to count, the master is Doubted. Beside a replica that may be cut off, it
// is also Doubted if most Sentinels have closed their connections, and while NeedsClientList is true.
func (d StaleDetector) Trust(now clock.Instant) Trust {
	if len(d.missing) == 0 {
		return Trusted
	}
	named := d.sentinels.master()
	if _, isKnown := d.replicas[named]; !isKnown && d.sentinels.haveMoved() { // It goes by another name here.
		named = slices.MaxFunc(d.missing, func(a, b string) int { return cmp.Compare(d.replicas[a].healthyAt, d.replicas[b].healthyAt) })
	}
	isNamed := slices.Contains(d.missing, named)
	// After an idle time, healthyAt is long ago although the replica may have only just left. So it
	// counts as having left no earlier than one poll before it was first missed.
	leftAt := max(d.replicas[named].healthyAt, d.replicaLoss.since.Add(-WatchInterval))
	isIsolated := d.mayBeCutOff && (d.sentinels.areSilent() || d.partition.hasLasted)
	mayBeIsolated := d.mayBeCutOff && (d.partition.since != 0 || d.sentinels.haveDisconnected())
	switch {
	case isNamed && now.Sub(leftAt) >= moveTime, isIsolated && d.replicaLoss.hasLasted:
		return Replaced
	case isNamed, isIsolated, mayBeIsolated, d.NeedsClientList():
		return Doubted
	}
	return Trusted
}

// ReplicatedBefore returns a time such that the successor of this master has every write that was
// confirmed earlier, or 0 if no such time is known. A holder on a Replaced master may rely on a term
// that was confirmed before that time, because the successor has the key for that term too.
//
// If a Sentinel names a missing replica as the master, that replica is the successor. Otherwise any
// replica may be, so the one that is furthest behind counts.
func (d StaleDetector) ReplicatedBefore() clock.Instant {
	if named := d.sentinels.master(); slices.Contains(d.missing, named) {
		return d.replicas[named].replicatedBefore
	}
	var times []clock.Instant
	for _, p := range d.replicas {
		times = append(times, p.replicatedBefore)
	}
	if len(times) == 0 {
		return 0
	}
	return slices.Min(times)
}

// MissesReplica reports whether a replica was gone or late at the latest observation.
func (d StaleDetector) MissesReplica() bool { return len(d.missing) > 0 }

// MayBeFailingOver reports whether a planned failover may be under way, because a replica has gone
// missing within failoverTime. A replica leaves its master when it is promoted. A master that has a
// backlog but no replica may have lost one just before the first observation, so it counts too, for
// failoverTime after that observation.
func (d StaleDetector) MayBeFailingOver(now clock.Instant) bool {
	if d.MissesReplica() {
		return now.Sub(d.replicaLoss.since) < failoverTime
	}
	return d.id != "" && len(d.replicas) == 0 && now.Sub(d.first) < failoverTime
}

// MayHaveSuccessor reports whether a replica may have been promoted, so that the client's other
// connections may lead to another master than the one that d follows.
func (d StaleDetector) MayHaveSuccessor(now clock.Instant) bool {
	return d.MissesReplica() || d.MayBeFailingOver(now)
}
