//go:build integration

package server_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/internal/test/tier"
	"github.com/lilith/distlock/redlock"
)

func TestAllKindsOnEmbeddedNodes(t *testing.T) {
	t.Parallel()
	c, err := chaos.StartEmbedded(3, chaos.ClusterOptions{TLS: true})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	requireHealing(t, c)
}

func TestAllKindsOnProcesses(t *testing.T) {
	t.Parallel()
	tier.RequireRedis(t)
	c, err := chaos.StartProcesses(3, chaos.ClusterOptions{TLS: true})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	requireHealing(t, c)
}

// requireHealing injects and heals a fault of each kind for nodes while a lock is held. It then requires
// that the lock can be acquired.
func requireHealing(t *testing.T, c *chaos.Cluster) {
	locker, err := redlock.New(c.Dial(), distlock.Config{TTL: 400 * time.Millisecond, MaxRetries: distlock.RetryForever, MaxRetryDelay: 50 * time.Millisecond})
	require.NoError(t, err)
	defer locker.Close()
	rec := chaos.NewRecorder()
	random := rand.New(rand.NewPCG(1, 2))
	for _, k := range chaos.Kinds() {
		f := k.New(random, 3, 0, 200*time.Millisecond)
		if f == nil {
			continue // a fault of a client
		}
		h, heal := injectWhileHeld(t, locker, f, c, rec)
		err := h.Extend(t.Context(), 0)
		if err != nil && !errors.Is(err, distlock.ErrLost) && !errors.Is(err, distlock.ErrReleased) {
			require.True(t, errors.Is(err, distlock.ErrUnavailable) || errors.Is(err, distlock.ErrRejected), "%v: %v", f, err)
		}
		require.NoError(t, heal(), "%v", f)
		_ = h.Release(t.Context()) // the lease is usually lost
	}
	require.Eventually(t, func() bool { // on a busy machine the lease may expire before the release
		h, err := locker.WaitForLock(t.Context(), "k", 30*time.Second)
		return err == nil && h.Release(t.Context()) == nil
	}, time.Minute, time.Millisecond)
}

// injectWhileHeld injects f while a lock is held. It retries, because on a busy machine the lease may
// expire first, and some faults need a held lock.
func injectWhileHeld(t *testing.T, locker *distlock.Locker, f chaos.Fault, c *chaos.Cluster, rec *chaos.Recorder) (*distlock.Handle, func() error) {
	for try := 1; ; try++ {
		h, err := locker.WaitForLock(t.Context(), "k", 30*time.Second)
		require.NoError(t, err, "before %v", f)
		if u, ok := f.(chaos.Usurp); ok && !u.Overwrite {
			if err := h.Release(t.Context()); err != nil {
				require.Less(t, try, 20, "%v: %v", f, err)
				continue
			}
		}
		aimed, ok := f.(chaos.Aimed)
		if e, evicts := f.(chaos.Evict); evicts { // The other nodes may have granted the lock before this one has any key.
			aimed, ok = chaos.DeleteLock{Node: e.Node}, true
		}
		if ok {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			_ = aimed.Aim(ctx, c)
			cancel()
		}
		heal, err := chaos.Inject(t.Context(), f, c, rec)
		if err == nil {
			return h, heal
		}
		require.True(t, ok && try < 20, "%v: %v", f, err)
		_ = h.Release(t.Context()) // the lease is usually lost
	}
}
