package recovery

import (
	"maps"
	"slices"
	"time"

	"github.com/lilith/distlock/internal/clock"
)

// This file finds out that a master which still answers may have been replaced. A wrong verdict stops a healthy deployment,
// so it takes two facts that the master itself has reported. It misses a replica, and
//
//   - a Sentinel names that replica as the master, or
//   - most of its Sentinels are silent, or
//   - most masters of its Cluster do not answer it.
//
// Silence of our own connection is no evidence.

const (
	// confirmTime is how long a fact must last. A master that goes on after a stall has not yet read what it was sent.
	confirmTime = WatchInterval / 2

	// moveTime is how long the holders of a master have to reach a successor that the Sentinels name. It leaves a turn of the
	// watch, and a margin, before the pause of that successor can be over.
	moveTime = PromotionPause - 2*WatchInterval

	// forgetTime is how long a replica or a Sentinel that is gone counts as missing, unless the master is Replaced.
	forgetTime = time.Minute

	// settleTime is how long a planned failover may take to move the clients.
	settleTime = 10 * time.Second
)

// A Trust says whether the grants of a master count.
type Trust uint8

// The kinds of trust.
const (
	Trusted  Trust = iota
	Doubted        // there are signs, but no verdict yet; no lock is granted
	Replaced       // no lease is extended either, and each falls back to the term that the replicas have
)

// A StaleDetector is what a Locker has found out about one master. A look is an answer with its Replication. The zero value is
// for a server without replication. A StaleDetector never changes: its methods return a new one.
type StaleDetector struct {
	id               string              // of the Replication; all evidence belongs to it
	former           string              // that of the master whose replica this one was, if the Locker has seen it leave
	first, latest    clock.Instant       // when those looks came
	busySince        clock.Instant       // no two looks have been more than ListenTime apart since then
	asked            clock.Instant       // when the latest one was asked for
	replicas         map[string]progress // by address
	missing          []string            // those that were gone or late at the latest look
	missed, outvoted fact
	needsWitness     bool // the Locker was not looking when a replica went, so it has not listened to the Sentinels either
	sentinels        sentinels
}

// A progress is what the looks have shown of one replica.
type progress struct {
	keptUp clock.Instant // when it was last in order, or else first listed

	// It has each write that was confirmed before replicatedBefore. That moves to markedAt once its offset has reached mark.
	replicatedBefore, markedAt clock.Instant
	mark                       int64
}

// A fact is something that the latest looks have all shown.
type fact struct {
	since       clock.Instant // when the first of those came; 0 if the latest look has not shown it
	isConfirmed bool
}

func (f fact) after(holds bool, asked, now clock.Instant) fact {
	switch {
	case !holds:
		return fact{}
	case f.since == 0:
		return fact{since: now}
	}
	return fact{f.since, asked.Sub(f.since) >= confirmTime}
}

// ID returns the replication ID of the master, or "" if it has no active Replication.
func (s StaleDetector) ID() string { return s.id }

// IsOf reports whether r comes from the master of s.
func (s StaleDetector) IsOf(r Replication) bool {
	return r.IsActive && s.id == r.ID || !r.IsActive && s.id == ""
}

// FormerID returns the replication ID of the master that this one has just replaced, or "". The client may still have connections
// to that one, and its answers must not count. That ends if the successor no longer answers, because the failover may have been undone.
func (s StaleDetector) FormerID(now clock.Instant) string {
	if now.Sub(s.first) < changeOver && now.Sub(s.latest) < settleTime {
		return s.former
	}
	return ""
}

