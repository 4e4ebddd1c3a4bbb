package check

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/invariant"
)

// turnKept is how long nodes keep the turn of a waiting reader or writer that has gone. A waiter's entry
// lives for two seconds, and the reservation for readers that a writer's release makes of it for one.
const turnKept = 3 * time.Second

// checkRefusals checks I12: a client gets ErrHeld only if another owner may have the key. No fault of the
// matrix creates a lock, so it excuses nothing by itself. It can only make the key of an earlier caller last longer.
func (c *checker) checkRefusals() {
	if c.h.Partial {
		return
	}
	unrecorded := c.unrecordedKeys()
	for _, k := range c.keys {
		r := c.rivalsOn(k)
		for _, o := range k.acquires {
			switch {
			case o.Outcome != history.Held, o.Kind != history.OpAcquire:
			case r.explain(o, false):
				c.found.JudgedRefusals++
			case o.Attempts != 1 && !r.hasVotes: // The keys of its own earlier attempts may be in the way.
			case r.explain(o, true), unrecorded.during(c.oldestRequest(o, anyNode, r.life), o.End) != nil:
			default:
				c.found.JudgedRefusals++
				c.violated(invariant.TrueResults, k.key, o.End, []*history.Op{o},
					"%s got ErrHeld at %v for %s, but no other client can hold it: %s", actorName(o), formatTime(o.End), k.key, o.Err)
			}
		}
	}
}

// unrecordedKeys returns the faults that may have left keys which the records do not show: the kill of a client that
// was acquiring a group, and a fault of a row that the program has defined.
func (c *checker) unrecordedKeys() *faultIndex {
	last := make(map[string]*history.Op) // acquisition of each worker
	for i := range c.h.Ops {
		if o := &c.h.Ops[i]; o.Kind == history.OpAcquire && c.crashes[o.Client] != nil {
			last[actorName(o)] = o
		}
	}
	inGroup := make(map[string]bool)
	for _, o := range last {
		inGroup[o.Client] = inGroup[o.Client] || o.Grouped
	}
	return indexFaults(c.h, func(in *history.Injection) bool {
		isGroupKill := in.Row == history.HolderCrash && inGroup[in.Client]
		return isGroupKill || int(in.Row) >= len(history.Matrix{})
	})
}

// rivals finds the owners that may have been in the way of a call for one key.
type rivals struct {
	*checker
	key     *keyHistory
	life    time.Duration // how long after its owner's last request a key may exist, without a fault
	writers *presence

	// With the votes of a plain lock, the rival must have been on the very node that has refused.
	hasVotes bool
	refusals []*history.Vote // sorted by End
	killed   *presence       // the calls of clients that died before all their votes were recorded
	byClient map[string]*presence
	byNode   map[string]nodePresence
}

// A nodePresence has the stays on one node: those known to have ended, and those left to expire.
type nodePresence struct{ gone, left *presence }

func (c *checker) rivalsOn(k *keyHistory) *rivals {
	r := &rivals{
		checker: c, key: k, life: 2*c.longest + c.l.Late, byClient: make(map[string]*presence), byNode: make(map[string]nodePresence),
		writers: c.presenceOfCalls(k, func(o *history.Op) bool { return !o.Shared }),
		killed: c.presenceOfCalls(k, func(o *history.Op) bool {
			return c.crashes.during(o.Client, o.Start, c.stayOfCall(o).to+c.longest)
		}),
	}
	if len(r.writers.stays) < len(k.acquires) {
		r.life += turnKept
	}
	isSpecial := func(o *history.Op) bool { return o.Shared || o.Permits > 1 || o.Kind == history.OpOnce }
	r.hasVotes = len(c.tokens[k.key]) > 0 && !slices.ContainsFunc(k.acquires, isSpecial)
	for _, token := range c.tokens[k.key] {
		for _, v := range c.votes[token] {
			if v.Kind == history.OpAcquire && v.Outcome == history.Held {
				r.refusals = append(r.refusals, v)
			}
		}
	}
	slices.SortStableFunc(r.refusals, func(a, b *history.Vote) int { return cmp.Compare(a.End, b.End) })
	return r
}

