package recovery

import (
	"cmp"
	"time"

	"github.com/lilith/distlock/internal/clock"
)

const (
	// Pause is how long a new epoch grants no lock, so that holders can restore their keys first.
	// [History] says when the pause begins.
	Pause = 2 * time.Second

	// PromotionPause replaces Pause on a promoted master. It is longer because holders take longer
	// to arrive: in a planned failover, Sentinel's clients stay with the old master for up to 2 s,
	// and the old master hears of its successor only after 3 s.
	PromotionPause = 4 * time.Second

	// AgeUncertainty is the most by which a server overstates its age. Redis keeps its start time in
	// whole seconds, so a server that started at 100.9 s seems to have started at 100 s.
	AgeUncertainty = time.Second

	// startTolerance (1.5 s) is how close to Epoch.Started a time must be to count as the same
	// moment. It is longer than AgeUncertainty, so it covers the true start. It is shorter than Pause, so
	// the server has granted no lease by then.
	startTolerance = (AgeUncertainty + Pause) / 2

	// oldMasterLinger is how long a client may keep connections to the old master after it has first
	// reached the promoted one.
	oldMasterLinger = time.Minute
)

// RiskPeriod returns how long after its start a server may still lack the key of a running lease.
// ttl is the longest TTL that the caller knows of.
//
// With a TTL of 30 s, the result is 31 s. A server that reports that age has run for at least 30 s,
// so each lease from before its start has expired, or has been renewed since.
func RiskPeriod(ttl time.Duration) time.Duration { return max(ttl, Pause) + AgeUncertainty }

// A Report is what a script has read from INFO about the server on which it runs. The script
// lib/epoch.lua makes it.
type Report struct {
	RunID       string        // the run_id, which is new after each start
	Age         time.Duration // since the start; it is up to AgeUncertainty too high
	Start       int64         // the server's clock in ms when Age was 0; 0 if it does not tell
	Promotion   string        // the Replication.ID if the server is a promoted master, or else ""
	Replication Replication

	LastSave      string // the answer of LASTSAVE if it can serve as a Fingerprint now, or else ""
	LacksLastSave bool   // LASTSAVE is rejected or unreliable, so it will never serve as one

	// The remaining fields come from INFO persistence. That section is expensive, so the script skips it
	// if the epoch is among Conditions.ServingIDs, or if the server is a promoted master. It also skips
	// it on a server that is ten minutes old, unless the RiskPeriod is ten minutes or more.
	HasLoadedKeys    bool // the server loaded keys from a snapshot, which took an unknown part of Age
	HasAOF           bool // the server writes an append-only file
	HasLoadedAOF     bool // the server found that file at its start, and has not rewritten it since
	OmitsPersistence bool // the script skipped the section, so the three fields above are unknown
}

// A Source is the data that a server loaded at its start. It tells how likely the server is to have
// lost a lease.
//
// INFO persistence shows an append-only file by an aof_base_size above 0 without a rewrite since
// the start, and a snapshot by rdb_last_load_keys_loaded. aof_enabled alone would trust a node that
// has lost its disk, and aof_current_size also grows after an empty start. A node that has lost its
// file and then restarts once more has loaded the new file, and so counts as one that has data.
type Source uint8

