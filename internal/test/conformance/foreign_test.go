package conformance_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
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

func onceDoesNotWaitForAnotherLibrary(t *testing.T, f fixture) {
	ctx, cancel := context.WithTimeout(background, 20*time.Second)
	defer cancel()
	for _, value := range []string{"q83vEjRWeJCrze8SNFZ4kA==", "1", "", "0b0e4c52-7d1a-4fe7-9c1e-3f6a8b2d5e70"} {
		key := "job:" + value
		f.setOnMajority(t, key, value, time.Hour)
		for _, cfg := range []distlock.Config{{}, {NoWakeups: true}} {
			ran, err := f.locker(t, cfg).Once(ctx, key, time.Hour, mustNotRun(t))
			require.False(t, ran)
			require.ErrorIs(t, err, distlock.ErrHeld, value)
			require.NotErrorIs(t, err, context.DeadlineExceeded, value)
			require.ErrorContains(t, err, "another library's lock")
		}
	}
	if f.server != nil {
		return // Its keys are strings that expire.
	}
	f.setOnMajority(t, "data", "1", 0)
	for _, c := range f.clients { // as Redisson locks
		require.NoError(t, c.HSet(background, "hash", "thread", 1).Err())
		require.NoError(t, c.Expire(background, "hash", time.Hour).Err())
	}
	for _, key := range []string{"data", "hash"} {
		_, err := f.locker(t, distlock.Config{}).Once(ctx, key, time.Hour, mustNotRun(t))
		require.ErrorIs(t, err, distlock.ErrHeld, key)
		require.NotErrorIs(t, err, context.DeadlineExceeded, key)
	}
}

func onceBehindAWaiterDoesNotWaitForAnotherLibrary(t *testing.T, f fixture) {
	ctx, cancel := context.WithTimeout(background, 20*time.Second)
	defer cancel()
	f.setOnMajority(t, "k", "of another library", time.Hour)
	l, ended := f.locker(t, distlock.Config{}), make(chan error)
	go func() {
		redistest.MarkCaller(l)
		ended <- l.Do(ctx, "k", mustNotRun(t), distlock.WithWait(time.Hour))
	}()
	requireWaiters(t, l, 1)
	_, err := l.Once(ctx, "k", time.Hour, mustNotRun(t))
	require.ErrorContains(t, err, "another library's lock")
	require.NoError(t, ctx.Err())
	cancel()
	require.ErrorIs(t, <-ended, context.Canceled, "other calls go on waiting")
}

// Such a token has neither a name, nor the marks of notifications and of fencing.
func onceWaitsForThePlainestToken(t *testing.T, f fixture) {
	h, err := f.locker(t, distlock.Config{NoWakeups: true, NoFencing: true}).Acquire(background, "k")
	require.NoError(t, err)
	f.requireEverywhere(t, "k", h.Token())
	release := func(distlock.Event) { _ = h.Release(background) }
	ran, err := f.locker(t, distlock.Config{Trace: &distlock.Trace{Waiting: release}}).Once(background, "k", time.Hour, succeed)
	require.NoError(t, err)
	require.True(t, ran)
}
