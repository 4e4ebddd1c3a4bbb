// Package admit decides how many of a lane's queued requests may leave in its next flight. It reads no clock and knows
// no client: [Facts] go into [Next], and a number comes out with its [Reason].
//
// The decision has two parts. The window says how many requests the server can take. The flights that are under way
// say whether another one may start at all. No request is refused: one that may not leave stays in the queue.
//
// A nearby server gets three flights, so that they are long, or one if it is a shard or a node of a
// quorum. A distant or slow server gets eight. A flight also waits while an answer is overdue, and
// while the library's quota of the connections is used up, unless answers keep coming.
package admit

import (
	"time"

	"github.com/lilith/distlock/internal/transport/window"
)

// MaxPipeline is long enough to share the cost of a round trip, and short enough not to stall the server.
const MaxPipeline = 128

// How many pipelines may be under way.
const (
	NearFlights = 3 // A nearby server gets few, so that they are long. It runs one while this process handles two.
	farFlights  = 8 // A distant or slow one gets as many side by side as fit into go-redis's default pool for pipelines.
)

// A server is distant if its quickest round trip is longer than farRoundTrip, and slow while a flight takes at least
// SlowRoundTrip. Waiting for a flight to return would then cost more than a longer pipeline saves.
const (
	farRoundTrip  = 500 * time.Microsecond
	SlowRoundTrip = 5 * time.Millisecond
)

// HeadStartTime is how long the most urgent renewals have the server to themselves: see [Facts.NeedsHeadStart].
const HeadStartTime = 5 * time.Millisecond

const (
	// A pipeline takes at most 1/pipelinesPerWindow of the window, so the server has work while an answer is on its way.
	pipelinesPerWindow = 2

	// shortPipeline is the length of a pipeline in a head start, and of the turn that renewals leave to others.
	shortPipeline = window.Min / pipelinesPerWindow

	// The queue waits while it is shorter than 1/maxImbalance of the requests in flight. Otherwise short pipelines
	// would occupy all flights, and the next requests would wait for most of a round trip.
	maxImbalance = 3

	// A renewal is urgent unless its lease has leaseMargin times the time that all queued renewals need.
	leaseMargin = 2

	// extraRounds is what a renewal needs beyond the full windows ahead of it: the flights under way, and its own.
	extraRounds = 2

	// lanesWithReplicas is how many lanes divide the quota between them if HasTwoLanes is true.
	lanesWithReplicas = 2

	// Answers keep coming if the latest one is more recent than recentRoundTrips of the quickest, or than recentTime.
	recentRoundTrips, recentTime = 2, time.Millisecond
)

// Facts are what a lane knows when it asks for its next flight.
type Facts struct {
	// Queued is the length of the queue, which begins with so many Renewals. Of those, the first Urgent have leases that
	// end within UrgentTime. Early renewals count only in Queued, and only if they may leave.
	Queued, Renewals, Urgent int

	// LeaseLeft is the time that the lease of the first queued renewal has left. It is 0 without Renewals.
	LeaseLeft time.Duration

	// Flights are under way with InFlight requests. Probes and stuck flights do not count. Early renewals are not
	// among InFlight, so they take no room from other requests.
	Flights, InFlight int

	// OthersInFlight is true if any of those requests is not a renewal.
	OthersInFlight bool

	// OldestFlight is the age of the oldest flight, and IsOverdue is true if any flight has waited too long for an
	// answer. Both are zero without Flights.
	OldestFlight time.Duration
	IsOverdue    bool

	// SinceAnswer is the age of the server's latest answer. Until HasAnswered, it is the age of the lane's Sender.
	SinceAnswer time.Duration
	HasAnswered bool

	// WasProbed is true if probes were sent during the round trip of that answer, or since.
	WasProbed bool

	// Window, RoundTrip and Quickest are the Size, the RoundTrip and the Quickest of the lane's window.
	Window              int
	RoundTrip, Quickest time.Duration

	// The remaining fields are settings.
	Quota              int  // how many connections the library may use
	Pipelines          bool // Requests may share a flight.
	HasSiblings        bool // The server is a shard, or a node of a quorum.
	HasTwoLanes        bool // With MinReplicas, each server has a second lane, for the confirmations.
	IsConfirmationLane bool
}

// A Reason says which rule has decided.
type Reason string

// The reasons why requests leave.
const (
	WithinWindow  Reason = "within the window"
	UrgentPass    Reason = "urgent renewals pass the window"
	TurnForOthers Reason = "a turn for other requests"
	HeadStart     Reason = "a head start for renewals"
	Confirmations Reason = "confirmations have no window"
)

