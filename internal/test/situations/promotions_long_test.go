//go:build integration && long

package situations_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/test/redistest"
)

// runEvent tries an event in parallel with others. -count repeats it.
func runEvent(t *testing.T, name string, shape siteShape, prefix string, event failoverEvent) {
	t.Run(name+"/"+event.name, func(t *testing.T) {
		t.Parallel()
		event.try(startFailoverTrial(t, shape, prefix))
	})
}

func TestTenFailoversOfEachKindBySentinelsGiveNoSecondOwner(t *testing.T) {
	for run := 1; run <= 10; run++ {
		for replicas := 1; replicas <= 2; replicas++ {
			name, shape := fmt.Sprintf("run %d/replicas %d", run, replicas), siteShape{topology: "Sentinel", replicas: replicas}
			for _, event := range []failoverEvent{partition, crashAfter(8 * time.Second), crashAfter(time.Second), plannedFailover} {
				runEvent(t, name, shape, "", event)
			}
			event := partition
			shape.nearSentinel, event.name = true, "a partition with one Sentinel"
			runEvent(t, name, shape, "", event)
		}
	}
}

// orderlyFailover is CLUSTER FAILOVER, in which the master waits for the replica.
var orderlyFailover = failoverEvent{name: "an orderly failover", isPlanned: true, happen: func(f failoverTrial) {
	f.replace(func() {
		f.replicas[0].Do("CLUSTER", "FAILOVER")
		f.await("the promotion", func() bool { return f.replicas[0].Reports("replication", "role:master") })
	})
}}

var forcedFailoverWithLag = failoverEvent{name: "a forced failover with lag", isPlanned: true, losesLeases: true, happen: func(f failoverTrial) {
	f.stopReplication()
	time.Sleep(time.Second)
	plannedFailover.happen(f)
}}

// failback returns to the first master, either within the pause of the second one or after it.
func failback(waitsForGrants bool) failoverEvent {
	name := map[bool]string{false: "a failback at once", true: "a failback"}[waitsForGrants]
	return failoverEvent{name: name, isPlanned: true, happen: func(f failoverTrial) {
		plannedFailover.happen(f)
		if waitsForGrants {
			f.awaitGrants()
		}
		f.rejoin()
		time.Sleep(1500 * time.Millisecond) // A process cannot miss a replica that it has never seen.
		plannedFailover.happen(f)
	}}
}

func TestAFailoverInAClusterGivesNoSecondOwner(t *testing.T) {
	for name, prefix := range map[string]string{"no prefix": "", "a hash tag": trialPrefix} {
		shape := siteShape{topology: "Cluster", replicas: 1, nodeTimeout: 2 * time.Second}
		for _, event := range []failoverEvent{
			partition, orderlyFailover, plannedFailover, forcedFailoverWithLag,
			crashAfter(time.Second), crashAfter(8 * time.Second), failback(true),
		} {
			runEvent(t, name+"/node timeout 2s", shape, prefix, event)
		}
		for _, shape.nodeTimeout = range []time.Duration{5 * time.Second, 15 * time.Second} {
			runEvent(t, fmt.Sprint(name, "/node timeout ", shape.nodeTimeout), shape, prefix, partition)
		}
	}
}

func TestAFailbackBySentinelsGivesNoSecondOwner(t *testing.T) {
	t.Parallel()
	for _, waitsForGrants := range []bool{false, true} {
		runEvent(t, "one replica", siteShape{topology: "Sentinel", replicas: 1}, "", failback(waitsForGrants))
	}
}

// The promoted master refuses all writes until the old one is back as its replica, which takes longer than a pause.
func TestAPromotedMasterThatWaitsForAReplicaGivesNoSecondOwner(t *testing.T) {
	t.Parallel()
	shape := siteShape{topology: "Sentinel", replicas: 1}
	runEvent(t, "one replica", shape, "", failoverEvent{name: "a crash with lag", happen: func(f failoverTrial) {
		f.replicas[0].Configure("min-replicas-to-write", "1")
		crashAfter(time.Second).happen(f)
		time.Sleep(6 * time.Second)
		f.first.RestartAsReplica(f.masters[0])
	}})
}

// Only the hellos on the old master tell the holder of the successor, until the Sentinels reconfigure that master.
func TestAProxyThatLeavesConnectionsWithTheOldMasterGivesNoSecondOwner(t *testing.T) {
	t.Parallel()
	for replicas := 1; replicas <= 2; replicas++ {
		t.Run(fmt.Sprint("replicas ", replicas), func(t *testing.T) {
			t.Parallel()
			s := startSplitSite(t, siteShape{topology: "Sentinel", replicas: replicas})
			front, heir := redistest.NewFront(t, s.first.Addr()), s.replicas[0]
			connect := func() []redis.UniversalClient { return []redis.UniversalClient{redistest.NewClient(t, front.Addr())} }
			f := failoverTrial{s, startMatch(t, "", connect, connect)}
			failoverEvent{isPlanned: true, losesLeases: true, happen: func(f failoverTrial) {
				plannedFailover.happen(f)
				front.MoveNew(heir.Addr())
				f.await("the old master is a replica", func() bool { return s.first.Reports("replication", "role:slave") })
			}}.try(f)
		})
	}
}

func TestAFailoverOfEachNodeOfAQuorumGivesNoSecondOwner(t *testing.T) {
	t.Parallel()
	for name, replace := range map[string]func(*redistest.Front, *redistest.Server, *redistest.Server){
		"the connections move": moveOpenConnections,
		"the masters crash": func(front *redistest.Front, old, heir *redistest.Server) {
			old.Kill()
			heir.Do("REPLICAOF", "NO", "ONE")
			front.MoveNew(heir.Addr())
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			failOverBehindFronts(t, 3, replace)
		})
	}
}
