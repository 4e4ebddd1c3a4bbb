//go:build integration

package scenario_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/chaos/report"
)

// Scenarios that no lease can prevent: a holder acts after its lease has ended, because it was
// paused, or because its message was delayed. Each test has two holders in the critical section at
// once, and the resource refuses the late one.

// The first holder pauses for longer than its TTL between check and write. The second acquires and
// writes, and then the first goes on.
func TestAHolderPausedBetweenCheckAndWriteIsRefusedByTheFence(t *testing.T) {
	t.Parallel()
	requireOutcomes(t, setupOf(t, chaos.StartEmbedded, 3, roomy), map[string]report.Outcome{"holder-paused": report.NeedsFencing})
}

// The first holder checks its lease, and its write is delayed on the network.
func TestAWriteDelayedOnTheNetworkIsRefusedByTheFence(t *testing.T) {
	onEachCluster(t, func(t *testing.T, s *fixture) {
		var fenced history.Register
		var unfenced history.Ledger
		network := make(chan func() bool, 1) // has room for one message
		first := obtainAndCheck(t, s.locker(shortLease))
		openFor(t, &fenced, first)
		page := unfenced.Read("k")
		network <- func() bool { // sent while the lease is held, as checked
			unfenced.Put("k", append(page, 1))
			return writeFor(&fenced, first, 1)
		}
		<-first.Done() // the first holder stops as soon as its lease ends
		require.ErrorIs(t, first.Release(context.Background()), distlock.ErrLost)

		second := obtain(t, s.locker(longLease))
		openFor(t, &fenced, second)
		require.True(t, writeFor(&fenced, second, 2))
		unfenced.Put("k", append(unfenced.Read("k"), 2))

		require.True(t, second.IsHeld(), "the message arrives during the second holder's critical section")
		requireOrdered(t, first, second)
		require.False(t, (<-network)(), "the resource refuses the delayed write")
		require.Equal(t, int64(2), openFor(t, &fenced, second))
		require.Equal(t, []int64{2}, unfenced.Lost("k"), "without fencing, the second holder's update is lost")
		require.NoError(t, second.Release(context.Background()))
	}, 3)
}

// The holder is paused after its validity check. The library makes that check at the end of an
// acquisition, so it is paused in the hook that runs right after it.
func TestAHolderPausedAfterTheValidityCheckIsRefusedByTheFence(t *testing.T) {
	onEachCluster(t, func(t *testing.T, s *fixture) {
		var fenced history.Register
		var second *distlock.Handle
		other := s.locker(longLease)
		cfg := shortLease
		cfg.Trace = &distlock.Trace{Acquired: func(distlock.Event) {
			second = obtain(t, other) // takes as long as the first holder's lease: this is the pause
			openFor(t, &fenced, second)
			require.True(t, writeFor(&fenced, second, 2))
		}}
		first := obtain(t, s.locker(cfg)) // no error: the first holder considers itself the holder
		require.True(t, second.IsHeld(), "the second holder holds the lock at the same time")
		requireOrdered(t, first, second)
		require.False(t, writeFor(&fenced, first, 1), "the resource refuses the stale write")
		require.Equal(t, int64(2), openFor(t, &fenced, second))

		require.False(t, first.IsHeld(), "another check shows the first holder that its lease is over")
		require.ErrorIs(t, first.Release(context.Background()), distlock.ErrLost)
		require.NoError(t, second.Release(context.Background()))
	}, 1, 3)
}

// The next holder acquires the lock and reads; the previous holder writes late; the next
// holder writes a result based on what it read. A resource that checks tokens only at writes has
// not seen a newer token when the late write arrives. So the token must be shown before reading.
func TestALateWriteIsRefusedOnceTheNextHolderHasOpenedTheResource(t *testing.T) {
	t.Parallel()
	const before, increment = 10, 1
	for name, opens := range map[string]bool{"opened before reading": true, "read without opening": false} {
		t.Run(name, func(t *testing.T) {
			onEachCluster(t, func(t *testing.T, s *fixture) {
				var fenced history.Register
				late := obtainAndCheck(t, s.locker(shortLease))
				openFor(t, &fenced, late)
				require.True(t, writeFor(&fenced, late, before))
				atLate := openFor(t, &fenced, late)
				// The holder is paused from here: it has read, and not yet written.

				next := obtain(t, s.locker(longLease))
				requireOrdered(t, late, next)
				var atNext int64
				if opens {
					atNext = openFor(t, &fenced, next)
				} else {
					atNext = openFor(t, &fenced, late) // reads without showing its own token
				}
				require.True(t, next.IsHeld(), "the late holder resumes during the critical section of the next")
				applied := writeFor(&fenced, late, atLate+increment)
				require.True(t, writeFor(&fenced, next, atNext+increment))
				require.Equal(t, !opens, applied, "the late write is refused if the next holder has opened the resource")
				require.Equal(t, int64(before+increment), openFor(t, &fenced, next),
					"one of two increments is refused, or lost if the next holder did not open")
				require.True(t, next.IsHeld())
				require.NoError(t, next.Release(context.Background()))
			}, 3)
		})
	}
}
