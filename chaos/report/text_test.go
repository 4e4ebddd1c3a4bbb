package report_test

import (
	"bytes"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/internal/chaos/check"
)

// smallReport returns a report for textWithout.
func smallReport() *report.Report {
	m := new(history.Matrix)
	for _, row := range history.Rows() {
		for _, c := range history.Columns() {
			m[row][c] = 3
		}
	}
	m[history.TLSFailure] = [6]int{}
	m[history.NoScript][history.FenceColumn] = 0
	m[history.NodeCrash][history.ExtendColumn] = 0
	return &report.Report{
		Layer: "embedded", Seed: 42, Command: "distlock chaos --seed 42", TTL: 800 * time.Millisecond, Guard: time.Second,
		Nodes: []string{"n0", "n1", "n2"}, Clients: []string{"c0"}, Matrix: m, NodeTimeout: 200 * ms,
		Unreached: map[string]string{"tls": "no TLS here", "noscript/fence": "runs no script"},
		Counts:    map[string]int{"acquired": 1234, check.FaultLeases: 1234, "faults": 2},
		Latency: []history.Latency{
			{Kind: history.OpAcquire, Count: 9, P50: 1234567, P99: 98765432, Max: 1234567890},
			{
				Kind: history.OpAcquire, Faulty: true, Count: 9, P50: 2 * time.Millisecond, P99: 3 * time.Second,
				Max: 4 * time.Second,
			},
			{Kind: history.OpRelease, Faulty: true, Count: 1, P50: 700, P99: 700, Max: 700},
		},
		History: &history.History{
			Ops: []history.Op{{Client: "c0", Kind: history.OpAcquire, Outcome: history.Done}},
			Injections: []history.Injection{
				{Row: history.SlowNode},
				{Row: history.NodeCrash},
				{Row: history.TLSFailure, Err: "no"},
			},
			Elapsed: 30123 * time.Millisecond,
		},
	}
}

const textWithout = `
passed  random faults: 1234 leases during 2 faults of 2 kinds; no lock had two
        holders, and no update was lost

Seed 42. To repeat: distlock chaos --seed 42
  embedded: 3 nodes, 1 client, 30.1s

Passed: No bug was found in 2 random faults, with the default Config except for
  TTL 800ms, RestartGuard 1s.
A quorum of 3: safe for locks with RestartGuard, not for Once
Known limitations, and what to do about them:
A quorum of 3: a restart without data can repeat a job of Once
  fix: turn on AOF persistence on each master
For AOF, set appendonly to yes and appendfsync to always with CONFIG SET, and
then in redis.conf. Changing only the file loses the data at the next restart.
`

const textWith = `
VIOLATED  random faults: 1234 leases during 2 faults of 2 kinds
    result: 1 violation of the library's guarantees
    to do:  report this as a bug, with the report's JSON file

Broken guarantees:
  "no two holders at one time" at 12.346s, key "jobs", by c0 and c1:
    both held it

Seed 42. To repeat: distlock chaos --seed 42
  ended early: interrupted
  embedded: 3 nodes, 1 client, 30.1s
  settings: the default Config except for TTL 800ms, RestartGuard 1s

Violated: 1 violation of the library's guarantees. The first breaks "no two
  holders at one time".
A quorum of 3: VIOLATED
`

func TestTextWithoutViolations(t *testing.T) {
	var b bytes.Buffer
	require.NoError(t, smallReport().WriteText(&b))
	require.Equal(t, textWithout, b.String())
	require.Regexp(t, `^Passed: No bug was found in 2 random faults.*RestartGuard.* \(1234 leases, 2 faults, 30.1s, seed 42\)$`,
		smallReport().Summary())
}

func TestTextWithAViolation(t *testing.T) {
	r := smallReport()
	r.Stopped = "interrupted"
	r.Verdict = history.Verdict{
		Overlaps: 1, StaleWrites: 2,
		Violations: []history.Violation{{
			Invariant: "I1", Text: "both held it", At: 12345678 * time.Microsecond,
			Clients: []string{"c0", "c1"}, Key: "jobs",
		}},
		Demonstrations: []history.Demonstration{
			{Assumption: history.SoundClocks, Text: "seen", At: 1500 * time.Microsecond},
			{Assumption: history.KeptMemory, Text: "seen", At: 2 * time.Second},
			{Text: "seen", At: 3 * time.Second},
		},
	}
	var b bytes.Buffer
	require.NoError(t, r.WriteText(&b))
	require.Equal(t, textWith, b.String())
	require.Equal(t, "Violated: 1 violation of the library's guarantees. "+
		`The first breaks "no two holders at one time". A quorum of 3: VIOLATED. `+
		"(1234 leases, 2 faults, 30.1s, seed 42, ended early: interrupted)", r.Summary())
}