// The sources.
const (
	// Nothing means that the server started empty or was promoted. It also stands for a server that
	// does not tell: Redis 6 does not report a snapshot, and no version reports one without keys.
	Nothing Source = iota

	// Snapshot is an RDB file. It has every lease after a clean shutdown, but not after a crash.
	Snapshot

	// AOF is an append-only file, which lacks the last seconds at most.
	AOF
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

// A Fingerprint is a cheap test for "this is still the same epoch". Each grant must know the
// server's epoch, but a Report needs INFO, which is expensive. So a request carries the fingerprint
// of the epoch that the Locker knows, and the script makes a Report only if the server has a
// different one.
//
// The cheapest fingerprint is the answer of LASTSAVE, which each start sets to the present time. A
// background save changes it too, which merely costs one Report. But a replica may have the same
// LASTSAVE as its master, so a failover could go unnoticed. A server that takes part in replication
// is therefore known by its replication ID, and so is a server that rejects LASTSAVE.
type Fingerprint struct {
	Value string // "" matches no server, and so forces a Report

	// IsReplicationID tells which of the two kinds Value is. If it is true, the script does not call
	// LASTSAVE, even without a Value. Each rejected call would add to the server's ACL LOG.
	IsReplicationID bool
}

// An Epoch is one run of a server process, or the part of that run since a promotion, as one client
// sees it. Its times are on the client's clock. An Epoch is immutable: when a History learns more
// about one, it makes a copy. So compare epochs by their ID.
type Epoch struct {
	RunID  string
	HasAOF bool   // see Report
	Loaded Source // what the server loaded at its start

	// isPersistenceUnknown means that the server was so old that its Report omitted INFO persistence.
	// HasAOF and Loaded then have their zero values until a later Report has that section.
	isPersistenceUnknown bool

	// isFirstContact means that the client had met neither another epoch nor an outage of the server
	// before this epoch.
	isFirstContact bool

	// followsKnownEpoch means that the client knew an earlier epoch, and so is certain that there was a
	// restart or a failover. If it had only failed to reach the server, both fields are false.
	followsKnownEpoch bool

	// Started is when the process started, up to AgeUncertainty too early. For a promotion whose Marker has
	// been read, it is when the first process noticed the promotion.
	Started  clock.Instant
	Seen     clock.Instant // when the first Report of this epoch arrived
	PauseEnd clock.Instant // from then on, the epoch may grant locks to this client

	// ServerStart is Started on the server's own clock, in ms, or 0 if that is not known.
	ServerStart int64

	fullPauseEnd clock.Instant // PauseEnd for a TTL of any length: see limitPause
	missedAt     clock.Instant // when the client last tried to reach the server, and did not reach this epoch
	keptBefore   clock.Instant // see HasKept

	// Overlap is how long the process had been running when the previous one last answered, as in a rolling
	// update, or in a failover that the server does not show. It is 0 after an ordinary restart.
	Overlap time.Duration

	Marker          Marker
	isDatedByMarker bool // the epoch began with a start that the server's age cannot date: see History

	// These are set only if the epoch began with a promotion.
	Promotion   string // the replication ID of this master
	Predecessor string // the replication ID of the old master
}

// ID returns the name by which the scripts know e, or "" if e is nil. A promotion keeps the run ID,
// so a promoted master goes by its replication ID.
func (e *Epoch) ID() string {
	if e == nil {
		return ""
	}
	return cmp.Or(e.Promotion, e.RunID)
}

// matches reports whether r comes from e.
//
// A promoted master stops showing its promotion when its replication backlog expires. No data is
// lost then, so the epoch goes on. The exception is a promotion whose marker has not been read:
// the marker cannot be written any more, so that epoch would pause for ever.
func (e *Epoch) matches(r Report) bool {
	mayHaveLostBacklog := r.Promotion == "" && !e.NeedsMarker()
	isSamePromotion := e.Promotion == r.Promotion || mayHaveLostBacklog
	return e.RunID == r.RunID && isSamePromotion
}

// pause returns the length of the pause of e.
func (e *Epoch) pause() time.Duration {
	if e.Promotion != "" {
		return PromotionPause
	}
	return Pause
}

// limitPause sets PauseEnd. An epoch that is minAge old lacks no running lease, so its pause ends then
// at the latest. The caller must own e, which is otherwise immutable.
func (e *Epoch) limitPause(minAge time.Duration) *Epoch {
	e.PauseEnd = min(e.fullPauseEnd, e.Started.Add(max(minAge, e.pause())))
	return e
}

// isPausing reports whether e grants no lock at now.
func (e *Epoch) isPausing(now clock.Instant) bool { return e.NeedsMarker() || now.Before(e.PauseEnd) }

// cutoff returns the time from which only e, or a later epoch, can have answered a request to this
// server. A lease whose last confirmed request was sent before the cutoff may be known only to the
// previous server.
//
// After a restart, the previous process is taken to have ended before e started. If e seems to have
// started at 100 s, the cutoff is 101.5 s, or the arrival of its first Report if that was earlier.
// If the two processes are known to have overlapped, it is always the arrival of that Report.
// After a promotion, the old master may still be running and confirming requests. So the cutoff is
// a minute after the client first saw e.
func (e *Epoch) cutoff() clock.Instant {
	if e.Promotion != "" {
		return e.Seen.Add(oldMasterLinger)
	}
	if e.Overlap > 0 {
		return e.Seen
	}
	return min(e.Seen, e.Started.Add(startTolerance))
}
