//go:build integration

package situations_test

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

func TestACandidateOutlivesAClusterFault(t *testing.T) {
	cases := []string{"redirect loop", "redirect loop+value", "redirect loop+async", "down", "read-only"}
	inParallel(t, cases, func(t *testing.T, name string) {
		fault, wrapper, _ := strings.Cut(name, "+")
		cluster := redistest.StartCluster(t, 2, 0, "--cluster-node-timeout", "1000")
		source, target := cluster.Nodes[0], cluster.Nodes[1]
		var failures atomic.Int64
		l := newLocker(t, distlock.Config{
			NodeTimeout: 2 * time.Second, MaxRetryDelay: 100 * time.Millisecond,
			Trace: &distlock.Trace{Waiting: func(distlock.Event) { failures.Add(1) }},
		}, wrapClient(t, wrapper, cluster.Client(t)))
		mustLock(t, l, "before")

		var repair func()
		switch fault {
		case "redirect loop": // each master takes the other for the owner of the slot
			cluster.StartMove("leader", source, target)
			slot, id := source.Do("CLUSTER", "KEYSLOT", "leader"), target.Do("CLUSTER", "MYID")
			source.Do("CLUSTER", "SETSLOT", slot, "NODE", id)
			repair = func() { target.Do("CLUSTER", "SETSLOT", slot, "NODE", id) }
		case "read-only":
			source.Do("CONFIG", "SET", "cluster-allow-reads-when-down", "yes")
			fallthrough
		case "down":
			repair = freeze(t, target)
			await(t, "the Cluster is down", func() bool { return source.Try("DEL", "leader") != nil })
		}
		failures.Store(0)
		ctx := boundedContext(t)
		result := inBackground(func() error { return l.Lead(ctx, "leader", noWork) })
		await(t, "failed attempts", func() bool { return failures.Load() >= 2 || len(result) > 0 })
		repair()
		require.NoError(t, <-result)
	})
}

// No timeout ends the requests to the hung master, so a request that waits behind them never ends.
func TestAHungMasterDoesNotDelayOtherMasters(t *testing.T) {
	inParallel(t, []string{"Cluster", "Cluster+nested", "Cluster+blocking"}, func(t *testing.T, kind string) {
		cluster := redistest.StartCluster(t, 2, 0, "--cluster-node-timeout", "60000")
		cluster.StartMove("hung", cluster.Nodes[0], cluster.Nodes[1]).Finish()
		d := &deployment{masters: cluster.Nodes[:1]}
		d.topology, d.wrapper, _ = strings.Cut(kind, "+")
		l := d.locker(t, distlock.Config{TTL: time.Hour, NodeTimeout: time.Minute}, clientOptions{ReadTimeout: -1})
		require.NoError(t, errors.Join(tryOnce(l, "{hung}"), tryOnce(l, "{healthy}")))

		thaw := freeze(t, cluster.Nodes[1])
		var hung, healthy errgroup.Group
		for i := range 100 {
			hung.Go(func() error { return tryOnce(l, fmt.Sprint("{hung}", i)) })
			healthy.Go(func() error { return tryOnce(l, fmt.Sprint("{healthy}", i)) })
		}
		result := inBackground(healthy.Wait)
		await(t, "the locks of the healthy master", func() bool { return len(result) > 0 })
		require.NoError(t, <-result)
		thaw()
		require.NoError(t, hung.Wait())
	})
}
