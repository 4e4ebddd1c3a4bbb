package timeouts_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// requireNoRun requires that TryDo returns the error want, which may be nil, without calling its function.
func requireNoRun(t *testing.T, l *distlock.Locker, want error) {
	t.Helper()
	ran, err := l.TryDo(background, "job", func(context.Context) error { return nil })
	require.ErrorIs(t, err, want)
	require.False(t, ran)
}

// The manual's recipe for work without the lock has these figures.
func TestTryDoGivesUpWithinFourNodeTimeouts(t *testing.T) {
	faults := map[string]func(*redistest.Server){"hung": (*redistest.Server).Freeze, "dead": (*redistest.Server).Kill}
	for name, fail := range faults {
		t.Run(name, func(t *testing.T) {
			onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
				l := newLocker(t, distlock.Config{NodeTimeout: 50 * time.Millisecond}, redistest.Clients(servers)...)
				redistest.Pair(t, l)
				for _, s := range servers {
					fail(s)
				}
				for range 100 {
					took := redistest.Took(t, func() { requireNoRun(t, l, distlock.ErrUnavailable) })
					require.LessOrEqual(t, took, 200*time.Millisecond)
				}
			})
		})
	}
}

func TestTryDoFailsWithinAGuard(t *testing.T) {
	onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
		restartAll(servers...)
		l := newLocker(t, distlock.Config{RestartGuard: time.Minute}, redistest.Clients(servers)...)
		requireNoRun(t, l, distlock.ErrUnavailable)
	})
}

func TestTryDoSkipsForAnOwnerWhoseSecondMasterIsDown(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		servers := redistest.StartN(t, 3)
		l := newLocker(t, distlock.Config{}, redistest.Clients(servers)...)
		for _, s := range servers[:2] {
			s.Do("SET", "job", "another owner", "EX", 60)
		}
		servers[0].Kill()
		requireNoRun(t, l, nil)
		servers[2].Kill()
		requireNoRun(t, l, distlock.ErrUnavailable)
	})
}
