package transport

import (
	"time"

	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/transport/window"
)

// This file notes the end of a flight in its lane, and gives package window the facts of the answer.

// usualTime is the callers' time while no attempt waits, unless the client's ReadTimeout is shorter.
const usualTime = defaultReadTimeout

// record notes that the flight f, which is neither a probe nor stuck, has ended with err.
func (l *lane) record(f *flight, err error, now instant) {
	state := stateAfter(err)
	if state.IsSilent() && l.answeredAt > f.since {
		return // The server has answered meanwhile, so the fault was in the connection of f.
	}
	l.outcome, l.dialErr, l.endedAt = state, nil, now
	switch {
	case !state.IsSilent():
		l.recordAnswer(f, now)
	case !f.isWritten:
		l.dialErr = err
	case state == health.Hanging && !IsAnswer(err):
		why := l.window.TimedOut(f.inFlight)
		l.reportResize(f, why)
	}
}

// recordAnswer adapts the window to the answer to f, and notes that the requests behind f have advanced.
func (l *lane) recordAnswer(f *flight, now instant) {
	l.setAnsweredAt(now)
	l.answered += len(f.requests)
	answer := window.Answer{
		WrittenAt: f.since, Now: now,
		Requests: len(f.requests), Answered: l.answered - f.answeredBefore, InFlight: f.inFlight, Queued: len(l.queue),
		CallersTime: f.callersTime, SinceLastAttempt: now - l.lastAttemptAt, RenewalsWait: l.queuedRenewals() > 0,
	}
	why := l.window.Observe(answer, func() time.Duration { return l.firstLeaseEnd(now) - now })
	l.reportResize(f, why)

	if f.hasMoreThanRenewals() {
		l.othersAdvancedAt = max(l.othersAdvancedAt, now)
	}
	for _, other := range l.flights {
		if other.isWritten && other.since >= f.since {
			other.lastProgressAt = max(other.lastProgressAt, now)
		}
	}
}

func (l *lane) setAnsweredAt(now instant) {
	l.answeredAt, l.renewalsAdvancedAt = now, max(l.renewalsAdvancedAt, now)
}

func (l *lane) reportResize(f *flight, why window.Reason) {
	if o := l.sender.observer; o != nil {
		o.resized(f, why)
	}
}
