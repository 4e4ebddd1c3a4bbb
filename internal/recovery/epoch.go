package recovery

import (
	"time"

	"github.com/lilith/distlock/internal/clock"
)

const (
	// Pause is how long a new epoch grants no lock, so that holders can put their keys back.
	Pause = 2 * time.Second

	// AgeError is by how much a server may overstate its age, because it counts the seconds of its wall clock.
	AgeError = time.Second

	// sameStart is the distance within which two times may both be the start of a server. A server grants no lease so
	// soon after its start, because of the Pause.
	sameStart = (AgeError + Pause) / 2
)

// Memory returns for how long after its start a server may lack a lease that still runs, by the server's own count. ttl
// is the longest TTL that the caller knows of.
func Memory(ttl time.Duration) time.Duration { return max(ttl, Pause) + AgeError }

// A Report is what a server says about its process: see lib/epoch.lua.
type Report struct {
	RunID string
	Age   time.Duration // at most AgeError too high
	Stamp Stamp

	// The server tells these only if the request has not named its RunID.
	HasLoadedKeys bool // from a snapshot, which may have taken any part of Age
	HasLog        bool // it has an append-only file
}

// A Stamp is a value that each restart changes, and that costs the server much less than a Report. While the server has the
// Stamp of a request, it sends no Report.
type Stamp struct {
	Value string // "" if the server has none at the moment

	// IsReplicationID means that the server refuses LASTSAVE, which is the usual Stamp and the cheapest one.
	IsReplicationID bool
}

// An Epoch is the life of one process of a server, as one Locker sees it. It never changes.
type Epoch struct {
	RunID  string
	HasLog bool

	Started  clock.Instant // at most AgeError too early
	Seen     clock.Instant // when its first Report came
	PauseEnd clock.Instant
}

// divide returns a time that is later than each request that an earlier epoch has confirmed. A request that was sent
// from then on has met e, or a later epoch.
func (e *Epoch) divide() clock.Instant { return min(e.Seen, e.Started.Add(sameStart)) }
