package report_test

import (
	"fmt"
	"html"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/internal/chaos/phrase"
)

const (
	fence = phrase.UseFencing
	guard = "set RestartGuard (--restart-guard) to your longest TTL (30s by default)"
)

// sampleScenarios returns the scenarios of a default run.
func sampleScenarios() []report.Scenario {
	var all []report.Scenario
	for _, s := range [][4]string{
		{"minority-down", "2 of 5 nodes hang, then are killed", "locks went on: an acquisition took 1.2ms at most"},
		{"majority-down", "3 of 5 nodes hang, then are killed", "the holder was told before its lease ended, and nobody got in"},
		{
			"holder-killed", "the holder vanishes without a release",
			"another process had the lock after 803ms, and ran the job of Once",
		},
		{
			"holder-cut-off", "the holder loses its network",
			"the holder was told to stop 14ms before the next one started", "pass WithGrace",
		},
		{
			"holder-paused", "the holder pauses for longer than its lease",
			"the paused holder wrote after the next holder; the token stopped it", fence,
		},
		{
			"restart-without-data", "one of the holder's nodes restarts empty",
			"the node did not vote until the lease had ended",
		},
		{"clock-jump", "the clock of a node that the holder needs jumps ahead", "two holders at once for 640ms", fence},
		{"replies-lost", "the replies to an acquisition are lost", "no key was left behind"},
		{"replies-late", "the replies arrive after the lease has ended", "the caller got an error, not a lease"},
		{"network-split", "two clients reach different nodes", "only the client with the majority got the lock"},
		{"key-deleted", "an operator deletes the key on one node", "the holder kept the lock"},
		{"extension", "an extension arrives after the lease has ended", "the next holder kept its lease"},
		{"permits", "a node fails while all permits are taken", "there were never more than 3 holders"},
		{"readers", "a node fails while a writer waits for readers", "the writer began after the last reader"},
		{"once", "a node fails while Once records a success", "the job ran once"},
		{"tokens", "the majority changes between two holders", "the fencing token rose"},
		{"lease-moved", "a node fails while a lease moves to another process", "nobody else got in"},
	} {
		outcome := report.Passed
		if s[3] == fence {
			outcome = report.NeedsFencing
		}
		all = append(all, report.Scenario{
			Name: s[0], Outcome: outcome, Fault: s[1], Result: s[2], Remedy: s[3],
			Steps: []string{`0.012s holder acquires "lock" on nodes 1, 2, 3`, "0.815s last step of " + s[0]},
		})
	}
	return all
}

// hostileScenarios returns a scenario for each outcome, with text in all fields.
func hostileScenarios(text string) []report.Scenario {
	var all []report.Scenario
	for _, o := range []report.Outcome{report.Passed, report.NeedsSetting, report.Broken, report.NotRun, report.Outcome(text)} {
		all = append(all, report.Scenario{Name: text, Outcome: o, Fault: text, Result: text, Remedy: text, Steps: []string{text}})
	}
	return all
}

// Indexes into sampleScenarios.
const paused, restart, replies = 4, 5, 7

func fullReport() *report.Report {
	r := smallReport()
	r.Scenarios, r.Verdict = sampleScenarios(), history.Verdict{Overlaps: 3, StaleWrites: 17, LostUpdates: 5}
	return r
}

func unguard(r *report.Report, outcome report.Outcome) {
	r.Guard, r.Scenarios[restart].Outcome, r.Scenarios[restart].Remedy = 0, outcome, guard
}

func only(r *report.Report, scenario int) {
	r.OnlyScenarios, r.Scenarios = true, r.Scenarios[scenario:scenario+1]
	r.History, r.Counts, r.Verdict = new(history.History), nil, history.Verdict{}
}

// overlapAfter leaves only the random faults, with two holders just after a fault of the given kind.
func overlapAfter(r *report.Report, kind history.Row) {
	r.Guard, r.Scenarios = 0, nil
	r.History.Injections = []history.Injection{{Row: kind, Breaks: history.KeptMemory, Start: time.Second, End: 2 * time.Second}}
	r.Verdict.Demonstrations = []history.Demonstration{{Assumption: history.KeptMemory, At: 2100 * ms}}
}

