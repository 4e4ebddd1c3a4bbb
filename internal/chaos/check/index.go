package check

import (
	"cmp"
	"slices"

	"github.com/lilith/distlock/chaos/history"
)

// A keyHistory has the acquisitions of one key, whatever their permits.
type keyHistory struct {
	key      string
	acquires []*history.Op // with any outcome, in the order of the records
	leases   []*lease      // sorted by the time of the grant
	presence *presence     // see presenceOn
}

// A lockHistory has the operations on one permit of a key. Permit 0 is the key itself.
type lockHistory struct {
	key     string
	leases  []*lease      // sorted by the time of the grant
	fencing []*lease      // those of leases that got a new fencing token
	fenced  []*history.Op // opens and writes, in the order of the records
}

// lockIdentities returns a function that returns the key of an operation with its prefix. A program may add
// operations without a prefix, such as writes, to those of Recorder.Trace: they get that of the key's acquisitions.
func lockIdentities(h *history.History) func(*history.Op) string {
	prefixes := make(map[string]string)
	for i := range h.Ops {
		if o := &h.Ops[i]; o.Kind == history.OpAcquire {
			prefixes[o.Key] = o.KeyPrefix
		}
	}
	return func(o *history.Op) string {
		if o.Kind != history.OpAcquire && o.KeyPrefix == "" {
			return prefixes[o.Key] + o.Key
		}
		return o.KeyPrefix + o.Key
	}
}

// indexOps assigns each operation to its key, its permit and its lease.
func (c *checker) indexOps() {
	identify := lockIdentities(c.h)
	byKey := make(map[string]*keyHistory)
	for i := range c.h.Ops {
		o := &c.h.Ops[i]
		k := byKey[identify(o)]
		if k == nil {
			k = &keyHistory{key: o.Key}
			byKey[identify(o)] = k
			c.keys = append(c.keys, k)
		}
		// Once requests the lock, and also succeeds if the job is done.
		if o.Kind == history.OpAcquire || o.Kind == history.OpOnce {
			k.acquires = append(k.acquires, o)
		}
		if o.Kind == history.OpAcquire && o.Outcome == history.Done && c.leases[o.Token] == nil {
			c.leases[o.Token] = &lease{key: k, acquire: o, called: c.called(o)}
			k.leases = append(k.leases, c.leases[o.Token])
		}
	}
	for i := range c.h.Ops {
		if l := c.leases[c.h.Ops[i].Token]; l != nil {
			l.add(&c.h.Ops[i])
		}
	}
	slices.SortStableFunc(c.keys, func(a, b *keyHistory) int { return cmp.Compare(a.key, b.key) })
	for _, k := range c.keys {
		slices.SortStableFunc(k.leases, func(a, b *lease) int { return cmp.Compare(a.acquire.End, b.acquire.End) })
		for _, l := range k.leases {
			l.finish()
			if c.crashes.during(l.acquire.Client, l.acquire.Start, Forever) {
				l.endAtKill()
			}
		}
	}
	c.indexLocks(identify)
}

// indexLocks divides the leases and the operations on fenced resources by permit.
func (c *checker) indexLocks(identify func(*history.Op) string) {
	type permit struct {
		key    string
		number int
	}
	byPermit := make(map[permit]*lockHistory)
	lockOf := func(o *history.Op) *lockHistory {
		p := permit{identify(o), o.Permit}
		if byPermit[p] == nil {
			byPermit[p] = &lockHistory{key: o.Key}
			c.locks = append(c.locks, byPermit[p])
		}
		return byPermit[p]
	}
	for _, k := range c.keys {
		for _, l := range k.leases {
			lock := lockOf(l.acquire)
			lock.leases = append(lock.leases, l)
			if raisesFencing(l.acquire) {
				lock.fencing = append(lock.fencing, l)
			}
		}
	}
	for i := range c.h.Ops {
		if o := &c.h.Ops[i]; o.Kind == history.OpOpen || o.Kind == history.OpWrite {
			lock := lockOf(o)
			lock.fenced = append(lock.fenced, o)
		}
	}
}

// raisesFencing reports whether an acquisition gets a new fencing token, unless Config.NoFencing is set.
func raisesFencing(o *history.Op) bool { return !o.Shared && !o.Resumed }
