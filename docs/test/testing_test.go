package docs_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/memory"
	"github.com/lilith/distlock/redlock"
)

func TestAnExportSurvivesAFrozenNode(t *testing.T) {
	cluster, recorder := chaos.Embedded(t, 3), chaos.NewRecorder()
	locker, err := redlock.New(cluster.Dial(), distlock.Config{Trace: recorder.Trace("web-1")})
	require.NoError(t, err)
	defer locker.Close()
	heal, err := chaos.Inject(t.Context(), chaos.Freeze{Node: 1}, cluster, recorder)
	require.NoError(t, err)
	require.NoError(t, locker.Do(t.Context(), "export", export))
	require.NoError(t, heal())
	chaos.Verify(t, recorder)
}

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
		require.Contains(t, read(t, manual("testing.md")), part)
	}
}

// export is work of a second, which stops when its context ends.
func export(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(time.Second):
		return nil
	}
}

func TestTheExportStopsWhenItsLockIsDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		locker, err := server.Locker(distlock.Config{TTL: 300 * time.Millisecond})
		require.NoError(t, err)

		err = locker.Do(t.Context(), "export", func(ctx context.Context) error {
			server.Delete("export")
			return export(ctx)
		})
		require.ErrorIs(t, err, distlock.ErrLost)
	})
}
