package situations_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// A master of a Cluster fails, and its replica takes over within a few seconds. From then on
// locks have to work, and a lease that was held has to be renewed before it ends. go-redis
// may ask a frozen master for the slots first, and waits for its ReadTimeout of 3 s each time.
func TestLocksMoveToTheNewMaster(t *testing.T) {
	redistest.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct {
		fail  func(*redistest.Server)
		bound time.Duration
	}{
		"killed": {(*redistest.Server).Kill, 5 * time.Second},
		"frozen": {(*redistest.Server).Freeze, testTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := redistest.StartCluster(t, 3, 1, "--cluster-node-timeout", "1000")
			master, replica := cluster.Nodes[0], cluster.Nodes[3]
			cluster.Replicate(replica, master)
			l := newLocker(t, distlock.Config{TTL: 30 * time.Second}, cluster.Client(t))
			h, err := l.WaitForLock(background, "export", testTimeout, distlock.WithAutoExtend())
			require.NoError(t, err)
			t.Cleanup(func() { _ = h.Release(background) }) // ends the renewals
			released, err := l.WaitForLock(background, "released", testTimeout, distlock.WithTTL(time.Hour))
			require.NoError(t, err)
			cluster.AwaitReplication()

			c.fail(master)
			before := h.Info().Extensions
			t.Cleanup(master.Thaw)
			cluster.AwaitFailover(replica)
			recovered := time.Now()

			// TryAcquire has no subscription, so it does not notice the failure early.
			err = tryOnce(l, "new")
			for err != nil && time.Since(recovered) < c.bound {
				err = tryOnce(l, "new")
			}
			if err != nil {
				t.Errorf("a new lock, within %v after the failover: %v", c.bound, err)
			}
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
