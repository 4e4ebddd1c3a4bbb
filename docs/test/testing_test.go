package docs_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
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

// export is work of a second, which stops when its context ends.
func export(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(time.Second):
		return nil
	}
}
