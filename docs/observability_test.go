package docs_test

import (
	"context"
	"errors"
	"expvar"
	"log"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/memory"
)

func newLocker(t *testing.T, cfg distlock.Config) *distlock.Locker {
	t.Helper()
	locker, err := memory.New(cfg)
	require.NoError(t, err)
	return locker
}

func countLocks(m *expvar.Map) *distlock.Trace {
	return &distlock.Trace{
		Acquired: func(e distlock.Event) {
			m.Add("held", 1)
			m.AddFloat("seconds waited", e.Elapsed.Seconds())
		},
		Attempt: func(e distlock.Event) { // also while Once or Lead waits
			if errors.Is(e.Err, distlock.ErrUnavailable) || errors.Is(e.Err, distlock.ErrRejected) {
				m.Add("errors of Redis", 1)
			}
		},
		GaveUp: func(distlock.Event) { m.Add("not acquired", 1) },
		Ended: func(e distlock.Event) {
			m.Add("held", -1)
			if e.Err != nil {
				log.Printf("lost the lock on %s: %v", e.KeyPrefix+e.Key, e.Err)
			}
		},
	}
}

func TestMetricsCountLocks(t *testing.T) {
	m := new(expvar.Map)
	locker := newLocker(t, distlock.Config{Trace: countLocks(m)})
	require.NoError(t, locker.Do(t.Context(), "job", func(ctx context.Context) error {
		_, err := locker.TryAcquire(ctx, "job")
		require.ErrorIs(t, err, distlock.ErrHeld)
		require.Equal(t, "1", m.Get("held").String())
		return nil
	}))
	require.Equal(t, "0", m.Get("held").String())
	require.Equal(t, "1", m.Get("not acquired").String())
}