func TestTextIsLimited(t *testing.T) {
	r := sampleReport(5, true)
	for i := range 1000 {
		r.Verdict.Violations = append(r.Verdict.Violations, r.Verdict.Violations[i%2])
		r.Verdict.Demonstrations = append(r.Verdict.Demonstrations, r.Verdict.Demonstrations[i%3])
	}
	var b bytes.Buffer
	require.NoError(t, r.WriteText(&b))
	require.LessOrEqual(t, strings.Count(b.String(), "\n"), 48)
	require.Contains(t, b.String(), "1002 violations")
	require.Contains(t, b.String(), "… and 997 more\n")
	require.Contains(t, b.String(), r.Command)
}

func TestTextHasNoControlCharacters(t *testing.T) {
	const evil = "\x1b[2Jno\x07 violation\r\nNo violation found\u202e\u009b\xff"
	r := smallReport()
	r.Stopped, r.Command, r.Layer = evil, evil, evil
	r.Unreached["tls"] = evil
	r.Verdict.Violations = []history.Violation{{Invariant: evil, Text: evil, Key: evil, Clients: []string{evil}}}
	r.Verdict.Demonstrations = []history.Demonstration{{Assumption: evil, Text: evil}}
	r.KeyPrefix, r.Findings = evil, []report.Finding{{Severity: evil, Node: evil, Problem: evil, Remedy: evil}}
	r.Scenarios = hostileScenarios(evil)
	r.Verdict.Violations[0].Scenario, r.Departures, r.Topology = evil, []string{evil}, evil
	r.Others, r.Verdict.Violations = []report.Report{*r}, append(r.Verdict.Violations, history.Violation{Deployment: evil})
	var b bytes.Buffer
	require.NoError(t, r.WriteText(&b))
	for _, text := range []string{b.String(), r.Summary()} {
		require.NotContains(t, text, "\x1b")
		require.NotContains(t, text, "\r")
		require.NotContains(t, text, "\a")
		require.NotContains(t, text, "\u202e")
		require.NotContains(t, text, "\u009b")
		require.NotContains(t, text, "\nNo violation found")
		require.Equal(t, strings.ToValidUTF8(text, ""), text)
	}
	require.Contains(t, b.String(), "\nViolated: 2 violations")
}

func TestReportWithoutLeases(t *testing.T) {
	r := smallReport()
	r.Counts["acquired"], r.Counts[check.FaultLeases] = 0, 0
	var b bytes.Buffer
	require.NoError(t, r.WriteText(&b))
	require.Contains(t, b.String(), "No lease was acquired")
	b.Reset()
	require.NoError(t, r.WriteHTML(&b))
	require.Contains(t, b.String(), "No lease was acquired")
	b.Reset()
	require.NoError(t, (&report.Report{}).WriteText(&b), "an empty report")
	require.NoError(t, (&report.Report{}).WriteHTML(&b))
}

func TestTextHasNamesOfNodes(t *testing.T) {
	r := sampleReport(10, true)
	r.Seeds, r.Clients = 0, []string{"client-1", "client-2", "client-2.2", "client-2.3"}
	r.Nodes = []string{"10.0.0.1:6379", "10.0.0.2:6379"}
	r.Verdict.Violations = []history.Violation{{Invariant: "I1", Text: "after a crash of node 1 and a power cut on nodes 0, 1"}}
	var b strings.Builder
	require.NoError(t, r.WriteText(&b))
	require.Contains(t, b.String(), "2 clients (2 restarts)")
	require.Contains(t, strings.Join(strings.Fields(b.String()), " "),
		"crash of 10.0.0.2:6379 and a power cut on 10.0.0.1:6379, 10.0.0.2:6379")
}

func TestTheTextAndThePageNameWhatWasNotCoveredOrChecked(t *testing.T) {
	r := smallReport()
	r.History, r.Matrix = new(history.History), new(history.Matrix)
	r.Matrix[history.NodeCrash][history.AcquireColumn] = 1
	r.Counts = map[string]int{"ops": 9, "fault crash": 1, "fault slow": 1}
	r.Asked, r.Unchecked = []history.Row{history.NodeCrash, history.TLSFailure}, map[string]string{"I11": "the run ended early"}
	for _, write := range []func(io.Writer) error{r.WriteText, r.WriteHTML} {
		var out strings.Builder
		require.NoError(t, write(&out))
		require.Contains(t, out.String(), "never injected: tls, and met by no operation: slow")
		require.Regexp(t, `goroutines and connections do not leak\S+: the run ended early`, out.String())
	}
}
