package locker_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/tier"
)

func TestCloseWaitsOnlyForWorkThatIsStopping(t *testing.T) {
	for name, c := range map[string]struct {
		cancels     bool
		stops, took time.Duration
		isReleased  bool
	}{
		"work that goes on":       {false, 0, 0, false},
		"work that stops in time": {true, time.Second, time.Second, true},
		"work that stops late":    {true, time.Minute, 1700 * time.Millisecond, false},
	} {
		tier.Seeded(t, func(t *testing.T) {
			l, store := newLocker(t, distlock.Config{})
			ctx, cancel := context.WithCancel(background)
			defer time.Sleep(time.Hour)
			defer cancel()
			go func() {
				_ = l.Do(ctx, "k", func(ctx context.Context) error {
					<-ctx.Done()
					time.Sleep(c.stops)
					return nil
				})
			}()
			if synctest.Wait(); c.cancels {
				cancel()
			}
			began := time.Now()
			require.NoError(t, l.Close(), name)
			require.InDelta(t, c.took, time.Since(began), float64(2*time.Millisecond), name)
			require.Equal(t, c.isReleased, store.owner("k") == "", name)
		})
	}
}

func TestHooksAndTheWorkMayCallClose(t *testing.T) {
	for _, cancels := range []bool{false, true} {
		for _, from := range []string{"Attempt", "Acquired", "work", "Ended", "Released"} {
			tier.Seeded(t, func(t *testing.T) {
				var l *distlock.Locker
				ctx, cancel := context.WithCancel(background)
				defer cancel()
				closes := func(at string) func(distlock.Event) {
					return func(distlock.Event) {
						if at == from && cancels {
							cancel()
							go func() { assert.NoError(t, l.Close()) }() // as the program's main function would
						}
						if at == from {
							assert.NoError(t, l.Close())
						}
					}
				}
				l, store := newLocker(t, distlock.Config{Trace: &distlock.Trace{
					Attempt: closes("Attempt"), Acquired: closes("Acquired"), Ended: closes("Ended"), Released: closes("Released"),
				}})
				began := time.Now()
				require.NoError(t, l.Do(ctx, "k", func(context.Context) error {
					closes("work")(distlock.Event{})
					return nil
				}), from)
				require.Empty(t, store.owner("k"), from)
				require.LessOrEqual(t, time.Since(began), map[bool]time.Duration{true: 2 * time.Second}[cancels], from)
			})
		}
	}
}

func TestCloseWaitsForAGroupWhoseWaitItEnds(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, forever)
		store.lockAsOther("b", time.Hour)
		go func() { _, _ = l.AcquireAll(background, []string{"a", "b"}) }()
		time.Sleep(time.Second)
		require.NoError(t, l.Close())
		require.Empty(t, store.owner("a"))
	})
}
