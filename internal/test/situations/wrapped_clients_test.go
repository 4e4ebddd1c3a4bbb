//go:build integration

package situations_test

import (
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

func TestEachOperationWorksOnAWrappedClient(t *testing.T) {
	onKinds(t, wrappedKinds, func(t *testing.T, d *deployment) {
		requireEachOperation(t, d, patientConfig())
	})
}

// A Ring moves the keys of a dead shard to another one, where the lock is free.
func TestAWrappedRingHasOneOwnerWhenAShardIsDown(t *testing.T) {
	inParallel(t, []string{"value", "pointer", "nested"}, func(t *testing.T, wrapper string) {
		shards := redistest.StartN(t, 2)
		ring := redis.NewRing(&redis.RingOptions{
			Addrs:              map[string]string{"a": shards[0].Addr(), "b": shards[1].Addr()},
			HeartbeatFrequency: 50 * time.Millisecond, DialerRetries: 1,
		})
		t.Cleanup(func() { _ = ring.Close() })
		mustLock(t, newLocker(t, patientConfig(), ring), "job")
		l := newLocker(t, patientConfig(), wrapClient(t, wrapper, ring))
		require.ErrorIs(t, tryOnce(l, "job"), distlock.ErrHeld)
		shards[copies("job", shards[1])].Kill()
		await(t, "the Ring drops the shard", func() bool { return ring.Len() == 1 })
		require.ErrorIs(t, tryOnce(l, "job"), distlock.ErrUnavailable)
	})
}
