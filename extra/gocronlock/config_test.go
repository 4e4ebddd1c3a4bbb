package gocronlock_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/extra/gocronlock"
	"github.com/lilith/distlock/internal/memstore"
	"github.com/lilith/distlock/internal/test/tier"
)

var often = gocronlock.Config{RenewEvery: 250 * time.Millisecond}

func TestALeaderThatRenewsOftenStepsDownSoonAfterItsKeyIsLost(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var server memstore.Server
		rival := lockerOn(t, server.Store())
		e := often.NewElector(lockerOn(t, server.Store()), "leader")
		for range 2 { // The first election and the later ones are different calls.
			time.Sleep(time.Minute + time.Millisecond)
			require.NoError(t, e.IsLeader(background))
			server.Delete("leader")
			h, err := rival.TryAcquire(background, "leader")
			require.NoError(t, err)
			time.Sleep(often.RenewEvery)
			require.Error(t, e.IsLeader(background))
			require.NoError(t, h.Release(background))
		}
		require.NoError(t, e.Close())
	})
}

func TestARunThatRenewsOftenReportsItsLossSoon(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var server memstore.Server
		lost := make(chan time.Time, 1)
		l, err := server.Locker(distlock.Config{Trace: &distlock.Trace{Lost: func(distlock.Event) { lost <- time.Now() }}})
		require.NoError(t, err)
		run := lock(t, often.New(l, time.Hour))
		server.Delete("job")
		deleted := time.Now()
		require.Equal(t, often.RenewEvery, (<-lost).Sub(deleted))
		require.ErrorIs(t, run.Unlock(background), distlock.ErrLost)
	})
}

func TestTheZeroConfigKeepsTheIntervalOfTheLockerAndOnlyAnElectorItsGrace(t *testing.T) {
	for name, start := range map[string]func(*testing.T, *distlock.Locker) (end func()){
		"a run": func(t *testing.T, l *distlock.Locker) func() {
			run := lock(t, gocronlock.New(l, time.Hour))
			return func() { _ = run.Unlock(background) }
		},
		"an elector": func(_ *testing.T, l *distlock.Locker) func() {
			e := gocronlock.NewElector(l, "job")
			return func() { _ = e.Close() }
		},
	} {
		tier.Seeded(t, func(t *testing.T) {
			var server memstore.Server
			lost := make(chan distlock.Event, 1)
			l, err := server.Locker(distlock.Config{
				Grace: 5 * time.Second, RenewEvery: time.Second, Trace: &distlock.Trace{Lost: func(e distlock.Event) { lost <- e }},
			})
			require.NoError(t, err)
			defer start(t, l)()
			synctest.Wait()
			server.Delete("job")
			deleted := time.Now()
			require.Equal(t, map[string]time.Duration{"an elector": 5 * time.Second}[name], (<-lost).Grace, name)
			require.Equal(t, time.Second, time.Since(deleted), name)
		})
	}
}

func TestAnIntervalWithoutAUnitPanics(t *testing.T) {
	l, plain := lockerOn(t, new(memstore.Server).Store()), gocronlock.Config{RenewEvery: 250}
	require.Panics(t, func() { plain.New(l, time.Hour) })
	require.Panics(t, func() { plain.NewElector(l, "leader") })
}
