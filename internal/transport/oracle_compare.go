package transport

import (
	"fmt"

	"github.com/lilith/distlock/internal/transport/admit"
	"github.com/lilith/distlock/internal/transport/probe"
	"github.com/lilith/distlock/internal/transport/window"
)

// This file compares a lane's decisions with those of the oracle.

// asNew returns w in the new form, with the settings of l.
func (w *oldWindow) asNew(l *lane) window.Window {
	load := window.Light
	switch {
	case w.wasOverloaded && !w.wasBusy:
		panic("overloaded, but not busy")
	case w.wasOverloaded:
		load = window.Overloaded
	case w.wasBusy:
		load = window.Busy
	}
	return window.Window{
		UsualTime: min(l.readTimeout, oldUsualTime), HasTwoLanes: l.sender.options.Confirms,
		Size: w.size, CallersTime: w.callersTime, RoundTrip: w.roundTrip, PerRequest: w.perRequest, Quickest: w.quickest,
		Distance: w.distance, Detour: w.detour, DetourAt: w.detourAt, UsualPerRequest: w.usualPace, Load: load,
		LateRounds: w.lateRounds, LateAt: w.lateAt,
	}
}

// compareRecord has the oracle and then the lane record the end of f, and returns the first difference.
func (l *oldLane) compareRecord(f *flight, err error, now instant) error {
	type trace struct {
		outcome             int
		dialErr             error
		endedAt, answeredAt instant
	}
	read := func() trace { return trace{int(l.outcome), l.dialErr, l.endedAt, l.answeredAt} }
	outcome, before, callersTime, was := l.outcome, read(), f.callersTime, *l.window
	advancedAt := l.renewalsAdvancedAt
	if !stateAfter(err).IsSilent() { // The deadlines of renewals once read answeredAt.
		l.renewalsAdvancedAt = max(advancedAt, now)
	}
	l.record(f, err, now)
	l.renewalsAdvancedAt = advancedAt
	want := read()
	l.outcome, l.dialErr, l.endedAt, l.answeredAt = outcome, before.dialErr, before.endedAt, before.answeredAt
	f.callersTime = callersTime

	l.lane.record(f, err, now)
	got := read()
	isSame := got.outcome == want.outcome && got.endedAt == want.endedAt && got.answeredAt == want.answeredAt &&
		(got.dialErr == nil) == (want.dialErr == nil)
	if !isSame || l.lane.window != l.window.asNew(l.lane) || l.answered != l.window.answered {
		return fmt.Errorf("the window was %+v\nold: %+v %+v\nnew: %+v %+v", was, *l.window, want, l.lane.window, got)
	}
	return nil
}

// compareRound returns how the lane's next round of probes, and the time at which it is due, differ from the oracle's.
func (l *oldLane) compareRound(r probe.Round, now instant) error {
	want, got := l.probe(now), oldRound{r.Probes, r.Reason.IsLastResort(), r.MakesRoom, r.PingTimeout, r.Interval}
	if got != want || l.probeDueAt() != l.lane.probeDueAt() {
		return fmt.Errorf("old: %+v at %v\nnew: %+v at %v", want, l.probeDueAt(), r, l.lane.probeDueAt())
	}
	return nil
}

// compareRoom returns how the lane's room, and the times at which that changes, differ from the oracle's.
func (l *oldLane) compareRoom(room int, now instant) error {
	got := [...]any{room, l.hasHeadStart(now), l.lane.probeDueAt(), admit.SlowRoundTrip, admit.HeadStartTime}
	want := [...]any{l.room(now), l.needsShortFlights(now), l.probeDueAt(), oldSlowRoundTrip, oldSlowRoundTrip}
	if got != want {
		return fmt.Errorf("%+v\nold: %v\nnew: %v", l.admitFacts(now), want, got)
	}
	return nil
}
