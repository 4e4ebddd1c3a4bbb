//go:build integration

package situations_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
)

const (
	failoverTimeout     = time.Minute // allows for several elections without a winner
	failoverNodeTimeout = 500 * time.Millisecond

	// A Cluster node starts a new election only four seconds after its last one. Before that, it may
	// promote itself with the old votes and epoch, and be demoted at once. The pair takes turns.
	betweenElections = 2 * time.Second
)

// A replicaPair is a master and its only replica, under Sentinels or in a Cluster.
type replicaPair struct {
	master, replica *redistest.Server
	sentinels       redistest.Sentinels // nil in a Cluster
	cluster         *redistest.Cluster  // nil under Sentinels
	connect         func() redis.UniversalClient
}

func startReplicaPair(t *testing.T, topology string) *replicaPair {
	if topology == "Cluster" {
		c := redistest.StartCluster(t, 3, 1, slices.Concat(clusterArgs,
			[]string{"--cluster-node-timeout", "1000", "--cluster-replica-validity-factor", "0"})...)
		c.Replicate(c.Nodes[3], c.Nodes[0])
		c.AwaitReplication()
		return &replicaPair{c.Nodes[0], c.Nodes[3], nil, c, func() redis.UniversalClient { return c.Client(t) }}
	}
	d := startDeployment(t, "plain", true)
	sentinels := redistest.StartSentinels(t, 3, d.masters[0], time.Second)
	await(t, "the Sentinels know the replica", func() bool { return sentinels.Agree(d.masters[0]) })
	d.topology, d.sentinels = topology, sentinels[:1] // clients learn of the others
	connect := func() redis.UniversalClient { return d.clients(t, clientOptions{})[0] }
	return &replicaPair{d.masters[0], d.replicas[0], sentinels, nil, connect}
}

func (p *replicaPair) promoted() bool {
	return p.replica.Reports("replication", "role:master") && p.sentinels.Agree(p.replica)
}

// logOnFailure tells a fault of the servers from one of the locks.
func (p *replicaPair) logOnFailure(t *testing.T) {
	if !t.Failed() {
		return
	}
	for _, s := range []*redistest.Server{p.master, p.replica} {
		c := s.Client()
		t.Log(s.Addr(), c.Info(background, "replication"), c.ClusterNodes(background))
	}
}

// switchOver exchanges the roles as an operator does. With force, a Cluster does not pause its master.
func (p *replicaPair) switchOver(t *testing.T, force bool) {
	server, command := p.replica, []any{"CLUSTER", "FAILOVER"}
	if p.cluster == nil {
		server, command = p.sentinels[0], []any{"SENTINEL", "FAILOVER", redistest.MasterName}
	} else if force {
		command = append(command, "FORCE")
	}
	var accepted time.Time // a failover may be refused or time out
	require.Eventually(t, func() bool {
		due := time.Since(accepted) > 3*time.Second && p.replica.Reports("replication", "role:slave")
		if due && server.Try(command...) == nil {
			accepted = time.Now()
		}
		return p.promoted()
	}, failoverTimeout, 50*time.Millisecond, "the promotion")
	if p.cluster == nil {
		p.master.Follow(p.replica) // the Sentinels would wait for some seconds first
	}
}

// crash kills the master, and restarts it after the promotion. With lag, the replica misses the last
// writes, which hardly ever happens on a loopback interface otherwise.
func (p *replicaPair) crash(t *testing.T, lag bool) {
	if lag {
		defer p.replica.CutReplication(p.master)()
		time.Sleep(3 * failoverNodeTimeout) // so that WAIT answers
	}
	p.master.Kill()
	require.Eventually(t, p.promoted, failoverTimeout, 50*time.Millisecond, "the promotion")
	if p.cluster == nil {
		p.master.RestartAsReplica(p.replica)
	} else {
		p.master.Restart()
	}
}

// A ledger records the leases and the runs of all Lockers.
type ledger struct {
	keys                  atomic.Int64
	owners                sync.Map // the latest handle of each key
	succeeded             sync.Map // the keys for which Once has returned true and nil
	unaudited             sync.Map // for each of the kept keys, the workload that used it
	twoOwners, secondRuns atomic.Int64
}

type workload func(ctx context.Context, l *distlock.Locker, key string) error

func (g *ledger) granted(h *distlock.Handle) {
	if last, ok := g.owners.Swap(h.Key(), h); ok && last.(*distlock.Handle).IsHeld() && h.IsHeld() {
		g.twoOwners.Add(1)
	}
}

// keep takes a lock for the rest of the test.
func (g *ledger) keep(ctx context.Context, l *distlock.Locker, key string) error {
	h, err := l.TryAcquire(ctx, key, distlock.WithTTL(time.Hour))
	if err == nil {
		g.granted(h)
		g.unaudited.Store(key, workload(g.keep))
	}
	return err
}

