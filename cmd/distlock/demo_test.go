package main

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/test/redistest"
)

func TestDemoClaimsAreTrue(t *testing.T) {
	redistest.Slow(t)
	t.Parallel()
	out, err := exec.CommandContext(t.Context(), binary, "demo").CombinedOutput()
	require.NoError(t, err, "%s", out)
	for _, line := range strings.Split(strings.TrimSpace(string(out)), "\n") {
		require.Regexp(t, `^ *\d+\.\d{3}s( |$)`, line)
	}
	require.Contains(t, string(out), "6. A holder is paused for longer than its lease")
	require.Regexp(t, `All \d+ claims held\.`, string(out))
	require.NotContains(t, string(out), "FALSE")
}
