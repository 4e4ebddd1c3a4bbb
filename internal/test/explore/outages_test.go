package explore

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/lilith/distlock/internal/rig/twin"
)

// This file has the faults that end, and the programs that meet them. These use the default retries.

// An outage is what all nodes do for a time. Its fields are those of all outages of a run together.
type outage struct {
	since, until time.Duration // both are 0 if there has been none

	pausedUntil  time.Duration // requests wait in the nodes' sockets
	deafUntil    time.Duration // so do the pings of a subscription to the hellos
	connects     atomic.Int64  // until this time, new requests wait for a connection
	resetsUntil  time.Duration // connections break, and no request runs
	refusesUntil time.Duration
	refusal      error
}

func (w *world) hasOutages() bool { return w.program.faults&outageFaults != 0 }

// beginOutage notes an outage that lasts for d, and returns its end.
func (w *world) beginOutage(d time.Duration) time.Duration {
	if w.outage.until == 0 {
		w.outage.since = w.now()
	}
	w.outage.until = max(w.outage.until, w.now()+d)
	w.after(d, func() {}) // the run lasts until then
	return w.now() + d
}

func pauses(d time.Duration) func(step) {
	return func(s step) {
		pausesWrites(d)(s)
		s.w.outage.deafUntil = max(s.w.outage.deafUntil, s.w.now()+d)
	}
}

// pausesWrites holds up scripts and hellos, as CLIENT PAUSE WRITE does.
func pausesWrites(d time.Duration) func(step) {
	return func(s step) { s.w.outage.pausedUntil = max(s.w.outage.pausedUntil, s.w.beginOutage(d)) }
}

// hangs is a pause in which the client has no idle connection left.
func hangs(d time.Duration) func(step) {
	return func(s step) {
		pauses(d)(s)
		s.w.outage.connects.Store(int64(s.w.outage.pausedUntil))
	}
}

func refuses(d time.Duration, text string) func(step) {
	return func(s step) { s.w.outage.refusesUntil, s.w.outage.refusal = s.w.beginOutage(d), twin.Error(text) }
}

// shutsDown ends the process of the request after the given time.
func shutsDown(after time.Duration) func(step) {
	return func(s step) { s.w.start(after, s.request.process.shutDown) }
}

const (
	shortOutage = 300 * ms
	longOutage  = 3200 * ms // nearly two thirds of a lease
)

// beginsOutage is true for each pause, and once for each request to the nodes.
func beginsOutage(s step) bool { return s.node.index == 0 }

func beginsShutdown(s step) bool {
	return isRequest(s) && beginsOutage(s) && s.request.process.closed == forever
}

var outages = []*fault{
	{"short-pause", outageFaults, beginsOutage, pauses(time.Second)},
	{"long-pause", outageFaults, beginsOutage, pauses(longOutage)},
	{"pause-beyond-the-lease", outageFaults, beginsOutage, pauses(5 * time.Second)},
	{"long-pause-of-writes", outageFaults, withSentinels(beginsOutage), pausesWrites(longOutage)},
	{"long-hang", outageFaults, beginsOutage, hangs(longOutage)},
	{"short-loading", outageFaults, beginsOutage, refuses(shortOutage, twin.Loading.Text)},
	{"long-loading", outageFaults, beginsOutage, refuses(longOutage, twin.Loading.Text)},
	{"planned-failover", outageFaults, beginsOutage, func(s step) {
		pauses(time.Second)(s)
		refuses(1250*ms, twin.ReadOnly.Text)(s)
	}},
	{"proxy-without-a-server", outageFaults, beginsOutage, refuses(shortOutage, "no upstream host")},
	{"proxy-loses-the-reply", outageFaults, writes, func(s step) {
		s.w.beginOutage(ms)
		s.breaks(0)
		s.request.report = twin.Error("upstream failure")
	}},
	{"cancellation", outageFaults, beginsShutdown, func(s step) { s.request.process.cancel() }},
	{"shutdown", outageFaults, beginsShutdown, shutsDown(0)},
	{"shutdown-after-the-reply", outageFaults, beginsShutdown, shutsDown(5 * ms)},
}

