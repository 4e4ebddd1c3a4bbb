package retry

import (
	"time"

	"github.com/lilith/distlock/internal/clock"
)

// A StopRule says which failures end a call before its retries are used up. The zero value stops
// at the first permanent error.
type StopRule struct {
	OnCompleted bool        // another holder's success ends the call, and so does a holder that would record none
	Rejections  *Rejections // if not nil, permanent errors end the call only when they are final
}

// Note records the outcome of an attempt, failed or not.
func (r StopRule) Note(c Cause) {
	if r.Rejections != nil {
		r.Rejections.Note(c)
	}
}

// Stops reports whether the call ends after an attempt that failed because of c. isForeign means that another
// program has the key.
func (r StopRule) Stops(c Cause, isForeign bool) bool {
	switch c {
	case Closed:
		return true
	case Rejected:
		return r.Rejections == nil || r.Rejections.AreFinal()
	}
	return r.OnCompleted && (c == Completed || isForeign)
}

// RejectionLimit is how long a call outlasts permanent errors from nodes that accepted it before.
// It covers the rotation of a password.
const RejectionLimit = time.Minute

// Rejections measures how long the nodes have been answering one call with permanent errors. It is
// not safe for concurrent use: the call's goroutine owns it, except while the call sleeps in a queue.
type Rejections struct {
	Accepted bool // the nodes have accepted a request of this call

	last   clock.Instant // time of the latest request if it was rejected, and otherwise 0
	lasted time.Duration // of the rejections since the last accepted request, without outages
}

// Note records the outcome of a request.
func (r *Rejections) Note(c Cause) {
	if r.last != 0 {
		r.lasted += clock.Since(r.last)
	}
	switch c {
	case Rejected:
		r.last = clock.Now()
	case Unanswered:
		r.last = 0
	default:
		*r = Rejections{Accepted: true}
	}
}

// AreFinal reports whether a rejection ends the call. The first one does if the nodes have never
// accepted a request: the configuration is then wrong, and the program should learn that at once.
func (r *Rejections) AreFinal() bool { return !r.Accepted || r.lasted >= RejectionLimit }
