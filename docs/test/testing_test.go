package docs_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/memory"
	"github.com/lilith/distlock/redlock"
	"github.com/lilith/distlock/single"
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

func TestAnExportSurvivesAFailover(t *testing.T) {
	cluster, recorder := chaos.Embedded(t, 1), chaos.NewRecorder()
	locker, err := single.New(cluster.Dial()[0], distlock.Config{Trace: recorder.Trace("web-1")})
	require.NoError(t, err)
	defer locker.Close()
	require.NoError(t, locker.Do(t.Context(), "export", func(held context.Context) error {
		defer recorder.Section("web-1", "export")()
		promote, err := chaos.Inject(held, chaos.Failover{Node: 0}, cluster, recorder)
		require.NoError(t, err)
		require.NoError(t, promote())
		return export(held)
	}))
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

func TestWithPackageMemoryARestartRepeatsAJobAndFencingTokensGoOnRising(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var fences []int64
		for range 2 {
			locker, err := memory.New(distlock.Config{})
			require.NoError(t, err)
			for _, want := range []bool{true, false} {
				ran, err := locker.Once(t.Context(), "report", time.Hour, func(ctx context.Context) error {
					fences = append(fences, distlock.FromContext(ctx).FencingToken())
					return process(ctx)
				})
				require.NoError(t, err)
				require.Equal(t, want, ran)
			}
			require.NoError(t, locker.Close())
		}
		require.Less(t, fences[0], fences[1])
	})
}
