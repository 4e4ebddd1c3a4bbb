package retry_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/retry"
)

func TestHowLongACallGoesOnWithoutAnAnswer(t *testing.T) {
	const s, readTimeout = time.Second, 5 * time.Second
	for name, c := range map[string]struct {
		retries        int
		patience, want time.Duration
	}{
		"for the read timeout":               {3, 15 * s, readTimeout},
		"for half of a short TTL":            {3, s, s},
		"for its backoffs, if they are long": {10, 15 * s, 13100 * ms},
		"for its patience, without retries":  {0, s, s},
		"for all retries, with a timeout":    {3, 0, 700*ms + 3*4*200*ms},
		"not at all, with a timeout alone":   {0, 0, 0},
		"without end, if it waits":           {retry.Unlimited, 15 * s, retry.Forever},
	} {
		l := retry.Limit{Retries: c.retries, NodeTimeout: 200 * ms, Patience: c.patience}
		l.SetOutage(retry.Backoff{First: 100 * ms, Max: 2 * s}, readTimeout)
		require.Equal(t, c.want, l.Outage, name)
		require.False(t, l.IsOver(0), name)
		require.False(t, l.IsOver(c.want-1), name)
		require.True(t, l.IsOver(max(c.want, 1)), name)
	}
}

func TestAttemptsShareAPatienceOnlyIfTheyAreCountedOrTheLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		counted := retry.Limit{Retries: 3}
		require.Equal(t, time.Second, counted.Waited(time.Second))

		waiting := retry.Limit{Retries: retry.Unlimited, Until: clock.Now().Add(time.Minute), Outage: retry.Forever}
		require.Zero(t, waiting.Waited(time.Second))
		require.False(t, waiting.IsOver(time.Second))
		time.Sleep(time.Minute)
		require.Equal(t, time.Second, waiting.Waited(time.Second))
		require.True(t, waiting.IsOver(0))
	})
}
