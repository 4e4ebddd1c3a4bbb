//go:build integration

package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/cmd/distlock/internal/chaoscmd"
	"github.com/lilith/distlock/internal/test/redistest"
)

// chaosProcess runs distlock chaos as a process, in a directory of its own.
func chaosProcess(t *testing.T, args ...string) (code int, stdout, stderr, dir string) {
	t.Helper()
	dir = t.TempDir()
	cmd := exec.Command(binary, append([]string{"chaos"}, args...)...)
	cmd.Dir = dir
	var out, err strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &err
	if runErr := cmd.Run(); runErr != nil {
		var exited *exec.ExitError
		require.ErrorAs(t, runErr, &exited)
	}
	return cmd.ProcessState.ExitCode(), out.String(), err.String(), dir
}

// requireNoViolation requires the exit code that goes with the conclusion of the report in dir. A short run is
// inconclusive, and on a busy machine any run can be.
func requireNoViolation(t *testing.T, code int, dir, output string) {
	t.Helper()
	require.FileExists(t, filepath.Join(dir, "distlock-chaos.json"), output)
	result := readReport(t, dir)
	require.True(t, result.OK(), output)
	require.Empty(t, result.Stopped, output)
	require.False(t, slices.ContainsFunc(result.Findings, report.Finding.Unsafe), output)
	if result.OnlyScenarios {
		wasTried := func(s report.Scenario) bool { return s.Outcome != report.NotRun || s.Derailed }
		require.True(t, slices.ContainsFunc(result.Scenarios, wasTried), output)
	} else {
		require.Positive(t, result.Counts["acquired"], output)
	}
	if result.Conclusion() == report.Inconclusive {
		require.Equal(t, chaoscmd.ExitNoRun, code, output)
	} else {
		require.Zero(t, code, output)
	}
}

// readReport returns the JSON report that a run left in dir.
func readReport(t *testing.T, dir string) *report.Report {
	t.Helper()
	file, err := os.Open(filepath.Join(dir, "distlock-chaos.json"))
	require.NoError(t, err)
	defer file.Close()
	result, err := report.Read(file)
	require.NoError(t, err)
	return result
}

func TestChaosRunsOnEmbeddedNodesAndWritesItsReport(t *testing.T) {
	t.Parallel()
	code, stdout, stderr, dir := chaosProcess(t, "--seed", "5", "--duration", "3s", "--nodes", "3", "--clients", "4")
	requireNoViolation(t, code, dir, stdout+stderr)
	require.Contains(t, stdout, "distlock chaos --seed 5 --duration 3s")
	result := readReport(t, dir)
	require.True(t, result.OK())
	require.Equal(t, uint64(5), result.Seed)
	require.Len(t, result.Nodes, 3)
	require.Len(t, result.Scenarios, len(chaos.Scenarios()))
	require.Positive(t, result.Counts["acquired"])
	require.Positive(t, result.Counts["faults"])
	html, err := os.ReadFile(filepath.Join(dir, "distlock-chaos.html"))
	require.NoError(t, err)
	title := map[int]string{0: "Passed", chaoscmd.ExitNoRun: "Inconclusive"}[code] // A busy machine has too few leases.
	require.Contains(t, stdout, "\n"+title+": ")
	require.Contains(t, string(html), "<h1>"+title+"</h1>")
}

func TestAScenarioAloneNamesTheMissingSetting(t *testing.T) {
	t.Parallel()
	code, stdout, stderr, dir := chaosProcess(t,
		"--scenario", "restart-without-data", "--ttl", "1m", "--no-recovery")
	requireNoViolation(t, code, dir, stdout+stderr)
	require.Contains(t, stdout, "\nPassed: ")
	require.Contains(t, stdout, "distlock chaos --scenario restart-without-data --ttl 1m0s")
	require.Regexp(t, `(?s) --no-recovery\n.*NoRecovery.*a restart can lose a lock\n  fix: turn on AOF`, stdout)
	text, err := os.ReadFile(filepath.Join(dir, "distlock-chaos.json"))
	require.NoError(t, err)
	var result struct {
		Conclusion string
		Scenarios  []struct{ Name, Outcome, Remedy string }
		Counts     map[string]int
	}
	require.NoError(t, json.Unmarshal(text, &result))
	require.Equal(t, "safe", result.Conclusion, "it judges the library")
	require.Len(t, result.Scenarios, 1)
	require.Equal(t, "restart-without-data", result.Scenarios[0].Name)
	require.Equal(t, "needs-setting", result.Scenarios[0].Outcome)
	require.Contains(t, result.Scenarios[0].Remedy, "RestartGuard (--restart-guard) to 1m0s")
	require.Zero(t, result.Counts["faults"])
}

func TestAScenarioThatCannotRunIsAnError(t *testing.T) {
	t.Parallel()
	code, stdout, stderr, _ := chaosProcess(t, "--scenario", "minority-down", "--nodes", "1")
	require.Equal(t, chaoscmd.ExitNoRun, code, "%s%s", stdout, stderr)
	require.Contains(t, stdout, "Inconclusive: The scenario minority-down was not run")
}

func TestAnInconclusiveRunExitsWith2(t *testing.T) {
	t.Parallel()
	code, stdout, stderr, dir := chaosProcess(t, "--duration", "1s", "--nodes", "1", "--clients", "1", "--no-scenarios")
	require.Equal(t, report.Inconclusive, readReport(t, dir).Conclusion())
	require.Equal(t, chaoscmd.ExitNoRun, code, "%s%s", stdout, stderr)
}

