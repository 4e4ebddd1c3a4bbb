//go:build integration && unix

package docs_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
	"github.com/lilith/distlock/single"
)

func TestWorkGoesOnThroughARestartAndTryDoStillSkips(t *testing.T) {
	t.Parallel()
	tier.RequireRedis(t)
	server := redistest.Start(t)
	newProcess := func() *distlock.Locker {
		locker, err := single.New(redistest.NewClient(t, server.Addr()), distlock.Config{})
		require.NoError(t, err)
		t.Cleanup(func() { redistest.Close(t, locker) })
		return locker
	}
	require.NoError(t, newProcess().Do(t.Context(), "job", func(ctx context.Context) error {
		server.Kill()
		server.Restart()
		other := newProcess()
		ran, err := other.TryDo(t.Context(), "job", process)
		require.NoError(t, err)
		require.False(t, ran)
		status, err := other.Inspect(t.Context(), "job")
		require.NoError(t, err)
		require.Equal(t, distlock.FromContext(ctx).FencingToken(), status.FencingToken)
		return context.Cause(ctx)
	}))
}