// stopsSlowly returns a job that takes d, or 200 ms from the end of its context.
func stopsSlowly(d time.Duration) job {
	return func(ctx context.Context) error {
		if _ = works(d)(ctx); ctx.Err() != nil {
			time.Sleep(200 * ms)
		}
		return nil
	}
}

var outagePrograms = []*program{
	{name: "outage", nodes: 1, faults: outageFaults, play: func(w *world) { w.process().do(k, stopsSlowly(5*time.Second)) }},
	{name: "outage-quorum", nodes: 3, faults: outageFaults, play: func(w *world) {
		p := w.process()
		p.do(permit, stopsSlowly(5*time.Second))
		p.do(reader, briefly)
	}},
	{name: "outage-deadlines", nodes: 1, faults: outageFaults, play: func(w *world) {
		p := w.process()
		w.pause(0)
		w.start(10*ms, func() { p.do(reader, briefly, withDeadline(time.Second)) })
		p.do(j, briefly, withDeadline(time.Second))
	}},
	{name: "outage-callers", nodes: 1, faults: outageFaults, notifies: true, play: func(w *world) {
		p := w.process()
		w.start(3*ms, func() { p.do(k, briefly, withTTL(ttl/4)) })
		w.start(4*ms, func() { p.do(k, briefly, withWait(time.Second)) })
		p.do(k, briefly, withTTL(2*ttl))
	}},
	{name: "outage-behind-a-standby", nodes: 1, faults: outageFaults, play: func(w *world) {
		p := w.process()
		w.start(3*ms, func() { p.do(k, briefly, withTTL(2*ttl)) })
		p.do(k, briefly, withTTL(ttl/4), withWait(ttl))
	}},
	{name: "outage-lead", nodes: 1, faults: outageFaults, notifies: true, play: func(w *world) {
		a, b := w.process(), w.process()
		w.start(10*ms, func() { b.lead(k, briefly) })
		a.lead(k, stopsSlowly(300*ms))
	}},
	{name: "outage-once", nodes: 3, faults: outageFaults, play: func(w *world) {
		w.process().once(k, period, stopsSlowly(5*time.Second))
	}},
	{name: "outage-group", nodes: 1, faults: outageFaults, play: func(w *world) {
		p := w.process()
		p.doAll([]lock{j, k}, stopsSlowly(20*ms))
		p.shutDown()
	}},
	{name: "outage-long-lease", nodes: 1, faults: outageFaults, play: func(w *world) {
		w.process().do(k, works(3*ttl), withTTL(5*ttl))
	}},
	{name: "outage-renew-every", nodes: 1, faults: outageFaults, play: func(w *world) { losesItsKey(w, 2*time.Second) }},
	{name: "outage-rare-calls", nodes: 1, faults: outageFaults, play: func(w *world) {
		p := w.process()
		w.apply(func() { w.outage.resetsUntil = w.beginOutage(longOutage) })
		for range 3 {
			p.do(k, briefly, withDeadline(100*ms))
			time.Sleep(2500 * ms)
		}
	}},
	{name: "outage-of-a-minority", nodes: 3, faults: outageFaults, play: func(w *world) {
		p := w.process()
		p.do(k, func(context.Context) error {
			w.apply(func() { w.nodes[2].isLoading = true })
			return nil
		})
		p.shutDown()
	}},
	{name: "outage-many-leases", nodes: 1, faults: outageFaults, pausesOnly: true, play: func(w *world) {
		const leases, interval = 12, (ttl - grace) / 3
		w.apply(func() { w.nodes[0].serviceTime = interval / leases / 2 }) // the renewals take half of its time
		p := w.process()
		for range leases {
			w.start(0, func() { p.do(reader, works(ttl+interval)) })
			time.Sleep(interval / leases)
		}
		w.pause(0)
	}},
}
