//go:build integration

package docs_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

func TestTheFencingTokenOfARealServerTellsTheAge(t *testing.T) {
	locker, client, err := newSingle(redistest.Start(t).Addr(), "")
	require.NoError(t, err)
	defer client.Close()
	defer locker.Close()
	before := time.Now().Truncate(time.Microsecond)
	require.NoError(t, locker.Do(t.Context(), "export", func(ctx context.Context) error {
		acquired := time.Now()
		require.NoError(t, distlock.FromContext(ctx).Extend(ctx, 0))
		least := time.Since(acquired).Truncate(time.Millisecond)
		held, err := age(ctx, locker, "export")
		require.Positive(t, held)
		require.GreaterOrEqual(t, held, least)
		require.LessOrEqual(t, held, time.Since(before))
		return err
	}))
}
