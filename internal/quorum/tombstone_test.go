package quorum_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

func TestAnEndedLockLeavesNoKeyForItsLongTTL(t *testing.T) {
	take := func(r *fixture, l *distlock.Locker, opts ...distlock.Option) *distlock.Handle {
		h, err := l.TryAcquire(background, "k", opts...)
		require.NoError(r.t, err)
		time.Sleep(time.Second) // for the nodes that were not awaited
		return h
	}
	resume := func(r *fixture, l *distlock.Locker) *distlock.Handle {
		info, err := take(r, l).Detach()
		require.NoError(r.t, err)
		h, err := l.Resume(background, info, distlock.WithTTL(time.Minute))
		require.NoError(r.t, err)
		return h
	}
	releaseLost := func(r *fixture, h *distlock.Handle) {
		r.servers[0].Do("FLUSHALL")
		require.NoError(r.t, h.Release(background))
	}
	for name, play := range map[string]func(r *fixture, l *distlock.Locker){
		"resumed and released": func(r *fixture, l *distlock.Locker) { require.NoError(r.t, resume(r, l).Release(background)) },
		"resumed and completed": func(r *fixture, l *distlock.Locker) {
			require.NoError(r.t, resume(r, l).Complete(background, time.Minute))
		},
		"resumed and handed over": func(r *fixture, l *distlock.Locker) {
			h := resume(r, l)
			time.AfterFunc(10*time.Millisecond, func() { _ = h.Release(background) })
			require.NoError(r.t, l.Do(background, "k", noWork))
		},
		"a node has lost the key":  func(r *fixture, l *distlock.Locker) { releaseLost(r, take(r, l)) },
		"a node has lost a reader": func(r *fixture, l *distlock.Locker) { releaseLost(r, take(r, l, distlock.WithShared())) },
		"a node has lost a permit": func(r *fixture, l *distlock.Locker) {
			first := take(r, l, distlock.WithPermits(2))
			releaseLost(r, take(r, l, distlock.WithPermits(2)))
			require.NoError(r.t, first.Release(background))
		},
		"a failed attempt": func(r *fixture, l *distlock.Locker) {
			for _, s := range r.servers[1:] {
				s.Do("SET", "k", "another", "PX", time.Minute.Milliseconds())
			}
			require.ErrorIs(r.t, l.Do(background, "k", noWork), distlock.ErrHeld)
		},
		"an unconfirmed attempt": func(r *fixture, l *distlock.Locker) {
			r.freeze(1, 2)
			require.ErrorIs(r.t, l.Do(background, "k", noWork), distlock.ErrUnavailable)
			r.thaw(1, 2)
		},
	} {
		redistest.RunVirtual(t, name, func(t *testing.T) {
			r := newFixture(t, 3)
			play(r, r.locker(distlock.Config{TTL: 24 * time.Hour}))
			time.Sleep(5 * time.Second) // for the clean-up
			tombstones := 0
			for _, client := range r.newClients() {
				for _, key := range client.Keys(background, "*").Val() {
					if strings.Contains(key, ":dead:") {
						tombstones++
					}
					isOnePerLock := strings.HasSuffix(key, ":fence") || strings.HasSuffix(key, ":success")
					if left := client.PTTL(background, key).Val(); !isOnePerLock {
						require.LessOrEqual(t, left, 15*time.Minute, key)
					}
				}
			}
			require.Positive(t, tombstones)
		})
	}
}
