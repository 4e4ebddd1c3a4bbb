//go:build integration

package situations_test

import (
	"errors"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// A master of a Cluster fails, and its replica takes over within a few seconds. From then on
// locks have to work, and a lease that was held has to be renewed before it ends. go-redis
// may ask a frozen master for the slots first, and waits for its ReadTimeout of 3 s each time.
func TestLocksMoveToTheNewMaster(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(*redistest.Server){
		"killed": (*redistest.Server).Kill, "frozen": (*redistest.Server).Freeze,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := redistest.StartCluster(t, 3, 1, "--cluster-node-timeout", "1000")
			master, replica := cluster.Nodes[0], cluster.Nodes[3]
			cluster.Replicate(replica, master)
			// The client never reloads its slots by itself, so the library has to ask for that.
			client := closedAfterCheck(t, redis.NewClusterClient(&redis.ClusterOptions{
				Addrs: []string{master.Addr(), cluster.Nodes[1].Addr()}, ClusterStateReloadInterval: never,
			}))
			l := newLocker(t, distlock.Config{TTL: 30 * time.Second}, client)
			h, err := l.WaitForLock(background, "export", testTimeout, distlock.WithAutoExtend())
			require.NoError(t, err)
			t.Cleanup(func() { _ = h.Release(background) }) // ends the renewals
			released, err := l.WaitForLock(background, "released", testTimeout, distlock.WithTTL(time.Hour))
			require.NoError(t, err)
			cluster.AwaitReplication()

			fail(master)
			before := h.Info().Extensions
			t.Cleanup(master.Thaw)
			cluster.AwaitFailover(replica)
			recovered := time.Now()

			// TryAcquire has no subscription, so it does not notice the failure early.
			await(t, "a new lock", func() bool { return tryOnce(l, "new") == nil })
			err = released.Release(background)
			for errors.Is(err, distlock.ErrUnavailable) && time.Since(recovered) < 2*testTimeout {
				err = released.Release(background)
			}
			if err != nil {
				t.Errorf("release: %v", err)
			}
			for h.IsHeld() && h.Info().Extensions == before { // only the new master can extend it
				time.Sleep(10 * time.Millisecond)
			}
			require.NoError(t, h.Err(), "renewal, %v after the failover", time.Since(recovered))
		})
	}
}
