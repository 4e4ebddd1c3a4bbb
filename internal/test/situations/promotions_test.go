//go:build integration

package situations_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
)

// This file fails real servers over under Lockers with an empty Config. The explorer has the rules, and
// promotions_long_test.go has all events.

// A failoverTrial is a match on a splitSite. Its holder is on the near side.
type failoverTrial struct {
	*splitSite
	*match
}

func startFailoverTrial(t *testing.T, shape siteShape, prefix string) failoverTrial {
	s := startSplitSite(t, shape)
	m := startMatch(t, prefix,
		func() []redis.UniversalClient { return []redis.UniversalClient{s.connectNear(clientOptions{})} },
		func() []redis.UniversalClient { return []redis.UniversalClient{s.connectFar(s.replicas[0])} })
	return failoverTrial{s, m}
}

// begin starts the event, once the replicas have the leases of the leaders and the holder has heard each Sentinel.
func (f failoverTrial) begin() {
	time.Sleep(tier.Size(time.Second, 3*time.Second))
	f.startTaking()
}

// replace calls promote, and starts a newcomer on the first replica as soon as that is a master. No client of the
// Sentinels could be as quick.
func (f failoverTrial) replace(promote func()) {
	t, heir, challenged := f.t, f.replicas[0], make(chan struct{})
	client := heir.Client()
	var newcomers []redis.UniversalClient
	for range 2 {
		if f.topology == "Cluster" {
			newcomers = append(newcomers, f.connectFar(heir))
		} else {
			newcomers = append(newcomers, heir.Client())
		}
	}
	go func() {
		defer close(challenged)
		for !strings.Contains(client.Info(t.Context(), "replication").Val(), "role:master") {
			if time.Sleep(50 * time.Millisecond); t.Context().Err() != nil {
				return
			}
		}
		f.challenge(func() (next []redis.UniversalClient) {
			next, newcomers = newcomers[:1], newcomers[1:]
			return next
		})
	}()
	promote()
	<-challenged
}

// A failoverEvent is one way in which a master is replaced.
type failoverEvent struct {
	name   string
	happen func(failoverTrial)

	isPlanned   bool // so the leader must keep its lease
	losesLeases bool // in each run, so the control must show two owners
}

func (e failoverEvent) try(f failoverTrial) {
	f.begin()
	e.happen(f)
	f.awaitGrants()
	inControl := f.requireOneOwner()
	if e.isPlanned {
		f.requireLeader()
	}
	require.True(f.t, inControl > 0 || !e.losesLeases, "the control shows no second owner")
}

// plannedFailover is SENTINEL FAILOVER or CLUSTER FAILOVER FORCE.
var plannedFailover = failoverEvent{name: "a planned failover", isPlanned: true, happen: func(f failoverTrial) {
	f.replace(func() { f.promote(false) })
}}

func crashAfter(lag time.Duration) failoverEvent {
	return failoverEvent{name: fmt.Sprint("a crash after ", lag, " of lag"), losesLeases: true, happen: func(f failoverTrial) {
		f.stopReplication()
		time.Sleep(lag)
		f.replace(func() { f.promote(true) })
	}}
}

// partition leaves the holder with the old master. The long run goes on until the leader has a successor.
var partition = failoverEvent{name: "a partition", losesLeases: true, happen: func(f failoverTrial) {
	f.split()
	f.replace(func() { f.promoteAfter(func() {}) })
	if tier.Long {
		f.await("a new leader", f.main.hasNewLeader)
	}
}}

func TestAFailoverGivesNoSecondOwner(t *testing.T) {
	t.Parallel()
	for _, event := range []failoverEvent{plannedFailover, partition} {
		t.Run(event.name, func(t *testing.T) {
			t.Parallel()
			event.try(startFailoverTrial(t, siteShape{topology: "Sentinel", replicas: 1}, ""))
		})
	}
}

// failOverBehindFronts gives each of the nodes a replica and a Front, and replaces all masters after a second of lag.
func failOverBehindFronts(t *testing.T, nodes int, replace func(front *redistest.Front, old, heir *redistest.Server)) {
	masters, replicas := redistest.StartN(t, nodes), redistest.StartN(t, nodes)
	var fronts []*redistest.Front
	for i, master := range masters {
		replicas[i].Follow(master)
		fronts = append(fronts, redistest.NewFront(t, master.Addr()))
	}
	connect := func() (clients []redis.UniversalClient) {
		for _, front := range fronts {
			clients = append(clients, redistest.NewClient(t, front.Addr()))
		}
		return clients
	}
	m := startMatch(t, "", connect, connect)
	m.startTaking()
	for i, master := range masters {
		master.AwaitReplica()
		replicas[i].CutReplication(master)
	}
	time.Sleep(time.Second)
	for i, master := range masters {
		replace(fronts[i], master, replicas[i])
	}
	m.challenge(connect)
	m.awaitGrants()
	require.Positive(t, m.requireOneOwner(), "second owners in the control")
	m.requireLeader()
}

func moveOpenConnections(front *redistest.Front, _, heir *redistest.Server) {
	heir.Do("REPLICAOF", "NO", "ONE")
	front.MoveAll(heir.Addr())
}

func TestAFailoverBehindAProxyThatKeepsItsClientsGivesNoSecondOwner(t *testing.T) {
	t.Parallel()
	failOverBehindFronts(t, 1, moveOpenConnections)
}
