//go:build integration && unix

package main

import (
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/chaoscmd"
)

func TestAnInterruptedChaosRunWritesAReport(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := startSession(t, "sh", "-c", `cd "$1" && shift && exec "$@"`, "sh", dir, binary,
		"chaos", "--seed", "8", "--duration", "10m", "--nodes", "3", "--no-scenarios")
	for line := ""; !strings.HasPrefix(line, "faults") || strings.Contains(line, "acquired 0 "); {
		line = s.line()
	}
	s.signal(syscall.SIGINT)
	stdout, _ := s.endsWith(chaoscmd.ExitNoRun)
	require.Contains(t, strings.Join(stdout, "\n"), "Inconclusive: The run ended early")
	require.NotEmpty(t, readReport(t, dir).Stopped)
}

func TestAnInterruptedSimulationWritesAReport(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := startSession(t, "sh", "-c", `cd "$1" && shift && exec "$@"`, "sh", dir, binary,
		"chaos", "--simulate", "--seed", "1", "--seeds", "1000000", "--jobs", "1")
	// A run with fewer than ten leases is inconclusive.
	for enough := regexp.MustCompile(` of 1000000 seeds .* \d{2,} leases`); !enough.MatchString(s.line()); {
	}
	s.signal(syscall.SIGINT)
	stdout, _ := s.endsWith(0)
	require.Contains(t, strings.Join(stdout, "\n"), "Passed: No bug was found")
	report := readReport(t, dir)
	require.NotEmpty(t, report.Stopped)
	require.Positive(t, report.Seeds)
}

func TestAnInterruptBeforeTheFirstLockIsAnError(t *testing.T) {
	t.Parallel()
	s := startSession(t, "sh", "-c", `cd "$1" && shift && exec "$@"`, "sh", t.TempDir(), binary,
		"chaos", "--seed", "1", "--no-scenarios", "--ttl", "1m") // new nodes abstain for a minute
	require.Contains(t, s.line(), "starting")
	s.signal(syscall.SIGINT)
	_, stderr := s.endsWith(chaoscmd.ExitNoRun)
	require.Contains(t, stderr, "nothing was checked")
}
