package retry

import (
	"context"
	"math"
	"time"

	"github.com/lilith/distlock/internal/clock"
)

// The largest values of a Limit and its parts.
const (
	Unlimited = math.MaxInt // the Retries of a call that is limited by time only

	// Forever is longer than any wait, and Never is later than any wait ends. Sums with them do not overflow.
	Forever               = 10 * 365 * 24 * time.Hour
	Never   clock.Instant = math.MaxInt64 / 2
)

// A Limit is all that bounds one call. The call works it out once, and its plans, its queue and its requests read it.
//
// On hung nodes, all requests of the call together wait for min(MajorityTimeout, the clients' read timeout). Once that is used
// up, a request waits only as it would without a MajorityTimeout. With the defaults, the first attempt waits for 5 s, and
// the last try for 250 ms.
type Limit struct {
	Retries int           // after the first attempt
	Until   clock.Instant // the end of WithWait or WaitForLock, when a last try is due; or Never

	// Deadline is Until, or the deadline of the context if that is earlier. It is used only for planning.
	// Until and the context end the call.
	Deadline   clock.Instant
	ContextEnd clock.Instant // the deadline of the context, or Never

	NodeTimeout     time.Duration
	MajorityTimeout time.Duration // half of the TTL, or 0 if the program has set Config.NodeTimeout

	// MaxHang is how long the call goes on while its attempts, or those of its queue, time out. Then it has a last try.
	MaxHang time.Duration
}

// SetDeadline derives ContextEnd and Deadline from Until and the context of the call.
func (l *Limit) SetDeadline(ctx context.Context) {
	l.ContextEnd = Never
	if deadline, has := ctx.Deadline(); has {
		l.ContextEnd = clock.Now().Add(min(time.Until(deadline), Forever))
	}
	l.Deadline = min(l.Until, l.ContextEnd)
}

// SetMaxHang derives MaxHang from the other fields. readTimeout is how long the clients wait at most.
//
// With a MajorityTimeout, all attempts share it, but backoffs that take longer are not cut short. Without one, the call
// keeps all its retries, however long each takes.
func (l *Limit) SetMaxHang(b Backoff, readTimeout time.Duration) {
	backoffs := b.Total(l.Retries)
	if l.MajorityTimeout > 0 {
		l.MaxHang = max(backoffs, min(l.MajorityTimeout, readTimeout))
	} else {
		l.MaxHang = backoffs + Times(l.Retries, TimeoutsOnHungNode*l.NodeTimeout)
	}
}

// LongestAttempt returns the most that an attempt takes on nodes that answer.
func (l *Limit) LongestAttempt() time.Duration {
	const requestsPerAttempt = 2 // at most; each takes less than a node timeout
	return requestsPerAttempt * l.NodeTimeout
}

// IsWaitOver reports whether Until has come.
func (l *Limit) IsWaitOver() bool { return !clock.Now().Before(l.Until) }

// MajorityTimeoutUsed returns how much of MajorityTimeout the nodes have used up since History.HungSince. While no count of
// retries limits the call, each attempt has all of MajorityTimeout, or nodes that stay slow could never grant the lock.
func (l *Limit) MajorityTimeoutUsed(hungSince clock.Instant) time.Duration {
	if hungSince == 0 {
		return 0
	}
	if l.Retries == Unlimited && !l.IsWaitOver() {
		return 0
	}
	return clock.Since(hungSince)
}
