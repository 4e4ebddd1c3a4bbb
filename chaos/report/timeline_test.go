package report_test

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/internal/test/tier"
)

// timelineData is the data for the page's script.
type timelineData struct {
	End                                          int64
	Keys, Clients, Nodes, Kinds, Outcomes, Texts []string
	Leases                                       [][8]int64
	Ops                                          [][12]int64
	Faults                                       [][9]int64
	Marks                                        []struct {
		At   int64
		Bad  bool
		Name string
	}
}

func timelineOf(t *testing.T, page string) timelineData {
	t.Helper()
	found := regexp.MustCompile(`(?s)<script type="application/json" id="data">(.*?)</script>`).FindStringSubmatch(page)
	require.NotNil(t, found)
	var d timelineData
	require.NoError(t, json.Unmarshal([]byte(found[1]), &d))
	return d
}

const milli = time.Millisecond

// granted returns a successful acquisition.
func granted(client, token string, fencing int64, start, end, until time.Duration) history.Op {
	return history.Op{
		Client: client, Kind: history.OpAcquire, Key: "k", Start: start, End: end, Outcome: history.Done,
		Token: token, Fencing: fencing, Until: until,
	}
}

func TestTimelineLeases(t *testing.T) {
	follow := func(o history.Op, kind history.OpKind, start, end time.Duration, outcome history.Outcome,
		until time.Duration,
	) history.Op {
		o.Kind, o.Start, o.End, o.Outcome, o.Until = kind, start, end, outcome, until
		return o
	}
	const released, expired, lost, signalled, atEnd = 0, 1, 2, 3, 4
	first := granted("a", "t1", 1, 0, 10*milli, 100*milli)
	unnamed := granted("a", "", 7, 0, 10*milli, 100*milli)
	for name, c := range map[string]struct {
		ops      []history.Op
		to       time.Duration
		how      int64
		until    time.Duration
		extended int64
	}{
		"expired": {[]history.Op{first}, 100 * milli, expired, 100 * milli, 0},
		"released": {[]history.Op{
			first,
			follow(first, history.OpRelease, 30*milli, 40*milli, history.Done, 0),
		}, 30 * milli, released, 100 * milli, 0},
		"release failed": {[]history.Op{
			first,
			follow(first, history.OpRelease, 30*milli, 40*milli, history.Unavailable, 0),
		}, 30 * milli, released, 100 * milli, 0},
		"released too late": {[]history.Op{
			first,
			follow(first, history.OpRelease, 300*milli, 340*milli, history.Lost, 0),
		}, 100 * milli, expired, 100 * milli, 0},
		"extended": {[]history.Op{
			first,
			follow(first, history.OpExtend, 50*milli, 60*milli, history.Done, 150*milli),
		}, 150 * milli, expired, 150 * milli, 1},
		"renewed, then lost": {[]history.Op{
			first,
			follow(first, history.OpRenew, 50*milli, 60*milli, history.Done, 150*milli), follow(first, history.OpRenew,
				100*milli, 120*milli, history.Lost, 0),
		}, 120 * milli, lost, 150 * milli, 1},
		"recorded in reverse order": {[]history.Op{follow(first, history.OpRelease, 130*milli, 140*milli, history.Done,
			0), follow(first, history.OpRenew, 50*milli, 60*milli, history.Done, 150*milli), first}, 130 * milli, released, 150 * milli, 1},
		"signalled": {[]history.Op{
			first,
			follow(first, history.OpSignal, 10*milli, 70*milli, history.Done, 100*milli),
		}, 70 * milli, signalled, 100 * milli, 0},
		"release of another client": {[]history.Op{
			first,
			follow(granted("b", "t2", 2, 0, 0, 0), history.OpRelease, 30*milli, 40*milli, history.Done,
				0),
		}, 100 * milli, expired, 100 * milli, 0},
		"held at the end": {
			[]history.Op{granted("a", "t1", 1, 0, 10*milli, 9000*milli)},
			500 * milli, atEnd,
			9000 * milli, 0,
		},
		"without a token": {[]history.Op{
			unnamed,
			follow(unnamed, history.OpRelease, 20*milli, 40*milli, history.Done, 0),
		}, 20 * milli, released, 100 * milli, 0},
		"granted after its end": {
			[]history.Op{granted("a", "t1", 1, 0, 110*milli, 100*milli)},
			110 * milli, expired,
			100 * milli, 0,
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := &report.Report{History: &history.History{Ops: c.ops, Elapsed: 500 * milli}}
			d := timelineOf(t, pageOf(t, r))
			require.Len(t, d.Leases, 1)
			l := d.Leases[0]
			acquired := c.ops[slices.IndexFunc(c.ops, func(o history.Op) bool { return o.Kind == history.OpAcquire })]
			require.Equal(t, [8]int64{0, 0, acquired.End.Microseconds(), c.to.Microseconds(), c.how, c.until.Microseconds(), acquired.Fencing, c.extended}, l)
		})
	}
}

