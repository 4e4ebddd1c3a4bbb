package check

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"time"

	"github.com/lilith/distlock/chaos/history"
)

// A stay is a time in which an owner may have had a key, or may have sent requests that set it.
type stay struct {
	owner    string
	from, to time.Duration
}

// A presence finds stays by their time.
type presence struct {
	stays []stay    // sorted by from
	last  [][2]stay // the two of stays[:i+1] that end last
}

func presenceOf(stays []stay) *presence {
	slices.SortStableFunc(stays, func(a, b stay) int { return cmp.Compare(a.from, b.from) })
	p, last := &presence{stays: stays}, [2]stay{{to: -2 * Forever}, {to: -2 * Forever}}
	for _, s := range stays {
		switch {
		case s.to > last[0].to:
			last = [2]stay{s, last[0]}
		case s.to > last[1].to:
			last[1] = s
		}
		p.last = append(p.last, last)
	}
	return p
}

// hasOther reports whether the stay of another owner overlaps [from, to].
func (p *presence) hasOther(owner string, from, to time.Duration) bool {
	begun := sort.Search(len(p.stays), func(i int) bool { return p.stays[i].from > to })
	return begun > 0 && slices.ContainsFunc(p.last[begun-1][:], func(s stay) bool { return s.owner != owner && s.to >= from })
}

// presenceOn returns the presence of all acquisitions of a key.
func (c *checker) presenceOn(k *keyHistory) *presence {
	if k.presence == nil {
		k.presence = c.presenceOfCalls(k, func(*history.Op) bool { return true })
	}
	return k.presence
}

// presenceOfCalls returns the presence of the chosen acquisitions of a key.
func (c *checker) presenceOfCalls(k *keyHistory, choose func(*history.Op) bool) *presence {
	var stays []stay
	for _, o := range k.acquires {
		if choose(o) {
			stays = append(stays, c.stayOfCall(o))
		}
	}
	return presenceOf(stays)
}

// stayOfCall returns the time from the start of an acquisition to the last request for its lease.
func (c *checker) stayOfCall(o *history.Op) stay {
	s := stay{fmt.Sprintf("%p", o), o.Start, o.End + o.Period}
	if l := c.leases[o.Token]; l != nil && l.acquire == o {
		s.owner = o.Token
		for _, x := range slices.Concat(l.extensions, l.releases) {
			s.to = max(s.to, x.End)
		}
	}
	return s
}
