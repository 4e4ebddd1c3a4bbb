//go:build integration

package docs_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheFaultTestFindsTheUsualMistake(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "export_test.go")
	wrong := strings.Replace(read(t, "faults/export_test.go"), "export(held)", "export(ctx)", 1)
	require.NoError(t, os.WriteFile(file, []byte(wrong), 0o600))
	cmd := exec.Command("go", "test", file)
	cmd.Env = append(os.Environ(), "DISTLOCK_SEED=7")
	output, err := cmd.CombinedOutput()
	require.Error(t, err, "%s", output)
	for _, part := range []string{"stop when the context ends", "partition (refusing) of nodes 0, 1, 2", "seed 7; DISTLOCK_SEED=7"} {
		require.Contains(t, string(output), part)
	}
}