func textOf(t *testing.T, r *report.Report) string {
	t.Helper()
	var b strings.Builder
	require.NoError(t, r.WriteText(&b))
	return b.String()
}

func TestTheHeadlineAgreesWithTheConclusionAndTheSummarySpeaksForTheSettings(t *testing.T) {
	const persist, open = "parallel restarts can lose a lock unless its holder reconnects in 2s", "safe only if no node loses its data"
	servers := func(replicas, minReplicas int, restartLoses string) func(*report.Report) {
		return func(r *report.Report) {
			r.Layer, r.Replicas, r.MinReplicas, r.RestartLoses = "servers", replicas, minReplicas, restartLoses
		}
	}
	for name, c := range map[string]struct {
		change     func(*report.Report)
		conclusion report.Conclusion
		says       string
	}{
		"a guard":     {func(*report.Report) {}, report.Safe, "safe for locks with RestartGuard, not for Once"},
		"fencing":     {func(r *report.Report) { r.Verdict = history.Verdict{} }, report.Safe, fence},
		"one not run": {func(r *report.Report) { r.Scenarios[0].Outcome = report.NotRun }, report.Safe, "in 16 scenarios and 2 random faults"},
		"one derailed": {
			func(r *report.Report) { r.Scenarios[0].Outcome, r.Scenarios[0].Derailed = report.NotRun, true },
			report.Inconclusive, "The scenario minority-down missed its timing",
		},
		"another deployment has doubts": {
			func(r *report.Report) {
				r.Others = []report.Report{*fullReport()}
				r.Others[0].Nodes, r.Others[0].Doubts = []string{"n0"}, []string{"Busy"}
			},
			report.Inconclusive, "Busy (on one Redis)",
		},
		"servers with replicas":          {servers(2, 1, ""), report.Safe, "set Config.MinReplicas to 2"},
		"servers whose replicas confirm": {servers(2, 2, "nothing"), report.Safe, "No restart or failover was tried"},
		"servers with replicas and only a guard": {
			servers(2, 2, "locks"), report.Safe, "AOF persistence on each master and replica",
		},
		"servers that defeat the guard": {servers(0, 0, "locks"), report.Safe, "your servers need a setting, or they can lose a lock"},
		"servers with replicas and the recovery": {
			func(r *report.Report) { r.Layer, r.Replicas, r.Guard = "servers", 1, 0 },
			report.Safe, "a failover can lose a lock that its holder does not re-create in time",
		},
		"servers with replicas that hide their persistence": {
			func(r *report.Report) { servers(2, 2, "")(r); r.Scenarios[restart].Outcome = report.NotRun }, report.Safe, open,
		},
		"servers with a further risk": {
			func(r *report.Report) {
				r.Findings = []report.Finding{{Severity: "risky", Problem: "its clock is ahead"}}
			},
			report.Safe, "its clock is ahead",
		},
		"too few leases":   {func(r *report.Report) { r.NeededLeases = 5000 }, report.Inconclusive, "only 1234 leases"},
		"needs a setting":  {func(r *report.Report) { unguard(r, report.NeedsSetting) }, report.Safe, persist},
		"restart not run":  {func(r *report.Report) { unguard(r, report.NotRun) }, report.Safe, "without data was not tested"},
		"random restart":   {func(r *report.Report) { overlapAfter(r, history.CrashMemoryLost) }, report.Safe, persist},
		"random deletion":  {func(r *report.Report) { overlapAfter(r, history.KeysLost) }, report.Safe, open},
		"many seeds":       {func(r *report.Report) { r.Guard, r.Scenarios, r.Seeds = 0, nil, 9 }, report.Safe, "with RestartGuard"},
		"alone":            {func(r *report.Report) { only(r, paused) }, report.Safe, "in 1 scenario without random faults"},
		"alone, a setting": {func(r *report.Report) { unguard(r, report.NeedsSetting); only(r, restart) }, report.Safe, persist},
		"alone, not run": {
			func(r *report.Report) { unguard(r, report.NotRun); only(r, restart) },
			report.Inconclusive, "The scenario restart-without-data was not run",
		},
		"alone, stopped":     {func(r *report.Report) { only(r, 0); r.Stopped = "x" }, report.Inconclusive, "ended early"},
		"alone, doubts":      {func(r *report.Report) { only(r, 0); r.Doubts = []string{"Busy"} }, report.Inconclusive, "Busy"},
		"stopped, a setting": {func(r *report.Report) { unguard(r, report.NeedsSetting); r.Stopped = "x" }, report.Inconclusive, persist},
	} {
		t.Run(name, func(t *testing.T) {
			r := fullReport()
			c.change(r)
			require.Equal(t, c.conclusion, r.Conclusion())
			title := map[report.Conclusion]string{report.Safe: "Passed", report.Inconclusive: "Inconclusive"}[c.conclusion]
			text := strings.Join(strings.Fields(verdictOf(t, r)), " ")
			for _, head := range []string{text, r.Summary()} {
				require.True(t, strings.HasPrefix(head, title+": "), head)
				require.Contains(t, head, c.says)
				require.NotRegexp(t, "UNSAFE|Unsafe", head)
			}
			page, _, _ := strings.Cut(pageOf(t, r), "</header>")
			require.Contains(t, page, "<h1>"+title+"</h1>")
			require.Contains(t, page, html.EscapeString(c.says))
			isGreen := c.conclusion == report.Safe && !strings.Contains(text, "your servers need a setting")
			require.Equal(t, isGreen, strings.Contains(page, `class="verdict safe"`))
		})
	}
}

