package quorum_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/owner"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
)

// This file has the calls that fail on a quorum although nobody is known to have the lock.

// asks has the calls for the key "k". Each returns nil only if it has got the lock or has skipped its work.
var asks = map[string]func(*distlock.Locker, ...distlock.Option) error{
	"Do": func(l *distlock.Locker, opts ...distlock.Option) error { return l.Do(background, "k", noWork, opts...) },
	"Do with a wait": func(l *distlock.Locker, opts ...distlock.Option) error {
		return l.Do(background, "k", noWork, append(opts, distlock.WithWait(3*time.Second))...)
	},
	"TryAcquire": func(l *distlock.Locker, opts ...distlock.Option) error {
		_, err := l.TryAcquire(background, "k", opts...)
		return err
	},
}

func TestADiscountedGrantIsNeitherASkipNorHeld(t *testing.T) {
	tier.Heavy(t)
	calls := map[string]func(*distlock.Locker, ...distlock.Option) error{
		"TryDo": func(l *distlock.Locker, opts ...distlock.Option) error {
			_, err := l.TryDo(background, "k", noWork, opts...)
			return err
		},
		"Do": asks["Do"], "Do with a wait": asks["Do with a wait"], "TryAcquire": asks["TryAcquire"],
	}
	for name, call := range calls {
		for kind, opts := range map[string][]distlock.Option{
			"writer": nil, "reader": {distlock.WithShared()}, "permit": {distlock.WithPermits(2)},
		} {
			for when, age := range map[string]time.Duration{"in its pause": 0, "after it": 4 * time.Second} {
				redistest.RunVirtual(t, name+", "+kind+", "+when, func(t *testing.T) {
					r := newFixture(t, 3)
					for _, key := range []string{"k", scripts.PermitKey("k", 1)} { // The node has missed their release.
						r.servers[0].Do("SET", key, owner.NewID(true).String(), "PX", 60_000)
					}
					r.servers[1].Kill()
					r.servers[1].Restart()
					time.Sleep(age)
					err := call(r.locker(distlock.Config{}), opts...)
					require.ErrorIs(t, err, distlock.ErrUnavailable)
					require.NotErrorIs(t, err, distlock.ErrHeld)
					require.ErrorContains(t, err, "the server has just started")
				})
			}
		}
	}
}

func TestAVoteThatNobodyHasWonIsNotHeld(t *testing.T) {
	tier.Heavy(t)
	for name, call := range asks {
		for _, tokens := range [][]string{{"a", "b", ""}, {"a", "a", "b", "b", ""}, {"a", "a", "a", "", "", ""}} {
			redistest.RunVirtual(t, fmt.Sprint(name, tokens), func(t *testing.T) {
				r := newFixture(t, len(tokens))
				for i, token := range tokens {
					if token != "" {
						r.servers[i].Do("SET", "k", token, "PX", 60_000)
					}
				}
				err := call(r.locker(distlock.Config{}))
				require.Equal(t, name == "TryAcquire", errors.Is(err, distlock.ErrHeld), "%v", err)
				require.Equal(t, name != "TryAcquire", errors.Is(err, distlock.ErrUnavailable), "%v", err)
				require.ErrorContains(t, err, "the vote stayed split")
			})
		}
	}
}

func TestAKeyThatStaysBesideADeadNodeIsHeld(t *testing.T) {
	for name, call := range asks {
		redistest.RunVirtual(t, name, func(t *testing.T) {
			r := newFixture(t, 3)
			r.servers[0].Do("SET", "k", "owner", "PX", 60_000)
			r.servers[1].Kill()
			require.ErrorIs(t, call(r.locker(distlock.Config{})), distlock.ErrHeld)
		})
	}
}
