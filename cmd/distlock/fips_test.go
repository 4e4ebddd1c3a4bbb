//go:build integration

package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Go panics on SHA-1 in this mode. The library, miniredis and the simulated nodes name scripts by it.
func TestCommandsRunInFIPSMode(t *testing.T) {
	t.Parallel()
	run := func(t *testing.T, args ...string) {
		cmd := exec.CommandContext(t.Context(), binary, args...)
		cmd.Dir = t.TempDir() // for the report of chaos
		cmd.Env = append(os.Environ(), "GODEBUG=fips140=only")
		out, _ := cmd.CombinedOutput() // the verdict of a short run on a busy machine is not the subject
		require.NotEmpty(t, out)
		require.NotContains(t, string(out), "FIPS 140")
		require.NotContains(t, string(out), "panic")
	}
	run(t, args("check", flags(startNodes(t, 1)))...)
	for _, line := range []string{
		"demo",
		"chaos --report= --duration 1s --nodes 1 --faults crash",
		"chaos --simulate --seed 1 --seeds 3 --jobs 1",
		"chaos --simulate --seed 1 --seeds 1 --jobs 1 --miniredis",
	} {
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			run(t, strings.Fields(line)...)
		})
	}
}