// explain reports whether a rival may have caused the refusal o, with or without the help of faults.
func (r *rivals) explain(o *history.Op, withFaults bool) bool {
	own, since := r.stayOfCall(o).owner, o.Start-r.life
	if withFaults {
		since = r.oldestRequest(o, anyNode, r.life)
	}
	switch {
	case o.Shared: // Only writers keep a reader out.
		return r.writers.hasOther(own, since, o.End)
	case !r.hasVotes:
		return r.presenceOn(r.key).hasOther(own, since, o.End)
	case o.Waited && r.ofClient(o.Client).hasOther(own, o.Start, o.End): // It has queued in its own Locker.
		return true
	case withFaults && r.killed.hasOther(own, since, o.End):
		return true
	case withFaults && (r.paused(o.Client, o.End, o.End) || r.crashes.during(o.Client, o.End, o.End+r.l.Slack)):
		return true // The last vote may be reported after the call has returned, and is then late or missing.
	}
	first := sort.Search(len(r.refusals), func(i int) bool { return r.refusals[i].End >= o.Start })
	for _, v := range r.refusals[first:] {
		if v.End > o.End+r.l.Slack {
			break
		}
		if v.Client == o.Client && v.Start <= o.End && r.explainVote(o, v, withFaults) {
			return true
		}
	}
	return false
}

// explainVote reports whether the node that has refused o by the vote v may have had another owner's key.
func (r *rivals) explainVote(o *history.Op, v *history.Vote, withFaults bool) bool {
	on, life := r.onNode(v.Node), r.longest+r.clockError(r.longest)+r.l.Late
	goneSince, leftSince := o.Start, o.Start-life
	if withFaults {
		leftSince = r.oldestRequest(o, v.Node, life)
		restores := func(in *history.Injection) bool { return in.Row.Restarts() && in.Breaks != "" && hitsNode(in, v.Node) }
		if slices.ContainsFunc(r.faults.allDuring(leftSince, o.End), restores) {
			goneSince = leftSince // Older data may have keys that were released since.
		}
	}
	return on.gone.hasOther(v.Token, goneSince, o.End) || on.left.hasOther(v.Token, leftSince, o.End)
}

func (r *rivals) ofClient(client string) *presence {
	if r.byClient[client] == nil {
		r.byClient[client] = r.presenceOfCalls(r.key, func(o *history.Op) bool { return o.Client == client })
	}
	return r.byClient[client]
}

func (r *rivals) onNode(node string) nodePresence {
	if _, ok := r.byNode[node]; !ok {
		stays := make(map[bool][]stay)
		for _, token := range r.tokens[r.key.key] {
			s, isGone := r.stayOf(token, node)
			stays[isGone] = append(stays[isGone], s)
		}
		r.byNode[node] = nodePresence{gone: presenceOf(stays[true]), left: presenceOf(stays[false])}
	}
	return r.byNode[node]
}

// oldestRequest returns the time of the oldest request whose key a node may still have during o. Without faults,
// that is life before o. But a fault may have held the request back, and the node's clock may have lost time.
func (c *checker) oldestRequest(o *history.Op, node string, life time.Duration) time.Duration {
	since, lost := o.Start-life, time.Duration(0)
	applies := func(in *history.Injection) bool { return hitsNode(in, node) && len(c.usedNodes(in, o.Client)) > 0 }
	for _, in := range c.clocks.allDuring(-Forever, o.End) {
		if in.Breaks != "" || !applies(in) {
			continue
		}
		by, isKnown := shift(in, o.End)
		if !isKnown {
			return -Forever
		}
		lost -= min(by, 0)
		if oldest := o.Start - life - lost; oldest <= in.End { // A key from before this fault may have lasted.
			since = oldest
		}
	}
	for before := Forever; since < before; {
		before = since
		for _, in := range c.faults.allDuring(since, since+c.l.Late) {
			if in.Row.Traits().Delays && applies(in) {
				since = min(since, in.Start-c.l.Late)
			}
		}
	}
	return since
}
