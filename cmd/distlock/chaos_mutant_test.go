//go:build integration && long && unix

package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/chaoscmd"
)

// buildWithBug builds distlock after replacing old by new in a file of the module.
func buildWithBug(t *testing.T, file, old, new string) (binary string) {
	t.Helper()
	file, err := filepath.Abs(filepath.Join("..", "..", filepath.FromSlash(file)))
	require.NoError(t, err)
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, 1, strings.Count(string(text), old), "%s has changed", file)
	dir := t.TempDir()
	edited := filepath.Join(dir, "edited")
	require.NoError(t, os.WriteFile(edited, []byte(strings.Replace(string(text), old, new, 1)), 0o600))
	overlay, err := json.Marshal(map[string]map[string]string{"Replace": {file: edited}})
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(edited+".json", overlay, 0o600))
	binary = filepath.Join(dir, "distlock")
	out, err := exec.Command("go", "build", "-ldflags=-w", "-overlay", edited+".json", "-o", binary, ".").CombinedOutput()
	require.NoError(t, err, "%s", out)
	return binary
}

var violationsSoFar = regexp.MustCompile(`violations [1-9]`)

// TestEverySeedFindsAReleaseThatIgnoresTheOwner plants the most likely bug of a release, which
// deletes the key of another owner. Each run ends once it has found the bug.
func TestEverySeedFindsAReleaseThatIgnoresTheOwner(t *testing.T) {
	t.Parallel()
	binary := buildWithBug(t, "internal/scripts/release.lua", "== ARGV[1]", "~= false")
	start := func(seed string) *session { // a scenario would find it first
		return startSession(t, binary, "chaos", "--seed", seed, "--no-scenarios", "--report", "")
	}
	seeds := []string{"1", "2", "3"}
	found, output := make([]bool, len(seeds)), make([]string, len(seeds))
	var all sync.WaitGroup
	for i, seed := range seeds { // in parallel, because they mostly wait
		s := start(seed)
		all.Go(func() { found[i], output[i] = s.findsOverlap() })
	}
	all.Wait()
	for i, seed := range seeds {
		// On a busy machine the parallel runs may lose no lease. Try again with one run at a time.
		for tries := 0; !found[i] && tries < 2; tries++ {
			t.Logf("seed %s found nothing in the parallel run", seed)
			found[i], output[i] = start(seed).findsOverlap()
		}
		require.True(t, found[i], "seed %s: %s", seed, output[i])
	}
}

// findsOverlap interrupts the run at its first violation and reads the output to its end. It reports
// whether leases overlapped or lost their keys, and the exit code says so. It may be called from any goroutine.
func (s *session) findsOverlap() (found bool, output string) {
	killTimer := time.AfterFunc(testTimeout+time.Minute, func() { _ = s.cmd.Process.Kill() })
	defer killTimer.Stop()
	interrupted, overlap := false, false
	for line := range s.lines {
		if !interrupted && violationsSoFar.MatchString(line) {
			interrupted = true
			_ = s.cmd.Process.Signal(syscall.SIGINT) // fails if the run has just ended
		}
		overlap = overlap || strings.HasPrefix(line, "  I1 (") || strings.HasPrefix(line, "  I7 (")
		output += line + "\n"
	}
	output += s.wait()
	// The interrupt may arrive when the run has already printed the report.
	status := s.cmd.ProcessState.Sys().(syscall.WaitStatus)
	found = overlap && (status.ExitStatus() == chaoscmd.ExitViolation || status.Signal() == syscall.SIGINT)
	return found, fmt.Sprintf("%v\n%s", s.cmd.ProcessState, output)
}
