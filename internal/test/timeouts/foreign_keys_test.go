package timeouts_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/logtest"
	"github.com/lilith/distlock/internal/test/redistest"
)

func TestOnceDoesNotWaitForAnotherLibraryWhileANodeIsDown(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		servers := redistest.StartN(t, 3)
		l := newLocker(t, distlock.Config{}, redistest.Clients(servers)...)
		for _, s := range servers[:2] {
			s.Do("SET", "lock", "of another library", "PX", 60_000)
			s.Do("SET", "data", "of a program")
		}
		servers[0].Kill()
		work := func(context.Context) error { return nil }
		require.ErrorContains(t, second(l.Once(background, "lock", time.Hour, work)), "another library's lock")
		require.ErrorContains(t, second(l.TryDo(background, "data", work)), "data that never expires")
	})
}

func TestLeadLogsThatItsKeyIsNoLock(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		s, log := redistest.Start(t), logtest.CaptureDefault(t)
		s.Do("SET", "leader", "data of a program")
		ctx, cancel := context.WithTimeout(background, 3*time.Second)
		defer cancel()
		err := newLocker(t, distlock.Config{}, s.Client()).Lead(ctx, "leader", func(context.Context) error { return nil })
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Equal(t, []string{"a key is no lock"}, log.Messages())
	})
}
