//go:build integration && long

package situations_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
)

// This file has faults that replace no master, and must therefore cost nothing.

// faultTime is more than twice what a verdict on a master takes.
const faultTime = 9 * time.Second

// A bystander is a program on the near side of a site. One of its processes holds leases, and takes five more a second. Each second,
// a new process takes one lock.
type bystander struct {
	*splitSite
	connect func() redis.UniversalClient // for a new process
	steady  *distlock.Locker

	patience time.Duration // of each call
	calls    sync.WaitGroup
	mu       sync.Mutex
	keys     int
	held     []*distlock.Handle
	failures []string
	slowest  time.Duration
}

func startBystander(s *splitSite, o clientOptions) *bystander {
	b := &bystander{splitSite: s, patience: time.Second}
	b.connect = func() redis.UniversalClient { return s.connectNear(o) }
	b.steady = newLocker(s.t, distlock.Config{}, b.connect())
	b.held = append(b.held, mustLock(s.t, b.steady, "job:leader", distlock.WithAutoExtend()))
	return b
}

// works keeps the program busy for d.
func (b *bystander) works(d time.Duration) {
	defer b.calls.Wait()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
		b.keys++
		key := fmt.Sprint("job:", b.keys)
		b.calls.Go(func() {
			b.call("the steady process", func(ctx context.Context) error {
				h, err := b.steady.TryAcquire(ctx, key, distlock.WithTTL(time.Hour))
				if err == nil {
					b.mu.Lock()
					defer b.mu.Unlock()
					b.held = append(b.held, h)
				}
				return err
			})
		})
		if b.keys%5 == 0 {
			l := newLocker(b.t, distlock.Config{}, b.connect())
			b.calls.Go(func() {
				b.call("a new process", func(ctx context.Context) error { return l.Do(ctx, key+"-once", noWork, distlock.WithWait(0)) })
				_ = l.Close()
			})
		}
	}
}

func (b *bystander) call(who string, do func(context.Context) error) {
	ctx, cancel := context.WithTimeout(background, b.patience)
	defer cancel()
	began := time.Now()
	err := do(ctx)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.slowest = max(b.slowest, time.Since(began)); err != nil {
		b.failures = append(b.failures, fmt.Sprintf("%s at %s: %v\n", who, began.Format("04:05.0"), err))
	}
}

func (b *bystander) requireNoHarm() {
	b.t.Logf("%d leases; the slowest call took %v", len(b.held), b.slowest)
	require.Empty(b.t, b.failures, "failed calls")
	for _, h := range b.held {
		require.NoError(b.t, h.Extend(background, 0))
		require.NoError(b.t, h.Release(background))
	}
}

func (b *bystander) replicaDies() {
	b.replicas[0].Kill()
	b.works(faultTime)
}

func (b *bystander) replicaHangs() {
	defer freeze(b.t, b.replicas[0])()
	b.works(faultTime)
}

// replicaLoads restarts the replica, which then needs ten seconds for the master's data.
func (b *bystander) replicaLoads() {
	replica, ballast := b.replicas[0], []any{"MSET"}
	for i := range 200 {
		ballast = append(ballast, fmt.Sprint(trialPrefix, "ballast-", i), strings.Repeat("x", 2000))
	}
	b.first.Do("CONFIG", "SET", "rdbcompression", "no", "repl-backlog-size", "16kb") // too small for a partial resync
	b.first.Do(ballast...)
	replica.Configure("key-load-delay", "50000")
	replica.Configure("loading-process-events-interval-bytes", "1024")
	b.restartReplica()
	b.await("the replica loads", func() bool { return replica.Reports("persistence", "\nloading:1") })
	b.works(faultTime)
}

func (b *bystander) restartReplica() {
	restartAll(0, b.replicas[0])
	if b.topology != "Cluster" {
		b.follow(b.replicas[0])
	}
}

// sentinelsRestart lets new processes connect to the master itself, because no client gets past dead Sentinels.
func (b *bystander) sentinelsRestart() {
	bySentinels := b.connect
	b.connect = func() redis.UniversalClient { return b.first.Client() }
	for _, sentinel := range b.sentinels {
		sentinel.Kill()
	}
	b.works(faultTime)
	for _, sentinel := range b.sentinels {
		sentinel.Restart()
	}
	b.connect = bySentinels
}

// masterStalls makes no call meanwhile, because none could succeed.
func (b *bystander) masterStalls() {
	defer freeze(b.t, b.first)()
	time.Sleep(6 * time.Second)
}

func harmlessShape(topology string) siteShape {
	return siteShape{topology: topology, replicas: 1, nodeTimeout: 15 * time.Second}
}

func TestAFaultThatReplacesNoMasterCostsNoLeaseAndFailsNoCall(t *testing.T) {
	for _, topology := range []string{"Sentinel", "Cluster"} {
		try := func(name string, roundTrip time.Duration, fault func(*bystander)) {
			t.Run(topology+"/"+name, func(t *testing.T) {
				t.Parallel()
				shape := harmlessShape(topology)
				shape.roundTrip = roundTrip
				b := startBystander(startSplitSite(t, shape), clientOptions{})
				time.Sleep(3 * time.Second) // A new server pauses each process at first.
				b.works(2 * time.Second)
				fault(b)
				b.works(4 * time.Second)
				b.requireNoHarm()
			})
		}
		try("the replica dies", 0, (*bystander).replicaDies)
		try("the replica hangs", 0, (*bystander).replicaHangs)
		try("the replica loads", 0, (*bystander).replicaLoads)
		try("the replica is 80 ms away", 80*time.Millisecond, func(b *bystander) { b.works(faultTime) })
		try("the master stalls", 0, (*bystander).masterStalls)
		if topology == "Sentinel" {
			try("all Sentinels restart", 0, (*bystander).sentinelsRestart)
		}
	}
}

// A hung replica makes the Locker use each of these permissions, and a failover makes it use the marker.
func TestAUserWhoLacksAPermissionOfTheRecoveryGetsLocks(t *testing.T) {
	for _, c := range []struct{ topology, lacks, rules string }{
		{"Sentinel", "PSUBSCRIBE", "~* &* -psubscribe"},
		{"Sentinel", "PUBSUB NUMSUB", "~* &* -pubsub|numsub"},
		{"Sentinel", "the channel", "~* &distlock:wake:*"},
		{"Sentinel", "CLIENT LIST", "~* &* -client|list"},
		{"Sentinel", "the marker", "~*[^n] &*"}, // Only the marker's name ends in that letter.
		{"Sentinel", "INFO", "~* &* -info"},
		{"Cluster", "CLUSTER NODES", "~* &* -cluster|nodes"},
		{"Cluster", "the marker", "~*[^n] &*"},
		{"Cluster", "INFO", "~* &* -info"},
	} {
		t.Run(c.topology+"/"+c.lacks, func(t *testing.T) {
			t.Parallel()
			shape := harmlessShape(c.topology)
			shape.args = slices.Concat([]string{"--user", "app", "on", ">secret", "+@all"}, strings.Fields(c.rules))
			b := startBystander(startSplitSite(t, shape), clientOptions{Username: "app", Password: "secret"})
			time.Sleep(3 * time.Second)
			b.works(2 * time.Second)
			b.replicaHangs()
			b.requireNoHarm()

			b.awaitReplicas()
			b.promote(false)
			for _, l := range []*distlock.Locker{b.steady, newLocker(t, distlock.Config{}, b.connect())} {
				require.NoError(t, whenAvailable(func() error { return tryOnce(l, "job:afterwards") }))
			}
		})
	}
}
