package report_test

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/internal/chaos/check"
)

func TestTheHeadlineIsTheSameInAllFormats(t *testing.T) {
	for want, change := range map[string]func(*report.Report){
		"Passed: No bug was found": func(r *report.Report) { r.Findings = []report.Finding{{Severity: "risky"}} },
		"Violated: 1 violation":    func(r *report.Report) { r.Stopped, r.Verdict.Violations = "early", []history.Violation{{}} },

		"Inconclusive: No lease was acquired":     func(r *report.Report) { r.Counts["acquired"], r.Counts[check.FaultLeases] = 0, 0 },
		"Inconclusive: The run had only 9 leases": func(r *report.Report) { r.Counts[check.FaultLeases] = 9 },
		"Inconclusive: No fault was injected":     func(r *report.Report) { r.Counts["faults"] = 0 },
		"Inconclusive: The run ended early.":      func(r *report.Report) { r.Stopped, r.Doubts = "early", []string{"Busy"} },
		"Inconclusive: A setting of the servers is unsafe": func(r *report.Report) {
			r.Findings = []report.Finding{{Severity: "unsafe"}}
		},
	} {
		t.Run(want, func(t *testing.T) {
			r := smallReport()
			change(r)
			title, reason, _ := strings.Cut(want, ": ")
			var text, json strings.Builder
			require.NoError(t, r.WriteText(&text))
			require.Contains(t, text.String(), "\n\n"+want)
			require.Contains(t, pageOf(t, r), "<h1>"+title+"</h1>\n<p><strong>"+reason)
			require.NoError(t, r.WriteJSON(&json))
			require.Contains(t, json.String(), `"conclusion":"`+strings.Replace(strings.ToLower(title), "passed", "safe", 1)+`"`)
			back, err := report.Read(strings.NewReader(json.String()))
			require.NoError(t, err)
			require.Equal(t, r, back)
		})
	}
}

func TestThePageHasTheConditionsBesideTheHeadline(t *testing.T) {
	r := smallReport()
	r.Guard, r.MinReplicas, r.Verdict = 0, 2, history.Verdict{Overlaps: 3, StaleWrites: 4, LostUpdates: 5}
	r.Findings = []report.Finding{
		{Node: "n0", Problem: "evicts"},
		{Node: "n1", Problem: "forgets"},
		{Node: "n2", Problem: "evicts"},
	}
	r.Findings[0].Severity, r.Findings[1].Severity, r.Findings[2].Severity = "unsafe", "risky", "unsafe"
	page := pageOf(t, r)
	head, _, _ := strings.Cut(page, "<section id=\"check\"")
	for _, want := range []string{
		"evicts", "forgets", "TTL 800ms", "MinReplicas 2",
		"two holders at once 3 times", "4 stale writes", "lost 5 updates",
	} {
		require.Contains(t, head, want)
	}
	require.Regexp(t, `(?s)evicts.*n0, n2.*forgets.*n1`, section(t, page, "check"))
}

func TestOnlyLeasesDuringFaultsAreClaimedAndMakeARunConclusive(t *testing.T) {
	r := &report.Report{
		Layer: "embedded", Nodes: []string{"node-1"}, NeededLeases: 500,
		Counts: map[string]int{"ops": 2000, "acquired": 504, "leases during faults": 155, "faults": 20},
	}
	require.Equal(t, report.Inconclusive, r.Conclusion())
	require.Contains(t, r.Summary(), "(155 leases, 20 faults")
	for _, write := range []func(io.Writer) error{r.WriteText, r.WriteHTML} {
		var out strings.Builder
		require.NoError(t, write(&out))
		require.Contains(t, out.String(), "155 leases during 20 faults")
		require.NotRegexp(t, `504 leases|operations during`, out.String())
	}
	r.Counts["leases during faults"] = 500
	require.Equal(t, report.Safe, r.Conclusion())
}
