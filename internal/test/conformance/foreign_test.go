package conformance_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
)

// mustNotRun returns work that fails the test.
func mustNotRun(t *testing.T) func(context.Context) error {
	return func(context.Context) error {
		t.Error("the work has run")
		return nil
	}
}

// setOnMajority stores value as another program would. A ttl of 0 is no expiry.
func (f fixture) setOnMajority(t *testing.T, key, value string, ttl time.Duration) {
	t.Helper()
	for _, n := range f.nodes[:f.majority()] {
		require.True(t, n.setNX(t, key, value, ttl))
	}
}

func dataIsNoSkip(t *testing.T, f fixture) {
	if f.server != nil {
		t.Skip("each key of package memory expires")
	}
	l := f.locker(t, distlock.Config{})
	f.setOnMajority(t, "user", `{"id":42}`, 0)
	f.setOnMajority(t, "lock", "of another library", time.Hour)
	for _, opts := range [][]distlock.Option{nil, {distlock.WithWait(50 * time.Millisecond)}, {distlock.WithShared()}} {
		ran, err := l.TryDo(background, "user", mustNotRun(t), opts...)
		require.False(t, ran)
		require.ErrorIs(t, err, distlock.ErrHeld)
		require.ErrorContains(t, err, "the key has data that never expires, and is no lock")

		_, err = l.TryDo(background, "lock", mustNotRun(t), opts...)
		require.NoError(t, err)
	}
	require.Equal(t, `{"id":42}`, f.nodes[0].get(t, "user"))
}

func dataOnAMinorityHidesNoOwner(t *testing.T, f fixture) {
	if len(f.nodes) < 3 {
		t.Skip("needs several nodes")
	}
	require.True(t, f.nodes[0].setNX(t, "k", "data", 0))
	h, err := f.locker(t, distlock.Config{}).Acquire(background, "k")
	require.NoError(t, err)
	_, err = f.locker(t, distlock.Config{}).TryDo(background, "k", mustNotRun(t))
	require.NoError(t, err)
	require.NoError(t, h.Release(background))
}
