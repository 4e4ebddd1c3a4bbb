package contest

import (
	"time"

	"github.com/lilith/distlock/bench/internal/peer"
	"github.com/lilith/distlock/bench/internal/server"
)

func hungNode() []*Workload {
	return []*Workload{{
		Name: "hung-1", Chapter: "A faulty node", Title: "Five nodes, 1 of them hung (SIGSTOP)",
		About: "One goroutine acquires and releases free locks, first with healthy nodes, then with the fault. " +
			"Ratios are to the same contestant with healthy nodes.",
		Nodes: 5,
		Phases: []Phase{{Name: "healthy"}, {
			Name:  "hung",
			Enter: func(c *Cluster) error { return c.Servers[0].Suspend() },
			Leave: func(c *Cluster) error { return c.Servers[0].Resume() },
		}},
		Contestants: []peer.Contestant{peer.Distlock, peer.Redsync, peer.RedsyncFailFast, peer.ByHand},
		Metrics:     latencyMetrics, Measure: sequential, Heavy: 3,
		Turn: func(Budget) time.Duration { return 1500 * time.Millisecond },
	}}
}

func fsync() []*Workload {
	return []*Workload{{
		Name: "fsync-1", Chapter: "Writes synced to disk", Title: "Uncontended, one node, writes synced to disk",
		About: "The server uses appendonly yes and appendfsync always, so that it loses no lease when it crashes.",
		Nodes: 1, Servers: server.Options{FsyncAlways: true}, Reference: peer.ByHand.Name,
		Contestants: []peer.Contestant{peer.Distlock, peer.DistlockUnfenced, peer.Redislock, peer.Rueidislock, peer.ByHand},
		Metrics:     latencyMetrics, Measure: sequential, Heavy: 2, Turn: counted(2 * time.Millisecond),
	}}
}
