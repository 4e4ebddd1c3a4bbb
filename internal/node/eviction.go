package node

import (
	"sync/atomic"
	"time"

	"github.com/lilith/distlock/internal/advice/deployment"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/scripts"
)

// This file finds out whether a server evicts keys, without a request of its own: see lib/eviction.lua. A script
// that misses the key of its lease always looks. An attempt with the recovery looks now and then, because an evicted
// record of Once costs no lease.

// evictionInterval is the least time between two acquisitions that look.
const evictionInterval = time.Minute

// An evictionWatch chooses the acquisitions that look.
type evictionWatch struct {
	due atomic.Int64 // a clock.Instant
}

// claimLook reports whether a script that is made at now must look. It is true for only one of simultaneous callers.
func (w *evictionWatch) claimLook(now clock.Instant) bool {
	due := w.due.Load()
	return !now.Before(clock.Instant(due)) && w.due.CompareAndSwap(due, int64(now.Add(evictionInterval)))
}

// cutEviction removes the wrapper {'evicts', policy, answer}, and returns the warning that it stands for, or nil.
func cutEviction(wrapped any) (answer any, warning error) {
	fields, _ := wrapped.([]any)
	if tag, _ := scripts.At[string](fields, 0); tag != "evicts" || len(fields) != 3 {
		return wrapped, nil
	}
	policy, _ := scripts.At[string](fields, 1)
	return fields[2], deployment.Evicts(policy)
}