// verdictOf returns the last paragraph of the text, which must fit on a screen.
func verdictOf(t *testing.T, r *report.Report) string {
	t.Helper()
	text := textOf(t, r)
	for line := range strings.Lines(text) {
		require.LessOrEqual(t, utf8.RuneCountInString(line), 81, line)
	}
	verdict := text[strings.LastIndex(text, "\n\n")+2:]
	require.Less(t, strings.Count(verdict, "\n"), 24, verdict)
	return verdict
}

// defaultReport returns the report of a default run.
func defaultReport() *report.Report {
	r := fullReport()
	unguard(r, report.NeedsSetting)
	r.Scenarios[restart].Result = phrase.KeptItsLock + ", but two holders at once"
	r.Nodes, r.Departures = strings.Fields("a b c d e"), []string{"RetryDelay 10ms", "MaxRetryDelay 80ms"}
	for _, nodes := range []int{1, 4} {
		other := *fullReport()
		other.Nodes = r.Nodes[:nodes]
		unguard(&other, report.NeedsSetting)
		r.Others = append(r.Others, other)
	}
	r.Scenarios = append(r.Scenarios,
		report.Scenario{Name: "rolling-restart", Outcome: report.Passed, Result: "12 of 1200 calls failed, and the holder kept its lock"},
		report.Scenario{
			Name: "failover", Outcome: report.NeedsSetting, Fault: "a replica takes over from its master",
			Result: r.Scenarios[restart].Result, Remedy: phrase.SetMinReplicas(),
		})
	return r
}

func TestADefaultRunFitsOneScreenAndAnswersForEachDeployment(t *testing.T) {
	r := defaultReport()
	r.Asked = []history.Row{history.NodeCrash, history.TLSFailure}
	require.Equal(t, `Not covered: never injected: tls
Seed 42. To repeat: distlock chaos --seed 42
Passed: No bug was found in 19 scenarios and 6 random faults, with the default
  Config except for TTL 800ms, RetryDelay 10ms, MaxRetryDelay 80ms.
Survived: dead and hung nodes, outages, network splits, lost and late replies,
  killed and partitioned holders, a rolling restart of a quorum (12 of 1200
  calls failed), and a restart or a failover if the holder reconnects in time.
Known limitations: these faults can cause two holders, or repeat a job of Once.
One Redis: a restart can lose a lock unless its holder reconnects in 2s
  fix: turn on AOF persistence
One replica: a failover can lose a lock unless its holder reconnects in 4s
  fix: set Config.MinReplicas to 1. Locks then stop while either server is down.
       To keep them available, check fencing tokens in the work instead
One replica: a restart can lose a lock unless its holder reconnects in 2s
  fix: turn on AOF persistence on each master and replica
A quorum: parallel restarts can lose a lock unless its holder reconnects in 2s
  fix: turn on AOF persistence on each master
Any deployment: a GC pause, a clock jump or a deleted key can cause stale writes
  fix: make your database check Handle.FencingToken
Any deployment: an eviction can lose a lock
  fix: set maxmemory-policy to noeviction
For AOF, set appendonly to yes and appendfsync to always with CONFIG SET, and
then in redis.conf. Changing only the file loses the data at the next restart.
`, textOf(t, r))
}

