package retry_test

import (
	"context"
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
		l := retry.Limit{Retries: c.retries, NodeTimeout: 200 * ms, MajorityTimeout: c.patience}
		l.SetMaxHang(retry.Backoff{First: 100 * ms, Max: 2 * s}, readTimeout)
		require.Equal(t, c.want, l.MaxHang, name)
	}
}

func TestAttemptsShareAPatienceOnlyIfTheyAreCountedOrTheLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		since := clock.Now()
		counted := retry.Limit{Retries: 3, Until: retry.Never}
		waiting := retry.Limit{Retries: retry.Unlimited, Until: since.Add(time.Minute)}
		time.Sleep(time.Second)
		require.Zero(t, counted.MajorityTimeoutUsed(0))
		require.Equal(t, time.Second, counted.MajorityTimeoutUsed(since))
		require.Zero(t, waiting.MajorityTimeoutUsed(since))
		time.Sleep(time.Minute)
		require.Equal(t, 61*time.Second, waiting.MajorityTimeoutUsed(since))
	})
}

func TestTheDeadlineIsTheEarlierOfTheWaitAndTheContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for wait, want := range map[time.Duration]time.Duration{time.Second: time.Second, time.Hour: time.Minute} {
			l := retry.Limit{Until: clock.Now().Add(wait)}
			l.SetDeadline(ctx)
			require.Equal(t, want, l.Deadline.Sub(clock.Now()))
			l.SetDeadline(t.Context())
			require.Equal(t, l.Until, l.Deadline)
		}
	})
}
