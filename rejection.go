package distlock

import (
	"errors"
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
	last     clock.Instant // of the latest attempt if it was rejected, and otherwise 0
	lasted   time.Duration // the rejections since the last accepted request, without outages between them
}

// note records the verdict of an attempt. r may be nil.
func (r *rejections) note(v Verdict) {
	if r == nil {
		return
	}
	if r.last != 0 {
		r.lasted += clock.Since(r.last)
	}
	switch v {
	case Rejected:
		r.last = clock.Now()
	case Unanswered:
		r.last = 0
	default:
		*r = rejections{accepted: true}
	}
}

// areFinal reports whether a rejection ends the call. r may be nil.
func (r *rejections) areFinal() bool { return r == nil || !r.accepted || r.lasted >= rejectionGrace }

// refusesLogin reports whether the node has rejected the client's credentials, and not its request.
func refusesLogin(v Vote) bool {
	var login interface{ RefusedLogin() }
	return errors.As(v.Err, &login)
}
