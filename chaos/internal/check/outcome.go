package check

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/chaos/internal/invariant"
)

// checkFailures checks I12: each error is one that the library documents.
func (c *checker) checkFailures() {
	for i := range c.h.Ops {
		o := &c.h.Ops[i]
		if o.Outcome == history.Failed && !c.expected(o) {
			c.violated(invariant.TrueResults, o.Key, o.End, []*history.Op{o},
				"%s of %s by %s failed with an undocumented error: %q",
				o.Kind, o.Key, actorName(o), o.Err)
		}
	}
}

// expected reports whether an undocumented error is the client's doing. The client had closed its
// Locker, or released the lease that it extends or watches.
func (c *checker) expected(o *history.Op) bool {
	if strings.Contains(o.Err, errorText(distlock.ErrClosed)) || o.Kind == history.OpOnce && o.Token != "" || o.Kind == history.OpRun {
		return true // the error of the job's function
	}
	if !strings.Contains(o.Err, errorText(distlock.ErrReleased)) {
		return false
	}
	switch o.Kind {
	case history.OpSignal:
		return true
	case history.OpExtend, history.OpRenew:
		if l := c.leases[o.Token]; l != nil && len(l.releases) > 0 {
			return l.releases[0].Start <= o.End
		}
		return c.crashes.during(o.Client, o.Start, Forever) // the client was killed during the release
	default:
		return false
	}
}

// errorText returns the text of err without the package's name, as it appears in wrapping errors.
func errorText(err error) string { return strings.TrimPrefix(err.Error(), "distlock: ") }

// turnKept is how long nodes keep the turn of a waiting reader or writer that has gone. A waiter's entry
// lives for two seconds, and the reservation for readers that a writer's release makes of it for one.
const turnKept = 3 * time.Second

// checkRefusals checks I12: a client gets ErrHeld only if another client may hold the key. It
// checks acquisitions of one attempt only, because keys of an earlier attempt may be in the way,
// and only if no fault could have left or kept keys.
func (c *checker) checkRefusals() {
	if c.h.Partial {
		return
	}
	leavingKeys := indexFaults(c.h, func(in *history.Injection) bool { return !leavesNoKeys(in.Row) })
	for _, k := range c.keys {
		far := 2 * c.longest
		writers := slices.DeleteFunc(slices.Clone(k.acquires), func(o *history.Op) bool { return o.Shared })
		if len(writers) < len(k.acquires) {
			far += turnKept
		}
		// By Op.Shared of the refused caller: only writers keep a reader out.
		obstacles := map[bool]*presence{false: presences(k.acquires, c.leases, far), true: presences(writers, c.leases, far)}
		for _, o := range k.acquires {
			if o.Outcome != history.Held || o.Attempts != 1 {
				continue
			}
			if leavingKeys.during(o.Start-far, o.End) != nil || c.clocks.during(-Forever, o.End) != nil {
				continue
			}
			if !obstacles[o.Shared].blocks(o) {
				c.violated(invariant.TrueResults, k.key, o.End, []*history.Op{o},
					"%s got ErrHeld at %v for %s, but no other client can hold it: %s",
					actorName(o), formatTime(o.End), k.key, o.Err)
			}
		}
	}
}

// leavesNoKeys reports whether faults of the row never delay a request or the deletion or expiry of a
// key.
func leavesNoKeys(r history.Row) bool {
	switch r {
	case history.ReadOnly, history.Loading, history.OutOfMemory, history.Misconf, history.NoScript, history.WrongType, history.AuthFailure, history.TLSFailure:
		return true
	default:
		return false
	}
}

// A presence has the times at which acquisitions may have had a key on some node.
type presence struct {
	ops     []*history.Op   // sorted by Start
	first   []time.Duration // latest time at which one of ops[:i+1] may have the key
	next    []time.Duration // second latest such time
	firstOp []*history.Op   // the operation of first
}

func presences(acquires []*history.Op, leases map[string]*lease, far time.Duration) *presence {
	p := &presence{ops: slices.Clone(acquires)}
	slices.SortStableFunc(p.ops, func(a, b *history.Op) int { return cmp.Compare(a.Start, b.Start) })
	var first, next time.Duration = -1, -1
	var firstOp *history.Op
	for _, o := range p.ops {
		end := o.End
		if l := leases[o.Token]; l != nil && l.acquire == o {
			for _, list := range [][]*history.Op{l.extensions, l.releases} {
				for _, x := range list {
					end = max(end, x.End)
				}
			}
		}
		switch end += far; {
		case end > first:
			first, next, firstOp = end, first, o
		case end > next:
			next = end
		}
		p.first, p.next, p.firstOp = append(p.first, first), append(p.next, next), append(p.firstOp, firstOp)
	}
	return p
}

// blocks reports whether an acquisition other than o may have had the key during o.
func (p *presence) blocks(o *history.Op) bool {
	begun, _ := slices.BinarySearchFunc(p.ops, o.End, func(x *history.Op, end time.Duration) int {
		if x.Start > end {
			return 1
		}
		return -1
	})
	if begun == 0 {
		return false
	}
	reach := p.first[begun-1]
	if p.firstOp[begun-1] == o {
		reach = p.next[begun-1]
	}
	return reach >= o.Start
}
