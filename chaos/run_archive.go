package chaos

import (
	"slices"
	"strings"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/check"
	"github.com/lilith/distlock/internal/chaos/client"
)

// An archive holds the results of past epochs, so that a long run needs memory for one epoch only.
// Each epoch has keys of its own, so it can be checked separately. The archive keeps the verdict,
// the counts, and the operations near violations. Injections stay in the run's history: there are
// few.
type archive struct {
	limits  history.Limits
	verdict history.Verdict
	matrix  history.Matrix
	counts  map[string]int
	latency []history.Latency
	kept    []history.Op
	shown   map[history.Assumption]int // number of demonstrations, including those not kept

	hasMetFault bool // some operation has, perhaps of a row that the matrix lacks
}

const (
	epochLength = 2 * time.Minute
	epochGrace  = 30 * time.Second // time for late events of an epoch's leases, at the default TTL
	graceTTLs   = 30               // the same for longer TTLs
	keepAround  = 3 * time.Second  // operations this close to a violation are kept
)

// take moves the operations on the given keys from r's history to the archive.
func (a *archive) take(r *Recorder, erased []history.Erasure, keys []string) {
	epoch := &history.History{}
	r.Amend(func(h *history.History) {
		rest := h.Ops[:0:0] // a new array, so that the old one is freed
		for i := range h.Ops {
			if slices.Contains(keys, h.Ops[i].Key) {
				epoch.Ops = append(epoch.Ops, h.Ops[i])
			} else {
				rest = append(rest, h.Ops[i])
			}
		}
		h.Ops = rest
		isOld := func(v history.Vote) bool { return slices.Contains(keys, v.Key) }
		epoch.Votes = h.Votes // The checks ignore those of other keys.
		h.Votes = slices.DeleteFunc(slices.Clone(h.Votes), isOld)
	})
	epoch.Elapsed = r.Now()
	for _, e := range erased {
		if slices.Contains(keys, e.Key) {
			epoch.Erased = append(epoch.Erased, e)
		}
	}
	// Faults that ended well before the first operation did not affect it.
	from := epoch.Elapsed
	for i := range epoch.Ops {
		from = min(from, epoch.Ops[i].Start)
	}
	from -= 4 * a.limits.LongestTTL
	for _, in := range r.History().Injections {
		if in.End >= from {
			epoch.Injections = append(epoch.Injections, in)
		}
	}
	v := a.add(epoch)
	for i := range epoch.Ops {
		o := &epoch.Ops[i]
		if slices.ContainsFunc(v.Violations, func(x history.Violation) bool {
			return (x.Key == o.Key || strings.HasSuffix(x.Key, ":"+o.Key)) && o.Start <= x.At+keepAround && o.End >= x.At-keepAround
		}) {
			a.kept = append(a.kept, *o)
		}
	}
}

// add checks a part of the history and adds its results, without the number of faults.
func (a *archive) add(h *history.History) history.Verdict {
	v := Check(h, a.limits)
	a.verdict.Violations = append(a.verdict.Violations, v.Violations...)
	for _, d := range v.Demonstrations {
		if a.shown == nil {
			a.shown = make(map[history.Assumption]int)
		}
		if a.shown[d.Assumption]++; a.shown[d.Assumption] <= check.MaxDemonstrations {
			a.verdict.Demonstrations = append(a.verdict.Demonstrations, d)
		}
	}
	a.verdict.Overlaps += v.Overlaps
	a.verdict.StaleWrites += v.StaleWrites
	a.verdict.LostUpdates += v.LostUpdates
	a.verdict.JudgedRefusals += v.JudgedRefusals
	a.matrix.Add(Reached(h))
	a.hasMetFault = a.hasMetFault || a.matrix != history.Matrix{} || len(check.Met(h)) > 0
	a.latency = mergeLatencies(a.latency, Latencies(h))
	ops := *h
	ops.Injections = nil // Run counts them once, at the end
	if a.counts == nil {
		a.counts = make(map[string]int)
	}
	for what, n := range Counts(&ops) {
		a.counts[what] += n
	}
	a.counts[check.FaultLeases] += check.LeasesDuringFaults(h)
	return v
}

// mergeLatencies merges two lists. The percentiles of the union cannot be computed from those of
// the parts, so it uses their weighted mean.
func mergeLatencies(all, more []history.Latency) []history.Latency {
	for _, l := range more {
		i := slices.IndexFunc(all, func(x history.Latency) bool { return x.Kind == l.Kind && x.Faulty == l.Faulty })
		if i < 0 {
			all = append(all, l)
			continue
		}
		x := &all[i]
		mean := func(a, b time.Duration) time.Duration {
			total := float64(x.Count + l.Count)
			return time.Duration(float64(a)*float64(x.Count)/total + float64(b)*float64(l.Count)/total)
		}
		x.P50, x.P90, x.P99 = mean(x.P50, l.P50), mean(x.P90, l.P90), mean(x.P99, l.P99)
		x.Max, x.Count = max(x.Max, l.Max), x.Count+l.Count
	}
	return all
}

// A keyRotation switches the clients to new keys at the end of each epoch. It archives the history
// of the old keys once no client uses them any more. Operations recorded later would be checked
// without those that they depend on.
type keyRotation struct {
	number int
	since  time.Time
	old    []string  // keys that are not archived yet
	used   time.Time // when a client was last seen to use them
}

func (e *keyRotation) rotate(r *run) {
	if e.since.IsZero() {
		e.since = r.began
	}
	now := time.Now()
	switch {
	case e.old == nil && now.Sub(e.since) >= r.o.epoch:
		e.old = r.shared.Keys().Names()
		e.number++
		e.since, e.used = now, now
		keys := r.keys(e.number)
		r.shared.SetKeys(keys)
		for _, c := range r.world.clients {
			c.SetKeys(keys)
		}
	case e.old == nil:
	case slices.ContainsFunc(r.world.clients, func(c client.Client) bool { return c.Uses(e.old) }):
		e.used = now
	case now.Sub(e.used) >= min(max(epochGrace, graceTTLs*r.o.TTL), r.o.epoch/2):
		r.archive.limits.Slack = r.slack()
		r.archive.take(r.recorder, r.shared.Resources.Erased(), e.old)
		r.shared.Resources.Forget(e.old)
		e.old = nil
	}
}
