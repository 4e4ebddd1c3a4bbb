package transport

import (
	"cmp"
	"slices"
	"time"

	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/retry"
)

// This file is the oracle for a rewrite of the rules: the functions of commit 4b93ffe2, word for word. Their types and
// constants have the prefix "old", and probe returns its round instead of sending it.

// An oldLane reads the queue, the flights and the pools of a lane, but has a window of its own.
type oldLane struct {
	*lane
	window *oldWindow
}

type oldRound struct {
	count                   int
	isLastResort, makesRoom bool
	pingTimeout, interval   time.Duration
}

type oldWindow struct {
	size     int // requests
	answered int // requests, in all

	callersTime time.Duration // of the latest attempts that were answered
	roundTrip   time.Duration // of the latest answer, from when its request was written
	perRequest  time.Duration // that round trip, divided by the requests that were answered in it
	distance    time.Duration // the part of a round trip that a smaller window would not save
	quickest    time.Duration // the shortest round trip

	oldTrend // see detour.go
}

type oldTrend struct {
	usualPace     time.Duration // the mean perRequest of the latest answers that met the target
	wasBusy       bool          // at the latest of them, requests waited in the server, so usualPace is its capacity
	wasOverloaded bool          // the server was busy, and the queue was longer than the window

	lateRounds int     // how many round trips in a row have missed the target by more than an eighth
	lateAt     instant // when the latest of them ended

	detour   time.Duration // a longer distance that a later flight has yet to confirm, or 0
	detourAt instant       // when it was seen
}

const (
	oldMinWindow   = 8   // requests; too few to be the cause of a slow answer
	oldFirstWindow = 128 // serves a burst to a distant server in a few round trips, and does not swamp a slow one
	oldMaxWindow   = oldFarFlights * oldMaxPipeline

	oldMaxGrowth = 4                  // limits what one answer can prove: a flight may be quick because it has passed others
	oldSmoothing = 16                 // about how many quick answers it takes to forget a longer distance
	oldUsualTime = defaultReadTimeout // the callers' time while no attempt waits
)

const oldRoundsToAdapt = 2

const (
	// oldMaxPipeline is long enough to share the cost of a round trip, and short enough not to stall the server.
	oldMaxPipeline = 128

	// A nearby server gets few pipelines, so that they are long: it runs one while this process handles two others.
	// A distant or slow one gets them side by side, as many as fit into go-redis's default pool for pipelines.
	oldNearFlights, oldFarFlights = 3, 8

	// A server is distant if its quickest round trip is longer than oldFarRoundTrip, and slow while a flight takes longer
	// than oldSlowRoundTrip. Waiting for a flight to return would then cost more than a longer pipeline saves.
	oldFarRoundTrip, oldSlowRoundTrip = 500 * time.Microsecond, 5 * time.Millisecond
)

const oldMinProbeInterval, oldMaxProbeInterval = 500 * time.Millisecond, 2 * time.Second

func (w *oldWindow) target() time.Duration {
	return max(w.callersTime/8, min(2*max(w.distance, w.detour), w.callersTime*3/4), w.quickest*3/2)
}

func (w *oldWindow) recordAnswer(f *flight, queued int, now instant) {
	w.answered += len(f.requests)
	w.callersTime = cmp.Or(f.callersTime, w.callersTime)
	w.roundTrip = max(now-f.since, 1)
	w.quickest = min(cmp.Or(w.quickest, never), w.roundTrip)
	answered := w.answered - f.answeredBefore
	w.perRequest = max(w.roundTrip/time.Duration(answered), 1)

	w.noteDetour(f, answered, queued, now)
	isTooLarge := w.roundTrip > w.target() // A quick answer never closes it: the server may only have had little to do.

	hadNoBacklog := max(f.backlog, answered) <= oldMinWindow // Later flights may have passed f during its login.
	switch {
	case w.distance == 0, hadNoBacklog && w.detour == 0 && w.roundTrip > w.distance:
		w.distance = w.roundTrip
	case w.roundTrip < w.distance: // It falls slowly, so that jitter does not look like a backlog.
		w.distance -= (w.distance - w.roundTrip) / oldSmoothing
	}
	fits := min(int(w.target()/w.perRequest), oldMaxGrowth*answered)
	// A short flight that is written just before a long one is answered shows a rate that a busy server does not have.
	isTargetFarAboveDistance := w.target()/4 > max(w.distance, w.detour)
	if w.wasBusy && isTargetFarAboveDistance && !isTooLarge {
		fits = min(fits, int(w.target()/w.usualPace))
	}
	if f.backlog+queued <= oldMinWindow { // Light traffic shows no capacity, so the next burst is treated like the first.
		w.size = max(w.size, oldFirstWindow)
	} else if isTooLarge || fits > w.size {
		w.size = min(max(fits, oldMinWindow), oldMaxWindow)
	}
}

