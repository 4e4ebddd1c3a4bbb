package distlock

import (
	"time"

	"github.com/lilith/distlock/internal/clock"
)

// rejectionGrace is for how long Lead and Once outlast rejections by nodes that accepted them
// before. It covers a password that rotates.
const rejectionGrace = time.Minute

// rejections is what one call of Lead or Once has heard from the nodes. It belongs to the call's
// goroutine, and to the queue while the call sleeps there.
type rejections struct {
	accepted bool          // the nodes have accepted a request of this call
	since    clock.Instant // the first rejection after the last request that they accepted; 0 if none
	lasted   time.Duration // from since to the last rejection
}

// outlastingRejections returns the option that one call gives to all of its acquisitions.
func outlastingRejections() Option {
	r := new(rejections)
	return func(t *terms) { t.rejections = r }
}

// note records the verdict of an attempt. r may be nil.
func (r *rejections) note(v Verdict) {
	switch {
	case r == nil || v == Unanswered:
	case v != Rejected:
		*r = rejections{accepted: true}
	case r.since == 0:
		r.since = clock.Now()
	default:
		r.lasted = clock.Since(r.since)
	}
}

// areFinal reports whether a rejection ends the call. r may be nil.
func (r *rejections) areFinal() bool { return r == nil || !r.accepted || r.lasted >= rejectionGrace }
