package recovery

import (
	"cmp"
	"time"

	"github.com/lilith/distlock/internal/clock"
)

const (
	// Pause is how long a new epoch grants no lock, so that holders can put their keys back.
	Pause = 2 * time.Second

	// PromotionPause is that time for a promoted master. In a planned failover, Sentinel's clients stay with the old master
	// for up to 2 s, and that master hears of its successor only after 3 s.
	PromotionPause = 4 * time.Second

	// AgeError is by how much a server may overstate its age, because it counts the seconds of its wall clock.
	AgeError = time.Second

	// sameStart is the distance within which two times may both be the start of a server. A server grants no lease so
	// soon after its start, because of the Pause.
	sameStart = (AgeError + Pause) / 2

	// changeOver is for how long a client that has reached a promoted master may still have connections to the old one.
	changeOver = time.Minute
)

// RiskPeriod returns for how long after its start a server may lack a lease that still runs, by the server's own count. ttl
// is the longest TTL that the caller knows of.
func RiskPeriod(ttl time.Duration) time.Duration { return max(ttl, Pause) + AgeError }

// A Report is what a server says about its process: see lib/epoch.lua.
type Report struct {
	RunID       string
	Age         time.Duration // at most AgeError too high
	Promotion   string        // the Replication.ID of a promoted master, and otherwise ""
	Replication Replication

	LastSave      string // "" unless it can serve as a Fingerprint
	LacksLastSave bool   // it never will

	// The server tells these only if the request has not named its RunID, it has no Promotion, and it is not old.
	HasLoadedKeys    bool // from a snapshot, which may have taken any part of Age
	HasAOF           bool // it has an append-only file
	HasLoadedAOF     bool // and has found that file at its start
	OmitsPersistence bool // it has not told them
}

// A Source is what a server has loaded at its start.
type Source uint8

// The sources.
const (
	Nothing  Source = iota // it has started empty, was promoted, or does not tell, as Redis 6 does not of a snapshot
	Snapshot               // it lacks no lease after a clean shutdown, but may after a crash
	AOF                    // an append-only file, which lacks the last seconds at most
)

func (r Report) source() Source {
	switch {
	case r.HasLoadedAOF:
		return AOF
	case r.HasLoadedKeys:
		return Snapshot
	}
	return Nothing
}

// A Fingerprint is a value that each new epoch changes, and that costs the server much less than a Report. While the server has the
// Fingerprint of a request, it sends no Report.
//
// The cheapest one is the answer of LASTSAVE. But a replica may have the same as its master, so a server that takes part in
// replication gets its replication ID instead. So does one that refuses LASTSAVE.
type Fingerprint struct {
	Value           string // "" for none
	IsReplicationID bool   // without a Value, the script must not call LASTSAVE
}

// An Epoch is the life of one process of a server, or its part since a promotion, as one Locker sees it. It never changes.
type Epoch struct {
	RunID  string
	HasAOF bool
	Loaded Source

	mayHaveLog  bool // the server was too old to be asked, for the TTL of the first request
	isFirst     bool // the Locker has met neither an earlier epoch nor an outage
	isSuccessor bool // the Locker has met an earlier epoch

	Started  clock.Instant // at most AgeError too early; for a promotion, when any process first saw it
	Seen     clock.Instant // when its first Report came
	PauseEnd clock.Instant

	// These are only for a promotion.
	Promotion   string // as in the Report
	Predecessor string // the replication ID of the old master
	Marker      Marker
}

// ID returns the name of e for the scripts, or "" if e is nil.
func (e *Epoch) ID() string {
	if e == nil {
		return ""
	}
	return cmp.Or(e.Promotion, e.RunID)
}

// isOf reports whether r comes from e. The signs of a promotion go when the backlog expires, which ends no epoch.
func (e *Epoch) isOf(r Report) bool {
	hasLostSigns := r.Promotion == "" && !e.NeedsMarker() // Without them, it could never be dated.
	return e.RunID == r.RunID && (e.Promotion == r.Promotion || hasLostSigns)
}

// isPausing reports whether e grants no lock at now.
func (e *Epoch) isPausing(now clock.Instant) bool { return e.NeedsMarker() || now.Before(e.PauseEnd) }

// divide returns a time that is later than each request that an earlier epoch has confirmed. A request that was sent
// from then on has met e, or a later epoch.
func (e *Epoch) divide() clock.Instant {
	if e.Promotion != "" {
		return e.Seen.Add(changeOver) // Unlike a process that has crashed, the old master may go on.
	}
	return min(e.Seen, e.Started.Add(sameStart))
}