// WithObservation returns s after a look that was asked for at asked, and arrives at now. A look at another master starts anew.
func (s StaleDetector) WithObservation(r Replication, asked, now clock.Instant) StaleDetector {
	isReplaced := s.Trust(now) == Replaced
	switch {
	case asked.Before(s.asked):
		return s
	case !r.IsActive:
		return StaleDetector{asked: asked}
	case s.id == r.Predecessor && s.MissesReplica():
		s, isReplaced = StaleDetector{id: r.ID, first: now, former: s.id}, false
	case s.id != r.ID, asked.Sub(s.latest) > forgetTime && !isReplaced:
		s, isReplaced = StaleDetector{id: r.ID, first: now}, false
	}
	followsGap := s.latest == 0 || asked.Sub(s.latest) > moveTime
	if s.latest == 0 || asked.Sub(s.latest) > ListenTime {
		s.busySince = now
	}
	s.asked, s.latest = asked, now
	s = s.withReplicas(r, isReplaced)
	s.missed = s.missed.after(len(s.missing) > 0, asked, now)
	s.outvoted = s.outvoted.after(r.IsPartitioned, asked, now)
	s.sentinels = s.sentinels.withCount(r.Sentinels, s.MissesReplica(), now)
	s.needsWitness = s.MissesReplica() && r.Sentinels > 0 && (s.needsWitness || followsGap)
	return s
}

// withReplicas returns s with the replicas of its latest look.
func (s StaleDetector) withReplicas(r Replication, isReplaced bool) StaleDetector {
	all := make(map[string]progress, len(r.Replicas))
	maps.Copy(all, s.replicas)
	maps.DeleteFunc(all, func(_ string, p progress) bool { return s.latest.Sub(p.keptUp) > forgetTime && !isReplaced })
	var present []string
	for _, replica := range r.Replicas {
		p, isKnown := all[replica.Addr]
		if !replica.IsLate || !isKnown {
			p.keptUp = s.latest
		}
		if !replica.IsLate {
			present = append(present, replica.Addr)
		}
		if replica.Offset >= p.mark {
			p.replicatedBefore, p.mark, p.markedAt = p.markedAt, r.Offset, s.asked
		}
		all[replica.Addr] = p
	}
	s.replicas = all
	s.missing = slices.DeleteFunc(slices.Collect(maps.Keys(all)), func(addr string) bool { return slices.Contains(present, addr) })
	return s
}

// Trust returns the verdict at now.
func (s StaleDetector) Trust(now clock.Instant) Trust {
	if len(s.missing) == 0 {
		return Trusted
	}
	named := s.sentinels.master()
	isNamed := slices.Contains(s.missing, named)
	leftAt := max(s.replicas[named].keptUp, s.missed.since.Add(-WatchInterval)) // An idle Locker has not looked for long.
	isCutOff := s.sentinels.areSilent() || s.outvoted.isConfirmed
	switch {
	case isNamed && now.Sub(leftAt) >= moveTime, isCutOff && s.missed.isConfirmed:
		return Replaced
	case isNamed, isCutOff, s.outvoted.since != 0, s.sentinels.haveLeft(), s.NeedsClientList():
		return Doubted
	}
	return Trusted
}

// ReplicatedBefore returns a time such that a successor has all writes that were confirmed earlier. Unless the Sentinels name one,
// that may be any replica.
func (s StaleDetector) ReplicatedBefore() clock.Instant {
	if named := s.sentinels.master(); slices.Contains(s.missing, named) {
		return s.replicas[named].replicatedBefore
	}
	var times []clock.Instant
	for _, p := range s.replicas {
		times = append(times, p.replicatedBefore)
	}
	if len(times) == 0 {
		return 0
	}
	return slices.Min(times)
}

// MissesReplica reports whether a replica was gone or late at the latest look.
func (s StaleDetector) MissesReplica() bool { return len(s.missing) > 0 }

// MayBeFailingOver reports whether a replica has just left, as it does when it is promoted. A master without any may have lost
// it just before the first look.
func (s StaleDetector) MayBeFailingOver(now clock.Instant) bool {
	if s.MissesReplica() {
		return now.Sub(s.missed.since) < settleTime
	}
	return s.id != "" && len(s.replicas) == 0 && now.Sub(s.first) < settleTime
}

// MayHaveSuccessor reports whether the client's other connections may lead to another master by now.
func (s StaleDetector) MayHaveSuccessor(now clock.Instant) bool {
	return s.MissesReplica() || s.MayBeFailingOver(now)
}