func TestNeitherMinReplicasNorAGuardCoversTheRestartOfAMasterWithReplicas(t *testing.T) {
	r := defaultReport()
	r.MinReplicas, r.Guard, r.Others[0].Guard, r.Others[1].Guard = 1, time.Second, time.Second, time.Second
	require.Regexp(t, `One Redis: safe for locks.* One replica: a restart can lose a lock; .* A quorum: safe for locks`, r.Summary())
	require.NotContains(t, r.Summary(), "a failover can")
}

func TestWithoutTheRecoveryARestartOrAFailoverLosesAllLocks(t *testing.T) {
	r := defaultReport()
	r.Departures = []string{"NoRecovery"}
	for i := range r.Others {
		r.Others[i].Departures = []string{"NoRecovery"}
	}
	require.NotContains(t, r.Summary(), "unless its holder")
	require.Contains(t, r.Summary(), "A quorum: a restart can lose a lock; ")
}

func TestMinReplicasIsAdvisedOnlyForReplicasThatCanConfirmALock(t *testing.T) {
	r := fullReport()
	r.Layer, r.Guard = "servers", 0
	require.NotContains(t, textOf(t, r)+pageOf(t, r), "MinReplicas")
	r.Replicas = 1
	require.Contains(t, verdictOf(t, r), "MinReplicas")
	r.Nodes, r.Topology = r.Nodes[:1], report.Cluster
	require.Contains(t, r.Summary(), "give each master that many replicas")
	r.CannotConfirm = true
	require.NotContains(t, verdictOf(t, r), "MinReplicas")
	require.Contains(t, r.Summary(), "a failover can lose a lock")
}

func TestEachRemedyIsSpelledOutOnce(t *testing.T) {
	r := defaultReport()
	r.Stopped = "so that the text has all results"
	for _, text := range []string{textOf(t, r), html.UnescapeString(pageOf(t, r))} {
		text = strings.Join(strings.Fields(text), " ")
		for _, remedy := range []string{"with CONFIG SET, and then", guard, fence, phrase.SetMinReplicas()} {
			require.Equal(t, 1, strings.Count(text, remedy), remedy)
		}
	}
}

func TestNoReportNamesAGuaranteeByItsNumber(t *testing.T) {
	r := sampleReport(10, true)
	r.Unchecked = map[string]string{"I11": "the run ended early"}
	require.NotEmpty(t, r.Verdict.Violations)
	require.NotRegexp(t, `\bI\d+\b`, textOf(t, r)+r.Summary()+pageOf(t, r))
}

func TestInconclusiveHasOneCauseInTwoLines(t *testing.T) {
	for first, want := range map[string]string{
		"The machine was busy":           `^Inconclusive: The machine was busy\.\n`,
		strings.Repeat("a server, ", 50): `^Inconclusive: a server, .*\n  .* …\n`,
	} {
		r := defaultReport()
		for _, d := range []*report.Report{r, &r.Others[0], &r.Others[1]} {
			d.Doubts, d.NeededLeases = []string{first, "It skipped faults"}, 5000
			for i := range restart {
				d.Scenarios[i].Outcome, d.Scenarios[i].Derailed = report.NotRun, true
			}
		}
		verdict, text := verdictOf(t, r), textOf(t, r)
		require.Regexp(t, want+"Survived: ", verdict)
		require.Equal(t, 6, strings.Count(verdict, "  fix: "), "each remedy stays")
		require.Equal(t, 1, strings.Count(text, "It skipped faults"), "the further doubts stand once, above")
		require.Contains(t, pageOf(t, r), "It skipped faults")
		require.Contains(t, text, "INCONCLUSIVE  random faults: 1234 leases")
	}
}

