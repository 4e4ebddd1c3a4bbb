package contest

import (
	"fmt"
	"time"

	"github.com/lilith/distlock/bench/internal/peer"
	"github.com/lilith/distlock/bench/internal/server"
)

// aSteadyNetwork has a round trip of 1 ms, as between the machines of a data centre.
var aSteadyNetwork = server.Network{Base: time.Millisecond}

const aboutSteadyNetwork = "The node is behind a proxy that holds each reply until 1 ms after its request."

func onRemote() []peer.Contestant {
	return []peer.Contestant{peer.Distlock, peer.Redislock, peer.Redsync, peer.Rueidislock}
}

func remoteCaller() []*Workload {
	return []*Workload{{
		Name: "remote-1-1", Chapter: "Uncontended, 1 ms away",
		Title: "Uncontended, one node 1 ms away",
		About: "One goroutine acquires and releases free locks, a new key each time. " + aboutSteadyNetwork,
		Nodes: 1, Network: &aSteadyNetwork, Contestants: onRemote(), Reference: peer.Redislock.Name,
		Metrics: withoutAllocs(latencyMetrics), Measure: sequential,
		Heavy: 2, Turn: counted(2500 * time.Microsecond),
	}}
}

func remoteDistinct() []*Workload {
	var all []*Workload
	for _, g := range []int{8, 64} {
		all = append(all, &Workload{
			Name: fmt.Sprintf("remote-1-%d", g), Chapter: "Distinct keys, one node 1 ms away",
			Title: "Distinct keys, one node 1 ms away, " + many(g, "goroutine"),
			About: "Goroutines that share one Locker acquire and release keys of their own, as fast as they can. " +
				aboutSteadyNetwork + " A go-redis client has 10 connections for each core, which limits " +
				"contestants that do not pipeline.",
			Nodes: 1, Network: &aSteadyNetwork, Contestants: onRemote(), Reference: peer.Redislock.Name,
			Metrics: throughputMetrics, Measure: distinctKeys(g), Heavy: 2, Turn: timed,
		})
	}
	return all
}
