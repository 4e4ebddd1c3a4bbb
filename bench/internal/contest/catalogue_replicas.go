package contest

import (
	"time"

	"github.com/lilith/distlock/bench/internal/peer"
	"github.com/lilith/distlock/bench/internal/server"
)

// replicas has the recipes for a master with two replicas.
func replicas() []*Workload {
	inMemory := Workload{
		Name: "replicas", Chapter: "A master with two replicas, 1 ms away",
		Title: "A master with two replicas, without persistence",
		About: "One goroutine acquires and releases free locks. " + aboutSteadyNetwork + " The replicas are beside the master.",
		Nodes: 1, Replicas: 2, Network: &aSteadyNetwork, TTL: peer.FailoverGuard,
		Contestants: []peer.Contestant{peer.Distlock, peer.DistlockOneReplica, peer.DistlockGuarded},
		Reference:   peer.DistlockOneReplica.Name,
		Metrics:     withoutAllocs(latencyMetrics), Measure: sequential, Heavy: 3, Turn: counted(4 * time.Millisecond),
	}
	onDisk := inMemory
	onDisk.Name = "replicas-fsync"
	onDisk.Title, onDisk.Servers = "A master with two replicas, with appendfsync always", server.Options{FsyncAlways: true}
	onDisk.Contestants, onDisk.Reference = []peer.Contestant{peer.Distlock, peer.DistlockTwoReplicas}, peer.Distlock.Name
	return []*Workload{&inMemory, &onDisk}
}