func (w *oldWindow) noteDetour(f *flight, answered, queued int, now instant) {
	if w.detour > 0 && f.since >= w.detourAt {
		if w.roundTrip >= w.detour*2/3 {
			w.distance = max(w.distance, w.detour)
		}
		w.detour = 0
	}
	if w.roundTrip <= w.target()*9/8 {
		w.lateRounds = 0
	} else if f.since >= w.lateAt {
		w.lateRounds, w.lateAt = w.lateRounds+1, now
	}
	if w.roundTrip <= w.target() {
		// Weight f by its length. A lone request that is answered just after a long pipeline shows far too high a rate.
		w.usualPace += (w.perRequest - w.usualPace) * time.Duration(len(f.requests)) / time.Duration(answered)
		showsBacklog := time.Duration(answered)*w.usualPace > max(w.distance*3/2, w.target()/4)
		w.wasBusy = showsBacklog && w.detour == 0
		w.wasOverloaded = w.wasBusy && queued > w.size
	} else if w.showsDetour(f, now) {
		w.detour, w.detourAt = w.roundTrip, now
		if w.lateRounds > oldRoundsToAdapt {
			// Urgent renewals may also have kept up the backlog of a slower server. The window would double that
			// backlog, so the waiting leases must have time for two detours, and one to spare.
			w.detour = min(w.detour, max(f.lane.firstLeaseEnd(now)-now, 0)/3)
		} else {
			w.usualPace = w.perRequest
		}
	}
}

func (w *oldWindow) showsDetour(f *flight, now instant) bool {
	sharesServer := f.lane.sender.options.Confirms // The lane of the confirmations can take half of a busy server's time.
	switch {
	case w.lateRounds > oldRoundsToAdapt && sharesServer:
		return w.perRequest > w.usualPace*5/2
	case w.lateRounds > oldRoundsToAdapt: // Closing the window has not helped, or urgent renewals pass it.
		return w.perRequest > w.usualPace*5/4
	case w.size <= 3*oldMinWindow: // So few answers give no steady rate, and the next step down shows the distance anyway.
		return false
	case w.wasOverloaded: // The server has more likely paused or become slower, and must not get a longer backlog.
		return false
	case w.wasBusy && retry.Patience(f.lane.firstLeaseEnd(now)-now) < 2*w.roundTrip:
		return false // A wrong guess would double the round trip, and a renewal could not wait for that long.
	case sharesServer:
		return w.perRequest >= 3*w.usualPace
	}
	return w.perRequest >= 2*w.usualPace
}

func (l *oldLane) record(f *flight, err error, now instant) {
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
	case state == health.Hanging && !IsAnswer(err) && f.backlog > oldMinWindow:
		l.window.size = oldMinWindow // The backlog may have taken longer than the client's ReadTimeout.
	}
}

func (l *oldLane) recordAnswer(f *flight, now instant) {
	l.answeredAt = now
	// Ignore the attempts' deadlines once they have passed, or if the distance is too long for them. Otherwise
	// renewals would fill the small window, and no other request would get a turn.
	areOver := now >= l.lastAttemptAt+l.window.callersTime
	areTooHurried := l.window.callersTime < 2*l.window.distance && l.queuedRenewals() > 0
	if f.callersTime == 0 && (areOver || areTooHurried) {
		f.callersTime = min(l.readTimeout, oldUsualTime)
	}
	l.window.recordAnswer(f, len(l.queue), now)
}

func (l *oldLane) room(now instant) int {
	// Short pipelines would occupy all flights, and the next requests would wait for most of a round trip.
	isTooShort := l.sender.pipelines() && l.inFlight >= oldMinWindow && 3*len(l.queue) < l.inFlight
	size := l.roomInWindow(now)
	switch {
	case len(l.queue) == 0, size == 0:
		return 0
	case len(l.flights) == 0: // One flight may always leave, or nothing would notice that the server is back.
	case now >= l.overdueAt(), isTooShort, len(l.flights) >= l.maxFlights(now), !l.hasFreeConnection(now):
		return 0
	}
	if !l.sender.pipelines() {
		return 1
	}
	return min(size, oldMaxPipeline)
}

func (l *oldLane) roomInWindow(now instant) int {
	// The round trip of a confirmation depends on the replicas. It follows an answer in the other lane, whose window
	// therefore paces it.
	if l.confirms {
		return oldMaxPipeline
	}
	if l.needsShortFlights(now) {
		return min(max(oldMinWindow-l.inFlight, 0), oldMinWindow/2)
	}
	// With half of the window in each pipeline, the server has work while an answer is on its way.
	half := l.window.size / 2
	// Urgent renewals pass the window. Their pipelines double in length, so the most urgent ones get a short one.
	passing := l.urgentRenewals(now)
	if passing == l.queuedRenewals() && !slices.ContainsFunc(l.flights, (*flight).hasMoreThanRenewals) {
		passing += oldMinWindow / 2 // If renewals alone fill the window, the other requests still get a turn.
	}
	return max(min(l.window.size-l.inFlight, half), min(passing, max(half, l.inFlight)))
}