func TestTimelineFaultLanes(t *testing.T) {
	r := &report.Report{
		Nodes: []string{"n0", "n1", "n2"}, Clients: []string{"c0"},
		History: &history.History{Elapsed: time.Second, Injections: []history.Injection{
			{Row: history.NodeCrash, Fault: "crash", Node: "n1", Start: milli, End: 2 * milli},
			{Row: history.Partition, Fault: "cut", Nodes: []string{"n0", "n2"}, Start: milli, End: 2 * milli},
			{Row: history.ClientPause, Fault: "pause", Client: "c0", Start: milli, End: 2 * milli},
			{Row: history.CrashMemoryLost, Fault: "not that", Node: "n0", Err: "unsupported"},
			{Row: history.SlowNode, Fault: "everywhere", Start: milli, End: 2 * milli},
			{Row: history.SlowNode, Fault: "elsewhere", Node: "n9", Start: milli, End: 2 * milli},
		}},
	}
	d := timelineOf(t, pageOf(t, r))
	require.Equal(t, []string{"n0", "n1", "n2", "n9"}, d.Nodes, "nodes that are only in the history have lanes too")
	type lane struct {
		fault        string
		node, client int64
	}
	var lanes []lane
	for _, f := range d.Faults {
		lanes = append(lanes, lane{d.Texts[f[1]], f[2], f[3]})
	}
	require.Equal(t, []lane{
		{"crash", 1, -1},
		{"cut", 0, -1},
		{"cut", 2, -1},
		{"pause", -1, 0},
		{"not that", 0, -1},
		{"everywhere", -1, -1},
		{"elsewhere", 3, -1},
	}, lanes)
}

func TestTimelineOfALongHistoryIsASample(t *testing.T) {
	tier.Slow(t)
	skipWithRace(t)
	const seconds, each = 1000, 70 // operations a second
	r := &report.Report{TTL: 100 * milli, History: &history.History{Elapsed: seconds * time.Second}}
	for i := range seconds * each {
		at := time.Duration(i) * time.Second / each
		r.History.Ops = append(r.History.Ops, granted("a", fmt.Sprint(i), int64(i), at, at+milli, at+2*milli))
		r.History.Injections = append(r.History.Injections,
			history.Injection{Row: history.SlowNode, Node: "n0", Start: at, End: at + milli})
	}
	r.Verdict.Violations = []history.Violation{{Invariant: "I1", Text: "x", At: 500 * time.Second, Key: "k"}}
	r.Verdict.Demonstrations = []history.Demonstration{{Text: "y", At: 250 * time.Second}}
	page := pageOf(t, r)
	require.Contains(t, textIn(section(t, page, "timeline")), "Not drawn: 20000 of 70000 operations, and 50000 of 70000 faults.")
	d := timelineOf(t, page)
	require.Len(t, d.Ops, 50_000)
	require.Len(t, d.Faults, 20_000)
	perSecond, faultsPerSecond := make(map[int64]int), make(map[int64]int)
	for _, o := range d.Ops {
		perSecond[o[3]/1e6]++
	}
	for _, f := range d.Faults {
		faultsPerSecond[f[4]/1e6]++
	}
	for _, found := range []int64{249, 250, 499, 500} { // a second before, and one after
		require.Equal(t, each, perSecond[found])
		require.Equal(t, each, faultsPerSecond[found])
	}
	for _, other := range []int64{3, 300, 997} {
		require.InDelta(t, each*5/7, perSecond[other], 2)
		require.InDelta(t, each*2/7, faultsPerSecond[other], 2)
	}
	require.GreaterOrEqual(t, len(d.Leases), len(d.Ops))
	require.NotContains(t, pageOf(t, sampleReport(1, true)), "Drawn in part")
}

func TestTimelineShowsAViolationAmongManyOperations(t *testing.T) {
	tier.Slow(t)
	skipWithRace(t)
	r := &report.Report{TTL: time.Second, History: &history.History{Elapsed: 100 * time.Second}}
	for i := range 100_000 { // all within two seconds
		at := 50*time.Second + time.Duration(i)*20*time.Microsecond
		r.History.Ops = append(r.History.Ops, granted("a", fmt.Sprint(i), int64(i), at, at+time.Microsecond, at+2*time.Microsecond))
	}
	r.Verdict.Violations = []history.Violation{{At: 51 * time.Second, Key: "k"}}
	near := 0
	for _, o := range timelineOf(t, pageOf(t, r)).Ops {
		if o[3] >= 50_990_000 && o[3] <= 51_010_000 {
			near++
		}
	}
	require.InDelta(t, 1000, near, 1)
}

func TestTimelineLanesAreLimited(t *testing.T) {
	r := &report.Report{History: &history.History{Elapsed: time.Second}}
	for i := range 100 {
		o := granted("a", fmt.Sprint(i), int64(i), milli, 2*milli, 3*milli)
		o.Key = fmt.Sprintf("key-%d", i)
		r.History.Ops = append(r.History.Ops, o)
	}
	r.Verdict.Violations = []history.Violation{{At: milli, Key: "key-99"}}
	page := pageOf(t, r)
	d := timelineOf(t, page)
	require.Len(t, d.Keys, 40)
	require.Contains(t, d.Keys, "key-99")
	require.Contains(t, page, "60 lanes of keys")
}

func TestTimelineMarksAreSorted(t *testing.T) {
	d := timelineOf(t, pageOf(t, sampleReport(2, true)))
	require.Len(t, d.Marks, 5)
	require.True(t, slices.IsSortedFunc(d.Marks, func(a, b struct {
		At   int64
		Bad  bool
		Name string
	},
	) int {
		return int(a.At - b.At)
	}))
	require.Equal(t, "No violation: clock ran ahead", d.Marks[0].Name)
	bad := 0
	for _, m := range d.Marks {
		if m.Bad {
			bad++
		}
	}
	require.Equal(t, 2, bad)
}

// skipWithRace skips a test in which one goroutine computes for ten seconds if the race detector is on.
func skipWithRace(t *testing.T) {
	t.Helper()
	if tier.Race {
		t.Skip("has one goroutine: run it without -race")
	}
}
