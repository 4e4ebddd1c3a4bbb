package check

import (
	"math"
	"slices"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/invariant"
)

// checkLeases checks the results of the operations on each lease: I5, I6 and I7. If a client was
// paused during an operation, the operation may have begun, or its result may have been read, at
// any time in between. The checks then use the time that excuses the client.
func (c *checker) checkLeases() {
	for _, k := range c.keys {
		for _, l := range k.leases {
			for _, h := range l.handles() {
				if h.acquire.Until != 0 {
					c.checkGrant(h)
					c.checkExtensions(h)
					c.checkReleases(h)
				}
			}
		}
	}
}

// handles returns a lease for each handle of l. The records do not say to which handle an operation belongs.
// So it returns none unless each was detached before the next was resumed.
func (l *lease) handles() []*lease {
	all := []*lease{{acquire: l.acquire}}
	for _, o := range l.extensions {
		if o.Kind == history.OpAcquire && o.Outcome == history.Done {
			all = append(all, &lease{acquire: o})
		}
	}
	if len(all) == 1 && !l.acquire.Resumed {
		return []*lease{l}
	}
	for i, h := range all {
		next := Forever
		if i+1 < len(all) {
			next = all[i+1].acquire.Start
		}
		for _, o := range slices.Concat(l.extensions, l.releases, l.handleEnds) {
			if o.Kind != history.OpAcquire && actorName(o) == actorName(h.acquire) && h.acquire.Start <= o.Start && o.Start < next {
				h.add(o)
			}
		}
		if h.finish(); next != Forever && !h.detached() {
			return nil
		}
	}
	return all
}

// checkGrant checks that a lease has not expired when it is granted, and that it does not exceed
// its TTL.
func (c *checker) checkGrant(l *lease) {
	o := l.acquire
	if o.End > o.Until+c.l.Slack && !c.paused(o.Client, o.Start, o.End) {
		c.violated(invariant.EndsBeforeKeys, o.Key, o.End, []*history.Op{o},
			"%s was granted %s at %v, after its lease had ended at %v",
			actorName(o), o.Key, formatTime(o.End), formatTime(o.Until))
	}
	if latest := c.latest(l, o); o.Until > latest+c.grantSlack(l) {
		c.violated(invariant.EndsBeforeKeys, o.Key, o.End, []*history.Op{o},
			"%s acquired %s by %v for %v; its lease is valid until %v, but its keys allow only %v",
			actorName(o), o.Key, formatTime(o.End), o.TTL, formatTime(o.Until), formatTime(latest))
	}
}

// grantSlack returns by how much the recorded end of a new lease may exceed what its keys allow. That
// limit counts from the return of the call, so a late goroutine only raises it. The full slack is needed
// only if an extension may have moved the end before the client read it.
func (c *checker) grantSlack(l *lease) time.Duration {
	if len(l.extensions) > 0 && l.extensions[0].Start <= l.acquire.End+c.l.Slack {
		return c.l.Slack
	}
	return min(c.l.Slack, time.Millisecond) // This allows for the conversion between clocks.
}

// latest returns the latest end that an operation can give a lease. The last attempt of an
// acquisition began at some time before its end. An extension began at its start, unless the client
// was paused or the nodes denied its first request.
func (c *checker) latest(l *lease, o *history.Op) time.Duration {
	if o.TTL == 0 {
		return Forever
	}
	began := o.Start
	if o.Kind == history.OpAcquire || c.paused(o.Client, o.Start, o.End) || c.mayBeRepeated(o) {
		began = o.End
	}
	ttl := wholeMillis(o.TTL)
	if c.l.DriftFactor > 0 {
		ttl -= time.Duration(math.Floor(float64(ttl)*c.l.DriftFactor)) + 2*time.Millisecond
	}
	return began + ttl - l.acquire.Grace
}

