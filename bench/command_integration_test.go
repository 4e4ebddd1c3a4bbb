//go:build integration

package main_test

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	bench "github.com/lilith/distlock/bench"
	"github.com/lilith/distlock/bench/internal/report"
	"github.com/lilith/distlock/internal/test/tier"
)

func TestARunWritesAReportWithItsFigures(t *testing.T) {
	tier.RequireRedis(t)
	dir := t.TempDir()
	code, out, stderr := run(t.Context(), "--quick", "--rounds", "1", "--only", "^uncontended-1$,^network-5$", "--seed", "7", "--out", dir)
	require.Zero(t, code, stderr)
	require.Contains(t, out, "workloads 2, rounds 1, seed 7: about")
	require.Contains(t, out, "[1/2] uncontended-1: preparing: distlock")
	require.Contains(t, out, "measured 2 of 2 workloads")
	text, err := os.ReadFile(filepath.Join(dir, report.MarkdownFile))
	require.NoError(t, err)
	for _, want := range []string{
		"`go -C bench run . --quick --only '^uncontended-1$,^network-5$' --rounds 1`",
		"### Uncontended, one node", "(latency-network-5.svg)",
	} {
		require.Contains(t, string(text), want)
	}
	require.FileExists(t, filepath.Join(dir, "latency-network-5.svg"))
	require.FileExists(t, filepath.Join(dir, report.ResultsFile))
}

func TestOneContestantCanBeProfiledAlone(t *testing.T) {
	tier.RequireRedis(t)
	t.Chdir(t.TempDir())
	args := "--quick --rounds 1 --only ^uncontended-[15]$ --contestants distlock --cpuprofile cpu.prof"
	code, _, stderr := run(t.Context(), strings.Fields(args)...)
	require.Zero(t, code, stderr)
	text, err := os.ReadFile(filepath.Join("report-part", report.MarkdownFile))
	require.NoError(t, err)
	require.Regexp(t, `## Contestants\n\n- \*\*distlock\*\*.*\n$`, string(text))
	profile, err := os.ReadFile("cpu.prof")
	require.NoError(t, err)
	require.NotEmpty(t, profile)
}

func TestAnInterruptedRunWritesAReport(t *testing.T) {
	tier.RequireRedis(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	dir := t.TempDir()
	out := &cancelWriter{trigger: "[2/2]", cancel: cancel}
	var stderr bytes.Buffer
	code := bench.Execute(ctx, []string{
		"bench", "--quick", "--rounds", "1", "--only", "^held-1$,^renewed-5$", "--out", dir,
	}, out, &stderr)
	require.Equal(t, 130, code)
	require.Equal(t, "bench: interrupted\n", stderr.String())
	text, err := os.ReadFile(filepath.Join(dir, report.MarkdownFile))
	require.NoError(t, err)
	require.Contains(t, string(text), "**This run ended early: interrupted in renewed-5.**")
	require.Contains(t, string(text), "### Memory of each held lock, one node")
	require.NotContains(t, string(text), "### Renewed leases")
}
