package main

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/memory"
)

// A candidate takes part in the election until ctx ends.
type candidate func(ctx context.Context, locker *distlock.Locker, work func(context.Context) error) error

// reelections runs three candidates whose work always fails. It counts how often a leader
// succeeds itself.
func reelections(t *testing.T, cfg distlock.Config, run candidate) (count int) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
		defer cancel()
		var server memory.Server
		var candidates sync.WaitGroup
		var last *distlock.Locker // guarded by the lock, like terms and count
		terms := 0
		for range 3 {
			locker, err := server.Locker(cfg)
			require.NoError(t, err)
			candidates.Go(func() {
				_ = run(ctx, locker, func(context.Context) error {
					if last == locker {
						count++
					}
					last = locker
					terms++
					time.Sleep(time.Minute)
					return errors.New("disk full")
				})
			})
		}
		candidates.Wait()
		require.Greater(t, terms, 15)
	})
	return count
}

func TestAnotherCandidateLeadsAfterAFailure(t *testing.T) {
	require.Zero(t, reelections(t, distlock.Config{}, campaign))
	require.Zero(t, reelections(t, distlock.Config{NoWakeups: true}, campaign))
}

// The candidates poll here, because a race with a notification has no certain winner.
func TestWithoutThePauseAFailedLeaderLeadsAgain(t *testing.T) {
	withoutPause := func(ctx context.Context, locker *distlock.Locker, work func(context.Context) error) error {
		for ctx.Err() == nil {
			_ = locker.Lead(ctx, "scheduler", work)
		}
		return ctx.Err()
	}
	require.Positive(t, reelections(t, distlock.Config{NoWakeups: true}, withoutPause))
}

func TestTheLeaderLeadsUntilItsContextEnds(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	locker, err := memory.New(distlock.Config{Trace: &distlock.Trace{Acquired: func(distlock.Event) { cancel() }}})
	require.NoError(t, err)
	require.ErrorIs(t, campaign(ctx, locker, schedule), context.Canceled)
}

func TestTheCampaignEndsWithItsLocker(t *testing.T) {
	locker, err := memory.New(distlock.Config{})
	require.NoError(t, err)
	require.NoError(t, locker.Close())
	require.ErrorIs(t, campaign(t.Context(), locker, schedule), distlock.ErrClosed)
}

func TestAFollowerLearnsOfEachChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		process := func(name string) *distlock.Locker {
			locker, err := server.Locker(distlock.Config{Owner: name})
			require.NoError(t, err)
			return locker
		}
		ctx, cancel := context.WithCancel(t.Context())
		var leaders []string
		var follower sync.WaitGroup
		follower.Go(func() { follow(ctx, process("web-3"), func(leader string) { leaders = append(leaders, leader) }) })
		time.Sleep(time.Second / 2) // the changes fall between the follower's requests

		lead := func(name string, term func()) {
			require.NoError(t, process(name).Lead(ctx, "scheduler", func(context.Context) error {
				time.Sleep(time.Minute)
				term()
				return nil
			}))
		}
		lead("web-1", func() {})
		lead("web-1", func() {})
		lead("web-2", func() {
			server.SetDown(true)
			time.Sleep(3 * time.Second)
			server.SetDown(false)
			time.Sleep(3 * time.Second)
		})
		time.Sleep(3 * time.Second)
		cancel()
		follower.Wait()
		require.Equal(t, []string{"web-1", "web-1", "web-2", "", "web-2", ""}, leaders)
	})
}
