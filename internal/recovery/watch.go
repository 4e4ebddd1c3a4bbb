package recovery

import (
	"time"

	"github.com/lilith/distlock/internal/clock"
)

const (
	// WatchInterval is the time between two questions to a server. go-redis may notice a server a second late, so this
	// leaves half a second of the Pause for the keys.
	WatchInterval = 500 * time.Millisecond

	// A new connection that hangs must not hide a server that is back. So a further one is opened after overlapAfter, which is
	// every second question. maxNewConnections bounds the load on a server that hangs.
	overlapAfter      = 3 * WatchInterval / 2
	maxNewConnections = 5
)

// A Route is the way that a question of the watch takes.
//
// A healthy server is asked through the client's pool. Once that fails or hangs, the questions take new connections until
// the server answers again. Further failures in the pool would make go-redis dial only once a second, and its idle
// connections may all be dead.
type Route uint8

// The routes.
const (
	NotNow        Route = iota // enough questions are under way
	Pooled                     // a connection of the client's pool
	NewConnection              // one outside the pool, which is closed afterwards
)

// A Watch is the state of the questions to one server. It never changes: its methods return a new one.
type Watch struct {
	hasFailed      bool // the latest question that has ended got no answer
	isPoolWaiting  bool // a Pooled question is under way
	newConnections int  // that are under way
	connectedAt    clock.Instant
}

// Ask returns the route of the question that is due at now, and w with that question under way.
func (w Watch) Ask(now clock.Instant) (Watch, Route) {
	mayOverlap := w.newConnections < maxNewConnections && now.Sub(w.connectedAt) >= overlapAfter
	switch {
	case !w.hasFailed && !w.isPoolWaiting:
		w.isPoolWaiting = true
		return w, Pooled
	case w.newConnections == 0 || mayOverlap:
		w.newConnections, w.connectedAt = w.newConnections+1, now
		return w, NewConnection
	}
	return w, NotNow
}

// End returns w after the end of a question that has taken the route r.
func (w Watch) End(r Route, isAnswered bool) Watch {
	if r == Pooled {
		w.isPoolWaiting = false
	} else {
		w.newConnections--
	}
	w.hasFailed = !isAnswered
	return w
}
