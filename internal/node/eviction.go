package node

import (
	"sync/atomic"
	"time"

	"github.com/lilith/distlock/internal/advice/warning"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/scripts"
)

// This file finds out whether a server evicts keys, without a request of its own: see lib/eviction.lua.
// A script that finds the key of its lease missing always checks for evictions. But nobody misses an
// evicted record of Once, so with the recovery an acquisition checks now and then too.

// evictionInterval is the least time between two acquisitions that check.
const evictionInterval = time.Minute

// An evictionSchedule chooses the acquisitions that check.
type evictionSchedule struct {
	due atomic.Int64 // a clock.Instant
}

// claimCheck reports whether a script that is made at now must check. It is true for only one of simultaneous callers.
func (s *evictionSchedule) claimCheck(now clock.Instant) bool {
	due := s.due.Load()
	return !now.Before(clock.Instant(due)) && s.due.CompareAndSwap(due, int64(now.Add(evictionInterval)))
}

// cutEviction removes the wrapper {'evicts', policy, answer}, and returns the warning that it stands for, or nil.
func cutEviction(wrapped any) (answer any, evicts error) {
	fields, _ := wrapped.([]any)
	if tag, _ := scripts.At[string](fields, 0); tag != "evicts" || len(fields) != 3 {
		return wrapped, nil
	}
	policy, _ := scripts.At[string](fields, 1)
	return fields[2], warning.Evicts(policy)
}
