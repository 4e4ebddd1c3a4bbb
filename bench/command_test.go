package main_test

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/urfave/cli/v3"

	bench "github.com/lilith/distlock/bench"
	"github.com/lilith/distlock/bench/internal/contest"
	"github.com/lilith/distlock/bench/internal/report"
	"github.com/lilith/distlock/bench/internal/resulttest"
)

// run executes the command and returns its exit code and output.
func run(ctx context.Context, args ...string) (code int, stdout, stderr string) {
	var out, errOut bytes.Buffer
	code = bench.Execute(ctx, append([]string{"bench"}, args...), &out, &errOut)
	return code, out.String(), errOut.String()
}

func TestHelpFits80Columns(t *testing.T) {
	code, out, stderr := run(t.Context(), "--help")
	require.Zero(t, code, stderr)
	require.Contains(t, out, "\n  --only NAMES ")
	require.NotRegexp(t, `.{81}`, out)
}

func TestListHasEveryWorkload(t *testing.T) {
	code, out, stderr := run(t.Context(), "--list")
	require.Zero(t, code, stderr)
	for _, w := range contest.Catalogue() {
		require.Contains(t, out, w.Name+" ")
		require.Contains(t, out, w.Title)
	}
	require.Regexp(t, `\d+ workloads, about \d+ min\n$`, out)
}

func TestOnlyChoosesByRegularExpressions(t *testing.T) {
	code, out, stderr := run(t.Context(), "--list", "--only", "hung,^uncontended-1$")
	require.Zero(t, code, stderr)
	var names []string
	for line := range strings.Lines(out) {
		names = append(names, strings.Fields(line)[0])
	}
	require.Equal(t, []string{"uncontended-1", "hung-1", "2"}, names, "in the catalogue's order")
}

func TestUsageErrors(t *testing.T) {
	for _, c := range []struct {
		args string
		want string
	}{
		{"--rounds 0", "--rounds is 0: it must be from 1 to 1000; use at least 5 for meaningful quartiles"},
		{"--rounds 1001", "--rounds is 1001: it must be from 1 to 1000"},
		{"--only unknown", `--only: no workload matches "unknown"; see bench --list`},
		{"--only [", `--only: "[" is not a regular expression; use names from --list`},
		{"--only hung,", `--only: "" is not a regular expression`},
		{"--contestants [", `--contestants: "[" is not a regular expression`},
		{"--contestants dist", `--contestants: no contestant matches "dist"`},
		{"quick", `unexpected argument "quick"; see bench --help`},
		{"--quik", "not defined: --quik; see bench --help"},
		{"--update --quick", "--quick cannot be combined with --update, which needs a complete run"},
	} {
		code, _, stderr := run(t.Context(), strings.Fields(c.args)...)
		require.Equal(t, 64, code, c.args)
		require.Contains(t, stderr, "bench: ", c.args)
		require.Contains(t, stderr, c.want, c.args)
	}
}

// readFile returns the text of a file.
func readFile(t *testing.T, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	require.NoError(t, err)
	return string(text)
}

// The figures of the manual are copied from the report, with its marks, so they would otherwise go stale after
// --update.
func TestTheManualHasTheCommittedValues(t *testing.T) {
	summary := strings.ReplaceAll(readFile(t, "report", report.MarkdownFile), " · ", " | ")
	isValue := regexp.MustCompile(`^ (\*\*|≈ )?[0-9][0-9.,]*( [µm]?s| [KM]iB| B|/s)?\** $`)
	tables := regexp.MustCompile(`(?s)<!-- figures -->.*?<!-- /figures -->`).FindAllString(readFile(t, "../docs/comparison.md"), -1)
	cells := slices.DeleteFunc(strings.Split(strings.Join(tables, ""), "|"), func(cell string) bool {
		return !isValue.MatchString(cell)
	})
	require.NotEmpty(t, cells)
	for _, cell := range cells {
		require.True(t, strings.Contains(summary, "|"+cell+"|"), "%q is not in the report", cell)
	}
}

func TestUpdateTakesOnlyACompleteRun(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.Mkdir("report", 0o700))
	update := func(r report.Record) error {
		r.Results = resulttest.Catalogue()
		cmd := bench.NewCommand()
		cmd.Writer = io.Discard
		cmd.Action = func(_ context.Context, cmd *cli.Command) error { return bench.Write(cmd, &r, "full") }
		return cmd.Run(t.Context(), []string{"bench", "--update"})
	}
	const complete = "go -C bench run ."
	for _, partial := range []report.Record{{Command: complete + " --quick"}, {Command: complete, Stopped: "interrupted"}} {
		require.ErrorContains(t, update(partial), "--update: the run is not complete, so report is unchanged")
		files, err := os.ReadDir("report")
		require.NoError(t, err)
		require.Empty(t, files)
	}

	require.NoError(t, update(report.Record{Command: complete}))
	require.Equal(t, readFile(t, "full", report.SummaryFile), readFile(t, "report", report.MarkdownFile))
	for _, name := range []string{report.ResultsFile, "loads-overload.svg"} {
		require.True(t, readFile(t, "full", name) == readFile(t, "report", name), name)
	}
}

// A cancelWriter cancels a run when its output contains trigger.
type cancelWriter struct {
	bytes.Buffer
	trigger string
	cancel  context.CancelFunc
}

func (w *cancelWriter) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte(w.trigger)) {
		w.cancel()
	}
	return w.Buffer.Write(p)
}

func TestProgress(t *testing.T) {
	w := &contest.Workload{Name: "first", Turn: func(contest.Budget) time.Duration { return time.Minute }}
	second := &contest.Workload{Name: "second", Turn: w.Turn}
	now := time.Unix(0, 0)
	var out bytes.Buffer
	b := contest.Budget{Rounds: 4}
	p := bench.NewProgress(&out, []*contest.Workload{w, second}, b, func() time.Time { return now })
	bench.Show(p, contest.Progress{Workload: w, Of: 4, Contestant: "distlock"})
	require.Equal(t, "[1/2] first: preparing: distlock  (about 1 s left)\n", out.String(), "without contestants the estimate is the minimum")

	out.Reset()
	bench.Show(p, contest.Progress{Workload: w, Of: 4, Round: 2, Contestant: "redsync"})
	require.Empty(t, out.String(), "lines are at least ten seconds apart")
	now = now.Add(11 * time.Second)
	bench.Show(p, contest.Progress{Workload: w, Of: 4, Round: 3, Phase: "hung", Contestant: "redsync"})
	require.Contains(t, out.String(), "[1/2] first: round 3 of 4, hung: redsync")

	out.Reset()
	bench.Done(p, w)
	bench.Show(p, contest.Progress{Workload: second, Of: 4, Round: 1, Contestant: "distlock"})
	require.Contains(t, out.String(), "[2/2] second: round 1 of 4: distlock")
}
