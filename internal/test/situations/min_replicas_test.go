//go:build integration

package situations_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

func replicatedConfig(nodeTimeout time.Duration) distlock.Config {
	return distlock.Config{TTL: time.Hour, NodeTimeout: nodeTimeout, MinReplicas: 1}
}

func TestMinReplicas(t *testing.T) {
	inParallel(t, slices.Concat(commonKinds, []string{"Cluster+pointer"}), func(t *testing.T, kind string) {
		d := startDeployment(t, kind, true)
		t.Run("healthy replicas confirm", func(t *testing.T) {
			requireEachOperation(t, d, replicatedConfig(5*time.Second))
		})
		t.Run("unconfirmed writes do not count", func(t *testing.T) { testUnconfirmedWrites(t, d) })
		t.Run("an unconfirmed hand-over does not count", func(t *testing.T) { testUnconfirmedHandOver(t, d) })
		t.Run("a release does not wait", func(t *testing.T) { testReleaseWithoutReplicas(t, d) })
	})
}

func testUnconfirmedWrites(t *testing.T, d *deployment) {
	cfg := replicatedConfig(200 * time.Millisecond)
	l := d.locker(t, cfg, clientOptions{})
	cfg.NoPipelining = true
	unpipelined := d.locker(t, cfg, clientOptions{})
	mustLock(t, unpipelined, "connected")
	extended, completed := mustLock(t, l, "extended"), mustLock(t, l, "completed")
	until := extended.ValidUntil()
	complete := func() error { return completed.Complete(background, time.Hour) }

	thaw := freeze(t, d.replicas...)
	require.ErrorIs(t, extended.Extend(background, time.Minute), distlock.ErrUnavailable, "a short extension")
	require.ErrorIs(t, extended.Extend(background, 3*time.Hour), distlock.ErrUnavailable, "an extension")
	require.ErrorIs(t, extended.Extend(background, 2*time.Hour), distlock.ErrUnavailable, "within an unconfirmed one")
	require.WithinDuration(t, until, extended.ValidUntil(), time.Minute)
	require.ErrorIs(t, complete(), distlock.ErrUnavailable, "Complete")
	require.ErrorIs(t, complete(), distlock.ErrUnavailable, "a repeated Complete")
	for _, l := range []*distlock.Locker{l, unpipelined} {
		require.ErrorIs(t, tryOnce(l, "granted"), distlock.ErrUnavailable, "a grant")
		await(t, "the grant is cleaned up", func() bool { return copies("granted", d.masters...) == 0 })
		require.ErrorIs(t, whenAvailable(func() error { return tryOnce(l, "extended") }), distlock.ErrHeld)
	}

	thaw()
	require.NoError(t, whenAvailable(complete))
	require.NoError(t, whenAvailable(func() error { return extended.Extend(background, 0) }))
	mustLock(t, l, "granted")
}

func testUnconfirmedHandOver(t *testing.T, d *deployment) {
	cfg := replicatedConfig(300 * time.Millisecond)
	waits := logWaits(&cfg)
	l := d.locker(t, cfg, clientOptions{})
	h := mustLock(t, l, "passed")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	result := waits.startWaiter(ctx, t, l, "passed")
	freeze(t, d.replicas...)
	require.NoError(t, whenAvailable(func() error { return h.Release(ctx) }))
	await(t, "the attempt ends", func() bool { return waits.is("passed", distlock.ErrUnavailable) || len(result) > 0 })
	cancel()
	require.Error(t, <-result, "the waiter has an unconfirmed lock")
	await(t, "the grant is cleaned up", func() bool { return copies("passed", d.masters...) == 0 })
}

// The timeouts are longer than the test, so a release that waits for a replica does not return.
func testReleaseWithoutReplicas(t *testing.T, d *deployment) {
	cfg := replicatedConfig(5 * time.Minute)
	cfg.RetryDelay, cfg.MaxRetryDelay, cfg.NoWakeups = never, never, true
	waits := logWaits(&cfg)
	l := d.locker(t, cfg, clientOptions{ReadTimeout: -1})
	handles := []*distlock.Handle{mustLock(t, l, "alone"), mustLock(t, l, "awaited"), mustLock(t, l, "behind a grant")}
	waiter := waits.startWaiter(t.Context(), t, l, "awaited")
	thaw := freeze(t, d.replicas...)
	for _, h := range handles {
		result := inBackground(func() error { return h.Release(background) })
		await(t, "the release of "+h.Key(), func() bool { return len(result) > 0 })
		require.NoError(t, <-result, h.Key())
	}
	thaw()
	require.NoError(t, <-waiter)
}

func TestALeaseOutlivesAReplicaThatLagsBehindNodeTimeout(t *testing.T) {
	t.Parallel()
	master := redistest.Start(t, "--repl-diskless-sync-delay", "0")
	replication := redistest.NewProxy(t, master.Addr())
	host, port, _ := strings.Cut(replication.Addr(), ":")
	redistest.Start(t, "--replicaof", host, port)
	master.AwaitReplica()

	cfg := distlock.Config{TTL: 9 * time.Second, NodeTimeout: 60 * time.Millisecond, MinReplicas: 1}
	h := mustLock(t, newLocker(t, cfg, master.Client()), "export", distlock.WithAutoExtend())
	replication.Delay(5 * cfg.NodeTimeout)
	requireRenewal(t, h)
}

// WAIT has no key, so it does not follow a redirect. Only the replica of the master that executed
// the script may count. Each call has a new client, which still takes the source for the owner.
func TestMinReplicasFollowsAMovingSlot(t *testing.T) {
	inParallel(t, []string{"moved", "moving, keys moved", "moving, keys not moved"}, func(t *testing.T, stage string) {
		cluster := redistest.StartCluster(t, 2, 2, clusterArgs...)
		source, target := cluster.Nodes[0], cluster.Nodes[1]
		sourceReplica, targetReplica := cluster.Nodes[2], cluster.Nodes[3]
		cluster.Replicate(sourceReplica, source)
		cluster.Replicate(targetReplica, target)
		lock := func(key string) (*distlock.Locker, *distlock.Handle) {
			l := newLocker(t, replicatedConfig(500*time.Millisecond), cluster.Client(t))
			return l, mustLock(t, l, "{slot}"+key)
		}
		granter, _ := lock("granter")
		_, extended := lock("extended")
		_, completed := lock("completed")
		patient := newLocker(t, replicatedConfig(5*time.Second), cluster.Client(t))
		mustLock(t, patient, "{slot}patient")

		move, replicaOfHeld := cluster.StartMove("slot", source, target), targetReplica
		switch stage {
		case "moved":
			move.Finish()
		case "moving, keys moved":
			move.MoveKeys(move.Keys()...)
		default:
			replicaOfHeld = sourceReplica
		}
		require.NoError(t, second(patient.TryAcquire(background, "{slot}confirmed")))
		require.Equal(t, 1, copies("{slot}confirmed", targetReplica))

		for _, c := range []struct {
			name    string
			replica *redistest.Server
			call    func() error
		}{
			{"grant", targetReplica, func() error { return tryOnce(granter, "{slot}new") }},
			{"extension", replicaOfHeld, func() error { return extended.Extend(background, 2*time.Hour) }},
			{"Complete", replicaOfHeld, func() error { return completed.Complete(background, time.Hour) }},
		} {
			thaw := freeze(t, c.replica)
			require.ErrorIs(t, c.call(), distlock.ErrUnavailable, c.name)
			thaw()
			require.NoError(t, whenAvailable(c.call), c.name)
		}
	})
}