// checkExtensions checks that extensions do not revive or shorten a lease, do not exceed their TTL,
// and fail after a release.
func (c *checker) checkExtensions(l *lease) {
	latest := max(c.latest(l, l.acquire), l.acquire.Until) // checkGrant checks it
	shown := l.acquire.Until
	ended := 0 // number of l.successful that had ended at the start of o
	for i, o := range l.extensions {
		if o.Outcome == history.Done || o.Outcome == history.Unknown {
			latest = max(latest, c.latest(l, o))
		}
		if o.Outcome != history.Done || o.Until == 0 {
			continue
		}
		for ; ended < len(l.successful) && l.successful[ended].End <= o.Start; ended++ {
			shown = max(shown, l.successful[ended].Until)
		}
		before, others := l.acquire.Until, l.acquire.Until
		if i > 0 {
			before = l.untils[i-1]
			others = before
		}
		for _, p := range l.extensions[i+1:] { // concurrent extensions
			if p.Start > o.End {
				break
			}
			latest = max(latest, c.latest(l, p))
			if p.Outcome == history.Done {
				others = max(others, p.Until)
			}
		}
		c.checkExtension(l, o, before, others, latest, shown)
	}
}

// checkExtension checks one successful extension. before is the latest possible end of the lease
// when the extension began, and others when it ended, without the extension itself. latest is the
// latest end that it may set. shown is the end that the client had seen before.
func (c *checker) checkExtension(l *lease, o *history.Op, before, others, latest, shown time.Duration) {
	by, slack := []*history.Op{o}, c.l.Slack
	switch {
	case o.Start > before+slack:
		c.violated(invariant.SafeExtension, o.Key, o.End, by, "%s began to extend %s at %v, after its lease had ended at %v",
			actorName(o), o.Key, formatTime(o.Start), formatTime(before))
	case o.End > others+slack && !c.paused(o.Client, o.Start, o.End):
		c.violated(invariant.SafeExtension, o.Key, o.End, by,
			"%s extended %s by %v, after its lease had ended at %v: the reply came too late",
			actorName(o), o.Key, formatTime(o.End), formatTime(others))
	case o.Until < shown-slack:
		c.violated(invariant.SafeExtension, o.Key, o.End, by,
			"%s extended %s, and the end of its lease moved back from %v to %v",
			actorName(o), o.Key, formatTime(shown), formatTime(o.Until))
	case o.Until > latest+slack:
		c.violated(invariant.EndsBeforeKeys, o.Key, o.End, by,
			"%s extended %s at %v for %v; its lease is valid until %v, but its keys allow only %v",
			actorName(o), o.Key, formatTime(o.Start), o.TTL, formatTime(o.Until), formatTime(latest))
	}
	// Not after the start of the release: it is recorded before the call, so an extension may begin
	// in between. A hook that runs late records a late start.
	if len(l.releases) > 0 && o.Start > l.releases[0].End+slack {
		c.violated(invariant.SafeExtension, o.Key, o.End, by, "%s began to extend %s at %v, after its release at %v",
			actorName(o), o.Key, formatTime(o.Start), formatTime(l.releases[0].Start))
	}
}

// checkReleases checks that the release of a lost lease returns an error. Only the first release is
// checked: later ones return nil or repeat it.
func (c *checker) checkReleases(l *lease) {
	if len(l.releases) == 0 || l.releases[0].Outcome != history.Done {
		return
	}
	r := l.releases[0]
	if until := l.until(r.Start); until < r.Start-c.l.Slack {
		c.violated(invariant.SafeRelease, r.Key, r.End, []*history.Op{r},
			"%s got no error at %v when it released %s, but its lease had ended at %v",
			actorName(r), formatTime(r.End), r.Key, formatTime(until))
		return
	}
	for _, o := range l.extensions {
		if o.Outcome == history.Lost && o.End < r.Start-c.l.Slack {
			c.violated(invariant.SafeRelease, r.Key, r.End, []*history.Op{r},
				"%s got no error at %v when it released %s, but an extension had returned ErrLost at %v",
				actorName(r), formatTime(r.End), r.Key, formatTime(o.End))
			return
		}
	}
}
