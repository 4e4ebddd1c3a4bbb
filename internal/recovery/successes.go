package recovery

import (
	"sync"
	"time"

	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/majority"
)

// maxSuccesses bounds the memory of a Locker that runs a job for each of a million events.
const maxSuccesses = 10_000

// Successes has the completion records of Once that a Locker has written or met. No holder restores
// such a record, so without this memory a process would repeat a job that it knows to be done.
//
// A missing record is not always lost: an operator deletes it to have the job run again, and a test
// suite flushes its server. So the memory counts only if the server has restarted or was replaced
// since the record was last seen, and has no trace of that success either: see [Success.IsLost].
//
// The zero value is empty. Its methods are safe for concurrent use.
//
// The fencing counter cannot serve as evidence here, as it does for a [Sighting]. A record outlasts
// its counter, and keeping each counter for a whole period would double the memory of such keys.
// The price is that a flush counts as a deletion, and that a deleted record comes back once if the
// server restarts empty before the next call.
type Successes struct {
	mu    sync.Mutex
	byKey map[string]Success
}

// A Success is one completion record.
type Success struct {
	Seen clock.Instant // when a majority last had it
	End  clock.Instant // when its period ends
}

// successRetention is how long a server keeps the trace of a success, which a DEL of the record leaves behind. It is
// SUCCESS_RETENTION_MS of lib/retention.lua.
const successRetention = 105 * time.Minute

// IsLost reports whether nodes that have neither the record nor the trace of s have lost them. epochs has the
// current one of each node, or nil. period is that of the job.
//
// Once the trace may have expired, its absence shows nothing. Only nodes that have started empty count then, and only
// while they would still have the trace of another process's success, whose record an operator may have deleted.
func (s Success) IsLost(epochs []*Epoch, period time.Duration, now clock.Instant) bool {
	needsEmpty, keeping := now.Sub(s.End.Add(-period)) >= successRetention, 0
	for _, e := range epochs {
		isNew := e != nil && (e.followsKnownEpoch || e.Promotion != "") && s.Seen.Before(e.Seen) && !e.HasKept(s.Seen)
		isEmpty := isNew && e.Loaded == Nothing && !e.HasAOF && !e.isPersistenceUnknown && e.Promotion == ""
		if !isNew || needsEmpty && (!isEmpty || now.Sub(e.Seen) >= successRetention) {
			keeping++
		}
	}
	return keeping < majority.Of(len(epochs))
}

// Add remembers the record of key. If there are too many, it forgets one whose period ends early.
func (s *Successes) Add(key string, success Success) {
	const samples = 8
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byKey == nil {
		s.byKey = make(map[string]Success)
	}
	if s.byKey[key] = success; len(s.byKey) <= maxSuccesses {
		return
	}
	first, sampled := key, 0
	for other, each := range s.byKey { // in random order
		if each.End.Before(s.byKey[first].End) {
			first = other
		}
		if sampled++; sampled == samples {
			break
		}
	}
	delete(s.byKey, first)
}

// Take forgets the record of key, and returns it or the zero value.
func (s *Successes) Take(key string) Success {
	s.mu.Lock()
	defer s.mu.Unlock()
	success := s.byKey[key]
	delete(s.byKey, key)
	return success
}
