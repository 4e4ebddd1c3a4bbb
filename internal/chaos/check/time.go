package check

import (
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/invariant"
)

// checkBounds checks I8: each operation ends within its bound.
func (c *checker) checkBounds() {
	for i := range c.h.Ops {
		o := &c.h.Ops[i]
		took := o.End - o.Start
		if o.Bound > 0 && took > o.Bound+c.late(o) && o.Outcome != history.Unknown && !c.paused(o.Client, o.Start, o.End) {
			c.violated(invariant.BoundedCalls, o.Key, o.End, []*history.Op{o},
				"%s of %s by %s took %v, longer than its bound of %v",
				o.Kind, o.Key, actorName(o), formatTime(took), o.Bound)
		}
		if took < 0 {
			c.violated(invariant.BoundedCalls, o.Key, o.End, []*history.Op{o},
				"%s of %s by %s ended at %v, before it began at %v: the history is invalid",
				o.Kind, o.Key, actorName(o), formatTime(o.End), formatTime(o.Start))
		}
	}
}

// UsualSlack is Limits.Slack on a machine that is not busy.
const UsualSlack = 250 * time.Millisecond

// late returns how long after its bound an operation may end. On a busy machine each attempt may be
// late.
func (c *checker) late(o *history.Op) time.Duration {
	busier := max(0, c.l.Slack-UsualSlack)
	return c.l.Slack + time.Duration(max(0, o.Attempts-1))*busier
}

// wakeDelay is how long after a suspend of the machine the end of a lease may be noticed.
// Handle.Done documents it: timers do not run during a suspend.
const wakeDelay = time.Second

// checkSignals checks I10: Done is closed in time.
func (c *checker) checkSignals() {
	for i := range c.h.Ops {
		o := &c.h.Ops[i]
		if o.Kind != history.OpSignal || o.Outcome == history.Unknown {
			continue
		}
		until := o.Until
		if l := c.leases[o.Token]; until == 0 && l != nil {
			until = l.until(o.End)
		}
		if until != 0 && o.End > until+c.l.Slack && !c.paused(o.Client, until-wakeDelay, o.End) {
			c.violated(invariant.TimelySignal, o.Key, o.End, []*history.Op{o},
				"the lease of %s on %s ended at %v, but Done was closed at %v",
				actorName(o), o.Key, formatTime(until), formatTime(o.End))
		}
	}
}

// checkLife checks I9: after all faults are healed, each requested key is acquired, or still held,
// within LiveWithin. It checks only keys that clients still requested without success at the end of
// that time or later.
func (c *checker) checkLife() {
	from, to := c.h.Healed, c.h.Healed+c.l.LiveWithin
	if c.l.LiveWithin <= 0 || c.h.Elapsed < to || from == 0 && len(c.h.Injections) > 0 {
		return
	}
	within := func(o *history.Op) bool { return o.Outcome == history.Done && o.End >= from && o.End <= to+c.l.Slack }
	for _, k := range c.keys {
		live := false
		var requested *history.Op
		for _, o := range k.acquires {
			live = live || within(o)
			if o.Outcome != history.Done && o.Outcome != history.Unknown && o.Start <= to && o.End >= to-c.l.LiveWithin/4 {
				requested = o
			}
		}
		for _, l := range k.leases {
			for _, o := range l.successful {
				live = live || within(o)
			}
			live = live || l.acquire.End <= from && min(l.until(from), l.endedAt) >= to
		}
		if !live && requested != nil {
			c.violated(invariant.Recovery, k.key, to, []*history.Op{requested},
				"no client acquired %s between %v, when the last fault was healed, and %v; %s requested it from %v to %v, with outcome %s",
				k.key, formatTime(from), formatTime(to), actorName(requested), formatTime(requested.Start), formatTime(requested.End), requested.Outcome)
		}
	}
}

// checkLevels checks I11: the numbers of goroutines and connections return to their initial values.
func (c *checker) checkLevels() {
	for _, l := range c.h.Levels {
		if l.After > l.Before {
			c.violated(invariant.NoLeaks, "", c.h.Elapsed, nil, "%s: %d before, and %d after", l.What, l.Before, l.After)
		}
	}
}
