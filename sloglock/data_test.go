package sloglock_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/advice/warning"
	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/test/tier"
)

func TestAKeyThatIsNoLockIsLoggedEveryFiveMinutes(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		f := newFixture(t)
		for range 6 * 60 {
			f.hooks.Attempt(distlock.Event{Context: t.Context(), Err: fmt.Errorf("%w: %w", distlock.ErrHeld, health.ErrNeverExpires)})
			time.Sleep(time.Second)
		}
		require.Equal(t, []string{"ERROR a key is no lock", "ERROR a key is no lock"}, f.summary())
	})
}

func TestAnEvictionHasARecordOfItsOwn(t *testing.T) {
	f := newFixture(t)
	f.hooks.Warning(distlock.Event{Context: t.Context(), Err: warning.Evicts("allkeys-lru")})
	require.Equal(t, []string{"WARN Redis evicts keys"}, f.summary())
}
