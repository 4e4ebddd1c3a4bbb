package check

import (
	"slices"
	"time"
)

// An overlap is a section that began although the leases did not admit it beside those that were open.
// It has indexes into verifier.sections.
type overlap struct{ first, second int }

// assignLeases sets the leases that each section may have run under: see chaos.Recorder.Section. A lease may
// end between its grant and the call of Section, but a correct program does not release it then.
func (v *verifier) assignLeases() {
	seen := make(map[clientKey]int) // number of grants before the last section
	held := make(map[clientKey][]*lease)
	for i := range v.sections {
		s := &v.sections[i]
		id := clientKey{s.Client, s.Key}
		s.leases = slices.Clone(held[id])
		for grants := v.grants[id]; seen[id] < len(grants) && grants[seen[id]].End <= s.Start; seen[id]++ {
			s.leases = append(s.leases, v.leases[grants[seen[id]].Token])
		}
		s.leases = slices.DeleteFunc(s.leases, func(l *lease) bool {
			return l.releasedBefore(s.Start) || v.stalls.afterRunning(l.end(), verifySlack) < s.Start
		})
		held[id] = s.leases
	}
}

func (l *lease) releasedBefore(at time.Duration) bool {
	return len(l.releases) > 0 && l.releases[0].Start < at
}

// findOverlaps returns the sections that must not have begun. Later sections are not compared with these.
func (v *verifier) findOverlaps() []overlap {
	var found []overlap
	byKey := make(map[string][]int)
	for i, s := range v.sections {
		if s.isExcused {
			continue
		}
		open := slices.DeleteFunc(byKey[s.Key], func(j int) bool { return v.sections[j].Next <= i })
		if len(open) == 0 || v.admitted(append(open, i)) {
			open = append(open, i)
		} else {
			// Name a section that excludes this one by itself, or else the oldest.
			rival := slices.IndexFunc(open, func(j int) bool { return !v.admitted([]int{j, i}) })
			found = append(found, overlap{open[max(rival, 0)], i})
		}
		byKey[s.Key] = open
	}
	return found
}

// admitted reports whether the sections can have distinct leases that admit each other. The key itself
// is either shared or held as permit 0, so it tries both.
func (v *verifier) admitted(sections []int) bool {
	return v.canSeat(sections, false) || v.canSeat(sections, true)
}

// A seat has room for one section. It is a permit or a shared lease.
type seat struct {
	permit int
	reader *lease
}

// canSeat reports whether each section can have a seat of its own. With readers, shared leases are seats
// and permit 0 is none. It finds a bipartite matching by augmenting paths.
func (v *verifier) canSeat(sections []int, readers bool) bool {
	seated := make(map[seat]int)
	tried := make(map[seat]bool)
	var place func(section int) bool
	place = func(section int) bool {
		seats := v.sections[section].seats(readers)
		i := slices.IndexFunc(seats, func(s seat) bool { _, taken := seated[s]; return !taken })
		if i < 0 { // move another section
			i = slices.IndexFunc(seats, func(s seat) bool {
				first := !tried[s]
				tried[s] = true
				return first && place(seated[s])
			})
		}
		if i >= 0 {
			seated[seats[i]] = section
		}
		return i >= 0
	}
	for _, section := range sections {
		if clear(tried); !place(section) {
			return false
		}
	}
	return true
}

func (s *section) seats(readers bool) []seat {
	var seats []seat
	for _, l := range s.leases {
		switch o := l.acquire; {
		case o.Shared && readers:
			seats = append(seats, seat{reader: l})
		case !o.Shared && (o.Permit > 0 || !readers):
			seats = append(seats, seat{permit: o.Permit})
		}
	}
	return seats
}