func (l *oldLane) needsShortFlights(now instant) bool {
	wasOverdue := l.probedAt > l.answeredAt-l.window.roundTrip
	return wasOverdue && now < l.answeredAt+oldSlowRoundTrip && l.renewalsEndingBy(now+l.window.roundTrip) > 0
}

func (l *oldLane) maxFlights(now instant) int {
	share := l.share()
	// The requests that wait for replicas have a lane of their own. They are always pipelines, so with NoPipelining
	// they have the pool for pipelines to themselves.
	hasOwnPool := l.confirms && !l.sender.pipelines()
	if l.sender.options.Confirms && !hasOwnPool {
		share /= 2
	}
	switch {
	case !l.sender.pipelines() && !l.confirms:
		return share
	case l.confirms, l.window.quickest > oldFarRoundTrip, now >= l.flights[0].since+oldSlowRoundTrip:
		return min(oldFarFlights, share)
	case l.sender.options.InQuorum, l.sender.client.IsSharded():
		return 1 // The other servers keep this process busy meanwhile.
	}
	return min(oldNearFlights, share)
}

func (l *oldLane) hasFreeConnection(now instant) bool {
	keepsAnswering := l.answeredAt > 0 && now-l.answeredAt < max(2*l.window.quickest, time.Millisecond)
	return keepsAnswering || l.freeConnections() > 0
}

func (l *oldLane) urgentRenewals(now instant) int {
	rounds := time.Duration(2 + l.queuedRenewals()/l.window.size) // with the flights under way, and its own
	return l.renewalsEndingBy(now + 2*rounds*l.window.roundTrip)
}

func (l *oldLane) overdueAt() instant {
	first := never
	for _, f := range l.flights {
		slow := min(2*l.window.roundTrip, max(retry.LongestWait(f.timeout), f.requests[0].longestSilence()/2))
		first = min(first, max(f.since, l.answeredAt)+max(f.allowance(), slow))
	}
	return first
}

func (l *oldLane) probeDueAt() instant {
	if l.probedAt > l.answeredAt {
		return max(l.overdueAt(), l.nextProbeAt)
	}
	return l.overdueAt()
}

func (l *oldLane) probeInterval(free int, now instant) time.Duration {
	silence, limit := now-l.flights[0].since, l.readTimeout
	if silence < l.lastResortAfter() && l.canShortenTimeout() {
		limit = min(limit, l.lastResortAfter())
	}
	interval := min((limit-silence)/time.Duration(free+1), retry.Patience(l.firstLeaseEnd(now)-now))
	return min(max(interval, oldMinProbeInterval), oldMaxProbeInterval)
}

func (l *oldLane) probe(now instant) oldRound {
	idle, isFull := l.idleConnections()
	count, free := idle+1, l.freeConnections()
	isFirstRound := l.probedAt <= l.answeredAt
	if !isFirstRound || l.pipelinePoolSize > 0 { // Without a second pool, dead connections may have filled the share.
		count = min(count, free)
	}
	isLastResort := count <= idle && l.needsLastResort(isFirstRound, now)
	if isLastResort {
		count = 1
	}

	interval := l.probeInterval(max(free-count, 0), now)
	if !isFirstRound && l.sender.connecting.Load() == 0 { // No login hangs, so the network is not the likely cause.
		interval = max(interval, 2*oldMinProbeInterval)
	}

	model := l.flights[0].requests[0]
	if len(l.queue) > 0 {
		model = l.queue[len(l.queue)-1] // Behind a proxy, only the shard of the oldest flight may hang.
	}
	pingTimeout := min(model.Timeout, l.flights[0].timeout) / 2
	return oldRound{count, isLastResort, !isLastResort && isFull && count > 0 && idle > 0, pingTimeout, interval}
}

func (l *oldLane) lastResortAfter() time.Duration {
	if l.sender.options.Confirms { // Two lanes use up the share sooner.
		return oldMaxProbeInterval
	}
	return defaultReadTimeout // so a longer ReadTimeout does not make dead connections cost more time
}

func (l *oldLane) needsLastResort(isFirstRound bool, now instant) bool {
	silence := now - l.flights[0].since
	switch {
	case silence >= l.readTimeout, !l.canShortenTimeout():
		return false
	case l.confirms: // It is overdue only after the replicas' time, in which the other lane has made the first rounds.
		return true
	case isFirstRound:
		return false
	}
	return silence >= l.lastResortAfter() || l.firstLeaseEnd(now) < now+oldMaxProbeInterval
}