func TestChaosInjectsOnlyTheNamedFaults(t *testing.T) {
	t.Parallel()
	code, stdout, stderr, dir := chaosProcess(t,
		"--seed", "6", "--duration", "2s", "--nodes", "3", "--faults", "slow,reply-lost", "--no-scenarios")
	requireNoViolation(t, code, dir, stdout+stderr)
	require.NotEmpty(t, readReport(t, dir).History.Injections)
	for _, in := range readReport(t, dir).History.Injections {
		require.Contains(t, []history.Row{history.SlowNode, history.ReplyLost}, in.Row)
	}
}

// A few seeds have more than one history, as package sim describes. Without the seed, none would repeat.
func TestASimulatedSeedIsReproducible(t *testing.T) {
	t.Parallel()
	history := func(seed int) string {
		code, stdout, stderr, dir := chaosProcess(t, "--simulate", "--seed", strconv.Itoa(seed), "--seeds", "1")
		requireNoViolation(t, code, dir, stdout+stderr)
		text, err := json.Marshal(readReport(t, dir).History)
		require.NoError(t, err)
		return string(text)
	}
	for seed := 11; seed < 20; seed++ {
		if first := history(seed); history(seed) == first {
			require.NotEqual(t, first, history(seed+1))
			return
		}
	}
	require.Fail(t, "no seed gave the same history twice")
}

func TestSimulatedSeedsAreDividedAmongProcesses(t *testing.T) {
	t.Parallel()
	// The faults of a seed are the same in every run, unlike the operations.
	faultsWith := func(jobs string) (faults []int) {
		code, stdout, stderr, dir := chaosProcess(t, "--simulate", "--seed", "1", "--seeds", "12", "--jobs", jobs)
		require.Zero(t, code, "%s%s", stdout, stderr)
		require.Regexp(t, `, in (1 process|3 processes)\n`, stdout)
		require.Contains(t, stdout, "12 of 12 seeds")
		require.Contains(t, stdout, "Passed: No bug was found")
		require.Contains(t, stdout, "distlock chaos --simulate --seed 1 --seeds 12")
		require.Empty(t, stderr)
		result := readReport(t, dir)
		require.Equal(t, 12, result.Seeds)
		require.Empty(t, result.Stopped)
		require.Positive(t, result.History.Elapsed)
		require.Positive(t, result.Counts["acquired"])
		sum := 0
		for _, row := range history.Rows() {
			count := result.Counts["fault "+row.String()]
			sum += count
			if row != history.WrongType && row != history.KeysLost { // they need a suitable key, so they depend on the operations
				faults = append(faults, count)
			}
		}
		require.Equal(t, result.Counts["faults"], sum)
		require.Positive(t, sum)
		return faults
	}
	require.Equal(t, faultsWith("1"), faultsWith("3"))
}

func TestChaosTestsTheMasterOfSentinelsAndOfACluster(t *testing.T) {
	t.Parallel()
	master := redistest.Start(t, "--repl-diskless-sync-delay", "0")
	host, port, _ := strings.Cut(master.Addr(), ":")
	redistest.Start(t, "--replicaof", host, port)
	master.Await(func() bool { return master.Reports("replication", "state=online") })
	sentinel := "redis://" + redistest.StartSentinels(t, 1, master, time.Minute)[0].Addr() + "?master_name=" + redistest.MasterName
	cluster := redistest.StartCluster(t, 2, 0)
	seed := "redis://" + cluster.Nodes[0].Addr()
	for _, c := range []struct{ flag, url, repeated, says string }{
		{"--sentinel", sentinel + "&password=", "--sentinel", "One master with Sentinel and 1 replica: a failover can lose a lock"},
		{"--node", sentinel, "--sentinel", "fix: set Config.MinReplicas to 1"},
		{"--cluster", seed, "--cluster", "no slot moved"},
		{"--node", seed, "--cluster", "A Cluster: a restart can lose a lock"},
	} {
		code, stdout, stderr, dir := chaosProcess(t, c.flag, c.url, "--scenario", "permits,failover", "--ttl", "2s")
		requireNoViolation(t, code, dir, stdout+stderr)
		require.Contains(t, strings.Join(strings.Fields(stdout), " "), c.says)
		require.NotContains(t, stdout, "node 1:", "a finding names its server")
		result := readReport(t, dir)
		require.Equal(t, report.NotRun, result.Scenarios[0].Outcome, "failover")
		require.Contains(t, result.Command, " "+c.repeated+" ")
		require.NotContains(t, result.Command, "password")
	}
	for _, s := range append(cluster.Nodes, master) {
		require.Empty(t, s.Do("keys", "*{distlock-chaos:*scenario*"))
		require.Empty(t, s.Do("keys", "distlock-chaos:*scenario*"))
	}
}

func TestChaosNamesTheMasterThatLacksAPermission(t *testing.T) {
	t.Parallel()
	master := redistest.Start(t)
	master.Do("ACL", "SETUSER", "app", "on", ">secret", "~*", "&*", "+@all", "-pexpire")
	sentinel := redistest.StartSentinels(t, 1, master, time.Minute)[0]
	url := "redis://" + sentinel.Addr() + "?username=app&password=secret&master_name=" + redistest.MasterName
	code, stdout, stderr, _ := chaosProcess(t, "--sentinel", url, "--scenario", "permits")
	require.NotZero(t, code)
	require.Contains(t, stderr, master.Addr())
	require.NotContains(t, stdout+stderr, "node 1")
}