func (g *ledger) once(ctx context.Context, l *distlock.Locker, key string) error {
	ran, err := l.Once(ctx, key, time.Hour, func(ctx context.Context) error {
		if _, ok := g.succeeded.Load(key); ok && distlock.FromContext(ctx).IsHeld() {
			g.secondRuns.Add(1)
		}
		return nil
	})
	if ran && err == nil {
		g.succeeded.Store(key, true)
		g.unaudited.Store(key, workload(g.once))
	}
	return err
}

// contend takes turns with all other callers at one key.
func (g *ledger) contend(ctx context.Context, l *distlock.Locker, _ string) error {
	h, err := l.WaitForLock(ctx, "contended", testTimeout)
	if err != nil {
		return err
	}
	g.granted(h)
	time.Sleep(5 * time.Millisecond)
	return errors.Join(h.Extend(ctx, 0), h.Release(ctx))
}

// audit asks again for each kept lock and each finished job since the last audit.
func (g *ledger) audit(t *testing.T, l *distlock.Locker) (keys int) {
	var calls errgroup.Group
	calls.SetLimit(16)
	ctx := boundedContext(t)
	for key, work := range maps.Collect(g.unaudited.Range) {
		keys++
		calls.Go(func() error {
			defer g.unaudited.Delete(key)
			if err := whenAvailable(func() error { return work.(workload)(ctx, l, key.(string)) }); !isHeld(err) {
				return err
			}
			return nil
		})
	}
	require.NoError(t, calls.Wait())
	return keys
}

// startLoad runs the workloads until the test ends. awaitProgress waits until each Locker has got new
// locks and run new jobs, and the contended lock has had new owners.
func (g *ledger) startLoad(t *testing.T, lockers ...*distlock.Locker) (awaitProgress func(when string)) {
	var workers sync.WaitGroup
	t.Cleanup(workers.Wait)
	successes := make(map[string]*atomic.Int64)
	start := func(name string, work workload, lockers ...*distlock.Locker) {
		count := new(atomic.Int64)
		successes[name] = count
		for _, l := range lockers {
			workers.Go(func() {
				for ; t.Context().Err() == nil; time.Sleep(20 * time.Millisecond) {
					// The hash tag keeps the keys away from the masters without a replica.
					if work(t.Context(), l, fmt.Sprint("{load}", g.keys.Add(1))) == nil {
						count.Add(1)
					}
				}
			})
		}
	}
	start("turns at the contended lock", g.contend, slices.Repeat(lockers, 2)...) // two cause hand-overs
	for i, l := range lockers {
		start(fmt.Sprint("locks of Locker ", i), g.keep, l)
		start(fmt.Sprint("jobs of Locker ", i), g.once, l)
	}
	return func(when string) {
		goals := make(map[string]int64)
		for name, count := range successes {
			goals[name] = count.Load() + int64(2*len(lockers)) // calls in flight prove nothing
		}
		for name, count := range successes {
			await(t, name+" "+when, func() bool { return count.Load() > goals[name] })
		}
	}
}

func TestMinReplicasKeepsOneOwnerInFailovers(t *testing.T) {
	rounds := tier.Size(1, 20)
	cases := []string{"Sentinel planned", "Sentinel SIGKILL", "Cluster planned", "Cluster SIGKILL"}
	inParallel(t, cases, func(t *testing.T, name string) {
		topology, cause, _ := strings.Cut(name, " ")
		p := startReplicaPair(t, topology)
		connect := func(noPipelining bool) *distlock.Locker {
			return newLocker(t, distlock.Config{
				MinReplicas: 1, NoPipelining: noPipelining,
				TTL: 3 * time.Second, NodeTimeout: failoverNodeTimeout, MaxRetryDelay: 200 * time.Millisecond,
			}, p.connect())
		}
		t.Cleanup(func() { p.logOnFailure(t) })
		var g ledger
		awaitProgress := g.startLoad(t, connect(false), connect(false), connect(true))
		for round := 1; round <= rounds; round++ {
			if round > 1 && name == "Cluster planned" {
				time.Sleep(betweenElections)
			}
			awaitProgress(fmt.Sprint("before failover ", round))
			began := time.Now()
			if cause == "planned" {
				p.switchOver(t, round%2 == 0)
			} else {
				p.crash(t, round%2 == 1)
			}
			p.master, p.replica = p.replica, p.master
			p.master.AwaitReplica()
			awaitProgress(fmt.Sprint("after failover ", round))
			keys := g.audit(t, connect(false))
			summary := fmt.Sprintf("failover %d took %.1fs; %d keys audited, %d with two owners, %d second runs",
				round, time.Since(began).Seconds(), keys, g.twoOwners.Load(), g.secondRuns.Load())
			require.Zero(t, g.twoOwners.Load()+g.secondRuns.Load(), summary)
			t.Log(summary)
		}
	})
}
