package report

import (
	"slices"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/phrase"
)

// A timeline is the data of the page's chart. It is embedded as JSON and should be small, so it
// consists of numbers: times in microseconds, and indexes of names and texts.
type timeline struct {
	End      int64    `json:"end"`
	TTL      int64    `json:"ttl"`
	Keys     []string `json:"keys"`
	Clients  []string `json:"clients"`
	Nodes    []string `json:"nodes"`
	Kinds    []string `json:"kinds"`
	Outcomes []string `json:"outcomes"`
	Texts    []string `json:"texts"` // the first one is ""

	Leases [][8]int64     `json:"leases"` // key, client, from, to, how it ended, until, fencing token, extensions
	Ops    [][12]int64    `json:"ops"`    // client, kind, key, start, end, outcome, until, fencing token, TTL, attempts, value, error
	Faults [][9]int64     `json:"faults"` // row, fault, node, client, start, end, broken assumption, error, what was done
	Marks  []timelineMark `json:"marks"`

	omitted []string // descriptions of what is not drawn
}

// A timelineMark marks a violation or a demonstration.
type timelineMark struct {
	At   int64  `json:"at"`
	Bad  bool   `json:"bad,omitempty"` // a violation
	Name string `json:"name"`
	Text string `json:"text"`
	Key  int64  `json:"key"` // -1: none
}

// Maximum numbers of drawn items. A browser on a phone can still scroll the chart smoothly.
const (
	timelineOps    = 50_000
	timelineFaults = 20_000
	timelineMarks  = 500 // each of violations and demonstrations
	timelineLanes  = 40  // each of keys, clients and nodes
)

// severalNodes is the lane of faults that have no single node or client.
const severalNodes = -1

// newTimeline returns the data of the chart for r.
func newTimeline(r *Report) *timeline {
	h := r.records()
	t := &timeline{
		End: micros(h.Elapsed), TTL: micros(r.TTL),
		Leases: [][8]int64{}, Ops: [][12]int64{}, Faults: [][9]int64{}, Marks: []timelineMark{},
	}
	x := newExcerpt(r)
	t.omitted = x.omitted()
	lanes := lanesOf(r)
	t.Keys, t.Clients = t.limitLanes("keys", lanes.keys), t.limitLanes("clients", lanes.clients)
	t.Nodes = t.limitLanes("nodes", lanes.nodes)
	slices.Sort(t.Keys) // the permits and the readers of a key follow it
	keys, clients, nodes := newNames(t.Keys), newNames(t.Clients), newNames(t.Nodes)
	kinds, outcomes, texts := newNames(nil), newNames(nil), newNames([]string{""})
	for _, l := range leasesOf(h) {
		if k := keys.of(l.key); k >= 0 && x.keepsLease(&l) {
			t.Leases = append(t.Leases, [8]int64{
				k, clients.of(l.client), micros(l.from), micros(l.to),
				int64(l.how), micros(l.until), l.fencing, int64(l.extended),
			})
		}
	}
	for i := range h.Ops {
		o := &h.Ops[i]
		if c := clients.of(o.Client); c >= 0 && x.ops[i] {
			t.Ops = append(t.Ops, [12]int64{
				c, kinds.add(string(o.Kind)), texts.add(o.Key), micros(o.Start), micros(o.End), outcomes.add(string(o.Outcome)),
				micros(o.Until), o.Fencing, micros(o.TTL), int64(o.Attempts), o.Value, texts.add(validUTF8(o.Err)),
			})
		}
	}
	retell := r.retelling()
	for i := range h.Injections {
		if in := &h.Injections[i]; x.faults[i] {
			t.addFault(in, nodes, clients, [9]int64{
				texts.add(r.faultName(in.Row)), texts.add(retell(in.Fault)), 0, 0, micros(in.Start), micros(in.End),
				texts.add(string(in.Breaks)), texts.add(validUTF8(in.Err)), texts.add(r.faultMeaning(in.Row)),
			})
		}
	}
	t.addMarks(r, keys, retell)
	t.Kinds, t.Outcomes, t.Texts = kinds.list, outcomes.list, texts.list
	return t
}

// addFault adds an injection to the lane of each node that it acts on. fault lacks only node and client.
func (t *timeline) addFault(in *history.Injection, nodes, clients *names, fault [9]int64) {
	lanes := []int64{severalNodes}
	if in.Node != "" {
		lanes[0] = nodes.of(in.Node)
	} else if len(in.Nodes) > 0 {
		lanes = nil
		for _, n := range in.Nodes {
			lanes = append(lanes, nodes.of(n))
		}
	}
	client := int64(-1)
	if in.Client != "" {
		client = clients.of(in.Client)
	}
	for _, node := range lanes {
		if node < 0 && in.Node != "" || client < 0 && in.Client != "" {
			continue // its lane is not drawn
		}
		fault[2], fault[3] = node, client
		t.Faults = append(t.Faults, fault)
	}
}

func (t *timeline) addMarks(r *Report, keys *names, retell func(string) string) {
	for _, m := range firstN(r.randomViolations(), timelineMarks) {
		t.Marks = append(t.Marks, timelineMark{
			At: micros(m.At), Bad: true, Name: "broken: " + guarantee(m), Text: retell(m.Text), Key: keys.of(m.Key),
		})
	}
	for _, d := range firstN(r.Verdict.Demonstrations, timelineMarks) {
		t.Marks = append(t.Marks, timelineMark{
			At: micros(d.At), Name: "No violation: " + r.cause(d.Assumption), Text: retell(d.Text), Key: -1,
		})
	}
	slices.SortStableFunc(t.Marks, func(a, b timelineMark) int { return int(min(1, max(-1, a.At-b.At))) })
}

// limitLanes returns at most timelineLanes names, and records how many it left out.
func (t *timeline) limitLanes(what string, all []string) []string {
	if more := len(all) - timelineLanes; more > 0 {
		t.omitted = append(t.omitted, phrase.Plural(more, "lane")+" of "+what+", those with the fewest events")
	}
	return firstN(all, timelineLanes)
}

// names numbers distinct strings in order of first occurrence.
type names struct {
	index map[string]int64
	list  []string
}

// newNames returns the names of list.
func newNames(list []string) *names {
	n := &names{index: make(map[string]int64), list: []string{}}
	for _, s := range list {
		n.add(s)
	}
	return n
}

// of returns the number of s, or -1.
func (n *names) of(s string) int64 {
	if i, ok := n.index[s]; ok {
		return i
	}
	return -1
}

// add returns the number of s, and assigns one if s is new.
func (n *names) add(s string) int64 {
	i, ok := n.index[s]
	if !ok {
		i = int64(len(n.list))
		n.index[s] = i
		n.list = append(n.list, s)
	}
	return i
}

// firstN returns the first n elements of list, or all if there are fewer.
func firstN[T any](list []T, n int) []T { return list[:min(n, len(list))] }

func micros(d time.Duration) int64 { return d.Microseconds() }
