package chaos

import (
	"errors"
	"runtime"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/check"
	"github.com/lilith/distlock/internal/chaos/stall"
)

// Trace returns hooks that record the operations of one Locker under the given client name:
//
//	locker, err := redlock.New(cluster.Dial(), distlock.Config{Trace: recorder.Trace("worker-1")})
//
// They record leases, extensions, releases, detachments and losses. A failed attempt and a resumed
// lease are recorded as acquisitions. The hooks do not see the work that a lock protects: record that
// with [Recorder.Section].
//
// Equal keys under different values of Config.KeyPrefix are different locks, for [Verify] and for [Check].
// Lockers that share a key must have the same nodes. Verify says so if their leases conflict and their
// addresses differ. Check reports such a conflict as a violation, because two addresses may lead to one server.
func (r *Recorder) Trace(client string) *distlock.Trace {
	r.mu.Lock()
	r.h.Partial, r.traced = true, append(r.traced, client)
	if r.stalls == nil {
		r.stalls = stall.StartLog(r.now())
		runtime.AddCleanup(r, (*stall.Log).Stop, r.stalls) // a Recorder has no Close, and may be verified again
	}
	r.mu.Unlock()
	record := func(kind history.OpKind) func(distlock.Event) {
		return func(e distlock.Event) { r.Op(r.opOf(client, kind, e)) }
	}
	return &distlock.Trace{
		Attempt: func(e distlock.Event) {
			if e.Err != nil {
				record(history.OpAcquire)(e)
			}
		},
		Vote: func(e distlock.Event) {
			r.noteNode(client, e.Vote.Node)
			if vote, ok := check.VoteOf(client, e, r.now()); ok {
				r.vote(vote)
			}
		},
		Acquired: func(e distlock.Event) {
			r.writes.noteLease(client, e, r.now())
			record(history.OpAcquire)(e)
		},
		Extended: record(history.OpExtend),
		Lost:     record(history.OpSignal),
		Released: record(history.OpRelease),
		Ended: func(e distlock.Event) {
			e.Elapsed = 0
			switch {
			case e.Op == "detach":
				record(history.OpDetach)(e)
			case e.Err == nil:
				r.beginRelease(client, e)
			}
		},
	}
}

// beginRelease records the start of a release. The next holder may be recorded before it returns.
func (r *Recorder) beginRelease(client string, e distlock.Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, begun := r.releasing[e.Token]; !begun { // by another handle of a resumed lease
		o := r.opOf(client, history.OpRelease, e)
		o.Start += min(time.Until(e.ValidUntil), 0) // The lease had not ended at the release, even if the hook runs late.
		r.releasing[e.Token] = o
	}
}

// opOf returns the operation that has just ended with the event e.
func (r *Recorder) opOf(client string, kind history.OpKind, e distlock.Event) history.Op {
	now := r.now() // read before time.Until, so that Until is never too late
	o := history.Op{
		Client: client, Kind: kind, Key: e.Key, Token: e.Token, Fencing: e.FencingToken, TTL: e.TTL,
		Start: max(now-e.Elapsed, 0), End: now, Outcome: history.OutcomeOf(e.Err), Attempts: e.Attempt,
		Permit: e.Permit, Shared: e.Shared, Resumed: e.Op == "resume", KeyPrefix: e.KeyPrefix,
	}
	if !e.ValidUntil.IsZero() {
		o.Until = now + time.Until(e.ValidUntil)
	}
	if e.Err != nil {
		o.Err = e.Err.Error()
	}
	switch {
	case kind == history.OpAcquire:
		o.Grace = e.Grace
	case kind == history.OpExtend && errors.Is(e.Err, distlock.ErrReleased):
		o.Outcome = history.Ended // a release cancels the extensions in flight
	case kind == history.OpRelease:
		o.Until = 0
	}
	return o
}