func TestFindingsWrapAtWordsButACommandStaysWhole(t *testing.T) {
	r, rule := fullReport(), "ACL SETUSER app"+strings.Repeat(" +evalsha", 12)
	long := strings.Repeat("several words ", 9) + "end"
	r.Findings = []report.Finding{{Severity: "advice", Node: "n0", Problem: long, Remedy: long + ": " + rule}}
	text := textOf(t, r)
	require.Contains(t, text, "\n          "+rule+"\n")
	require.Equal(t, 2, strings.Count(strings.Join(strings.Fields(text), " "), long))
	for line := range strings.Lines(strings.Replace(text, rule, "", 1)) {
		require.LessOrEqual(t, utf8.RuneCountInString(line), 81, line)
	}
}

func TestTheTableHasActionsFirstOnThePageAndLastOnATerminal(t *testing.T) {
	r := fullReport()
	unguard(r, report.NeedsSetting)
	r.Scenarios[replies].Outcome = report.NotRun
	text, page := textOf(t, r), pageOf(t, r)
	require.NotContains(t, text, "last step")
	requireBalanced(t, page)
	table := textIn(section(t, page, "results"))
	for _, s := range r.Scenarios {
		require.Contains(t, text, s.Name)
		require.Contains(t, table, s.Result)
		require.Contains(t, table, "last step of "+s.Name)
	}
	require.Regexp(t, `(?is)needs a setting.*needs fencing.*1234 leases during 2 faults.*not run.*passed`, table)
	require.Regexp(t, `(?is)passed.*not run.*1234 leases during 2 faults.*needs fencing.*needs a setting`, text)
	require.NotRegexp(t, `<details[^>]* open`, page)
}

func TestAViolatedScenarioHasItsStepsAndNoMark(t *testing.T) {
	r := fullReport()
	r.Scenarios[replies].Outcome = report.Broken
	r.Verdict.Violations = []history.Violation{
		{Invariant: "I4", Text: "left on node 1", At: time.Second, Scenario: "replies-lost"},
	}
	text := textOf(t, r)
	require.Regexp(t, `(?s)NEEDS FENCING  random faults.*VIOLATED  replies-lost.*last step of replies-lost.*\nViolated: `, text)
	require.Contains(t, text, "in the scenario replies-lost:\n    left on node 1\n")
	page := pageOf(t, r)
	require.Contains(t, section(t, page, "violations"), "in the scenario replies-lost")
	require.NotContains(t, section(t, page, "violations"), "#timeline")
	require.Empty(t, timelineOf(t, page).Marks)
}

func TestAScenarioAloneHasItsStepsAndNoRandomFaults(t *testing.T) {
	r := fullReport()
	only(r, 0)
	require.Contains(t, textOf(t, r), "last step of minority-down")
	require.NotContains(t, textOf(t, r), "leases")
	page := pageOf(t, r)
	requireBalanced(t, page)
	require.NotRegexp(t, `<section id="(timeline|matrix|latency)"`, page)
}

func TestTheReportClaimsNoFaultThatWasImitated(t *testing.T) {
	for layer, imitated := range map[string]bool{"servers": true, "processes": false} {
		r := smallReport()
		r.Layer = layer
		r.History.Injections = []history.Injection{{Row: history.NodeCrash, Fault: "crash of node 1", Node: "n1"}}
		r.Verdict.Violations = []history.Violation{{Invariant: "I1", Text: "after crash of node 1"}}
		page := pageOf(t, r)
		for _, shown := range []string{textOf(t, r), section(t, page, "violations"), fmt.Sprint(timelineOf(t, page).Texts)} {
			require.Equal(t, imitated, strings.Contains(shown, "emulated crash of n1"), shown)
		}
		require.Equal(t, imitated, strings.Contains(section(t, page, "matrix"), "the server keeps running"))
		require.Equal(t, !imitated, strings.Contains(page, "killed, restarted"))
		require.NotContains(t, page, "clock jumps ahead")
	}
}
