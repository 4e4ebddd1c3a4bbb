package chaos

import (
	"time"

	"github.com/lilith/distlock"
)

// Trace returns hooks that record the operations of one Locker under the given client name. Set
// them as Config.Trace. They record leases, extensions, renewals, releases and losses when they
// end, and each failed attempt as an acquisition. They do not record uses of the guarded resource:
// record those with Op.
func (r *Recorder) Trace(client string) *distlock.Trace {
	record := func(kind OpKind, e distlock.Event) {
		now := r.now()
		o := Op{
			Client: client, Kind: kind, Key: e.Key, Token: e.Token, Fencing: e.FencingToken, TTL: e.TTL,
			Start: max(now-e.Elapsed, 0), End: now, Outcome: OutcomeOf(e.Err),
		}
		if !e.ValidUntil.IsZero() {
			o.Until = r.at(e.ValidUntil)
		}
		switch kind {
		case OpAcquire:
			o.Attempts = e.Attempt
		case OpRelease:
			if o.Outcome != Lost {
				o.Start = min(o.Start, o.Until) // the lease had not ended at the release, even if the hook ran late
			}
			o.Until = 0
		}
		if e.Err != nil {
			o.Err = e.Err.Error()
		}
		r.Op(o)
	}
	return &distlock.Trace{
		Attempt: func(e distlock.Event) {
			if e.Err != nil {
				record(OpAcquire, e)
			}
		},
		Acquired: func(e distlock.Event) { record(OpAcquire, e) },
		Extended: func(e distlock.Event) { record(OpExtend, e) },
		Lost:     func(e distlock.Event) { record(OpSignal, e) },
		Released: func(e distlock.Event) { record(OpRelease, e) },
	}
}

// at converts t to the history's time.
func (r *Recorder) at(t time.Time) time.Duration {
	now := r.now() // read first, so that the result is never too late
	return now + time.Until(t)
}
