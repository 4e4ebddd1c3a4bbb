package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/cmd/distlock/internal/demo"
)

// TestMain finds the goroutines that the demo leaves behind.
func TestDemoClaimsAreTrue(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	require.NoError(t, demo.Run(t.Context(), &out, connect.ForDemo, 0), &out)
	for _, line := range strings.Split(strings.TrimSpace(out.String()), "\n") {
		require.Regexp(t, `^ *\d+\.\d{3}s( |$)`, line)
	}
	require.Regexp(t, `(?s) 1\. .* 2\. .* 3\. .* 4\. .* 5\. .* 6\. A holder is paused`, out.String())
	require.Regexp(t, `All \d+ claims held\.`, out.String())
	require.NotContains(t, out.String(), "FALSE")
}