// The reasons why none leaves.
const (
	QueueEmpty     Reason = "the queue is empty"
	WindowFull     Reason = "the window is full"
	HeadStartFull  Reason = "the head start is full"
	Overdue        Reason = "an answer is overdue"
	TooShort       Reason = "the pipeline would be too short"
	TooManyFlights Reason = "enough flights are under way"
	QuotaUsedUp    Reason = "the quota of the connections is used up"
)

// Next returns how many requests may leave in the next flight. That may be more than are queued. freeConnections returns
// what is left of the library's quota. It takes the locks of go-redis's pools, so it is called only if nothing else decides.
func Next(f *Facts, freeConnections func() int) (int, Reason) {
	if f.Queued == 0 {
		return 0, QueueEmpty
	}
	room, why := f.room()
	if room == 0 { // never without flights
		return 0, why
	}
	switch {
	case f.Flights == 0: // None of the cases below stops a first flight, or nothing would notice that the server is back.
	case f.IsOverdue:
		return 0, Overdue
	case f.Pipelines && f.InFlight >= window.Min && f.InFlight > maxImbalance*f.Queued:
		return 0, TooShort
	case f.Flights >= f.maxFlights():
		return 0, TooManyFlights
	case !f.keepsAnswering() && freeConnections() == 0:
		return 0, QuotaUsedUp
	}
	if !f.Pipelines {
		return 1, why
	}
	return min(room, MaxPipeline), why
}

// room returns how many requests the server can take in one more pipeline.
func (f *Facts) room() (int, Reason) {
	// The round trip of a confirmation depends on the replicas. It follows an answer in the other lane, whose window
	// therefore paces it.
	if f.IsConfirmationLane {
		return MaxPipeline, Confirmations
	}
	if f.NeedsHeadStart() {
		if f.InFlight >= window.Min {
			return 0, HeadStartFull
		}
		return min(window.Min-f.InFlight, shortPipeline), HeadStart
	}

	longest := f.Window / pipelinesPerWindow
	room, why := min(f.Window-f.InFlight, longest), WithinWindow
	if room <= 0 {
		room, why = 0, WindowFull
	}
	// Urgent renewals pass the window. Their pipelines double in length, so the most urgent ones get a short one.
	longestToPass := max(longest, f.InFlight)
	if urgent := min(f.Urgent, longestToPass); urgent > room {
		room, why = urgent, UrgentPass
	}
	// If renewals alone fill the window, the other requests still get a turn, in the pipeline of the last renewal.
	isFilledByRenewals := !f.OthersInFlight && f.Urgent == f.Renewals
	if withOthers := min(f.Urgent+shortPipeline, longestToPass); isFilledByRenewals && withOthers > room {
		room, why = withOthers, TurnForOthers
	}
	return room, why
}

// NeedsHeadStart reports whether an overdue answer has just come, and a lease has no more time left than that took.
// Only a quick answer can save that lease, and a pipeline is answered as a whole. So only two short ones may leave.
func (f *Facts) NeedsHeadStart() bool {
	isLeaseEnding := f.Renewals > 0 && f.LeaseLeft <= f.RoundTrip
	return f.WasProbed && f.SinceAnswer < HeadStartTime && isLeaseEnding
}

// UrgentTime returns the time within which a lease must end for its renewal to pass the window, if so many renewals are
// queued. The window is an estimate, and hurried callers may have sized it. So a renewal waits for it only with a margin.
func UrgentTime(renewals, windowSize int, roundTrip time.Duration) time.Duration {
	rounds := time.Duration(renewals/windowSize + extraRounds)
	return leaseMargin * rounds * roundTrip
}

// maxFlights returns how many flights may be under way.
func (f *Facts) maxFlights() int {
	// Confirmations are always pipelines, so with NoPipelining they have the pool for pipelines to themselves.
	quota, hasOwnPool := f.Quota, f.IsConfirmationLane && !f.Pipelines
	if f.HasTwoLanes && !hasOwnPool {
		quota /= lanesWithReplicas
	}
	switch {
	case f.IsConfirmationLane: // They wait for the replicas, so they are always slow.
		return min(farFlights, quota)
	case !f.Pipelines:
		return quota
	case f.Quickest > farRoundTrip, f.OldestFlight >= SlowRoundTrip:
		return min(farFlights, quota)
	case f.HasSiblings:
		return 1 // The other servers keep this process busy meanwhile.
	}
	return min(NearFlights, quota)
}

// keepsAnswering reports whether the pools need not be read. While answers keep coming, connections are returned at
// once, and a program that keeps its pool busy must not slow its locks down.
func (f *Facts) keepsAnswering() bool {
	return f.HasAnswered && f.SinceAnswer < max(recentRoundTrips*f.Quickest, recentTime)
}
