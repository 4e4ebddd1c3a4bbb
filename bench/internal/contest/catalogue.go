package contest

import (
	"fmt"
	"time"

	"github.com/lilith/distlock/bench/internal/peer"
	"github.com/lilith/distlock/bench/internal/server"
)

// Catalogue returns all workloads in the order of the report.
func Catalogue() []*Workload {
	var all []*Workload
	for _, part := range [][]*Workload{
		uncontended(), remoteCaller(), network(), distinct(), remoteDistinct(),
		redisCluster(), contended(), hungNode(), outages(), overloads(), fsync(), replicas(), memory(), renewal(),
	} {
		all = append(all, part...)
	}
	return all
}

// latencyMetrics are the metrics of sequential.
var latencyMetrics = []Metric{
	{Name: Pair, Ratio: true},
	{Name: AcquireP50, Ratio: true},
	{Name: AcquireP99},
	{Name: ReleaseP50, Ratio: true},
	{Name: ReleaseP99},
	{Name: Allocs, Unit: Count},
	{Name: Failures, Unit: Count},
}

// withoutAllocs removes the allocations. Use it if a proxy in this process allocates too.
func withoutAllocs(metrics []Metric) []Metric {
	var kept []Metric
	for _, m := range metrics {
		if m.Name != Allocs {
			kept = append(kept, m)
		}
	}
	return kept
}

// onOne and onMany return the contestants for workloads without contention.
func onOne() []peer.Contestant {
	return []peer.Contestant{
		peer.Distlock, peer.DistlockUnfenced, peer.Redislock, peer.Rueidislock, peer.Redsync,
		peer.ByHand, peer.ScriptsByHand, peer.UnfencedByHand, peer.AutoPipelined,
	}
}

func onMany() []peer.Contestant {
	return []peer.Contestant{
		peer.Distlock, peer.DistlockUnfenced, peer.Redsync, peer.RedsyncFailFast,
		peer.ByHand, peer.ScriptsByHand, peer.AutoPipelined,
	}
}

func nodes(n int) string {
	if n == 1 {
		return "one node"
	}
	names := map[int]string{3: "three", 5: "five"}
	return names[n] + " nodes"
}

// many returns a number with a noun.
func many(n int, thing string) string {
	if n == 1 {
		return "1 " + thing
	}
	return fmt.Sprintf("%d %ss", n, thing)
}

func uncontended() []*Workload {
	var all []*Workload
	for _, n := range []int{1, 5} {
		contestants := append(onMany(), peer.WaitAll)
		if n == 1 {
			contestants = onOne()
		}
		all = append(all, &Workload{
			Name: fmt.Sprintf("uncontended-%d", n), Chapter: "Uncontended", Title: "Uncontended, " + nodes(n),
			About: "One goroutine acquires and releases free locks, one after the other, over the loopback interface.",
			Nodes: n, Contestants: contestants, Reference: peer.ByHand.Name,
			Metrics: latencyMetrics, Measure: sequential,
			Turn: counted(time.Duration(n) * 100 * time.Microsecond),
		})
	}
	return all
}

// aRealNetwork has a latency of 1 ms. Some replies take much longer, as after a lost packet.
var aRealNetwork = server.Network{Base: time.Millisecond, Tail: 20 * time.Millisecond, TailPart: 0.05}

func network() []*Workload {
	return []*Workload{{
		Name: "network-5", Chapter: "A network with a long tail",
		Title: "Uncontended, five nodes, each 1 ms away with a long tail",
		About: "Each node is behind a proxy that delays replies by 1 ms, and one in twenty by another 20 ms. " +
			"The lower bound, \"" + BestOfDraws + "\", is computed from the real delays of the proxies: the time of the reply that completes a majority. No client can be faster.",
		Nodes: 5, Network: &aRealNetwork, Reference: BestOfDraws,
		Contestants: []peer.Contestant{
			peer.Distlock, peer.DistlockUnfenced, peer.Redsync, peer.RedsyncFailFast,
			peer.ByHand, peer.WaitAll,
		},
		Metrics: []Metric{
			{Name: Pair, Ratio: true},
			{Name: AcquireP50, Ratio: true},
			{Name: AcquireP99, Ratio: true},
			{Name: ReleaseP50, Ratio: true},
			{Name: ReleaseP99, Ratio: true},
			{Name: Failures, Unit: Count},
		},
		Measure: sequential, Heavy: 2, Turn: counted(3500 * time.Microsecond),
		Draw: Drawings{Latency: true},
	}}
}

// throughputMetrics are the metrics of distinctKeys.
var throughputMetrics = []Metric{
	{Name: Rate, Unit: PerSecond, Ratio: true, More: true},
	{Name: LockP50},
	{Name: LockP99},
	{Name: Failures, Unit: Count},
}

func distinct() []*Workload {
	var all []*Workload
	for _, n := range []int{1, 5} {
		contestants := []peer.Contestant{
			peer.Distlock, peer.DistlockUnfenced, peer.Redislock, peer.Rueidislock, peer.ByHand, peer.AutoPipelined, peer.AutoPipelinedScripts,
		}
		reference, curve := peer.Redislock.Name, "Locks a second by goroutines, one node"
		goroutines := []int{1, 2, 8, 64, 512}
		if n > 1 {
			contestants = []peer.Contestant{
				peer.Distlock, peer.DistlockUnfenced, peer.Redsync, peer.RedsyncFailFast,
				peer.ByHand, peer.WaitAll, peer.AutoPipelined, peer.AutoPipelinedScripts,
			}
			reference, curve, goroutines = peer.Redsync.Name, "", []int{1, 8, 64}
		}
		for _, g := range goroutines {
			all = append(all, &Workload{
				Name: fmt.Sprintf("distinct-%d-%d", n, g), Chapter: "Distinct keys, " + nodes(n),
				Title: "Distinct keys, " + nodes(n) + ", " + many(g, "goroutine"),
				About: "Goroutines that share one Locker acquire and release keys of their own, as fast as they can.",
				Nodes: n, Contestants: contestants, Reference: reference,
				Metrics: throughputMetrics, Measure: distinctKeys(g), Heavy: 2, Turn: timed,
				Series: Point{Curve: curve, Axis: "goroutines", X: float64(g)},
			})
		}
	}
	return all
}

func redisCluster() []*Workload {
	return []*Workload{{
		Name: "cluster-3-64", Chapter: "Distinct keys, Redis Cluster",
		Title: "Distinct keys, a Cluster of three masters, 64 goroutines",
		About: "Goroutines that share one Locker and one go-redis ClusterClient acquire and release keys of " +
			"their own, as fast as they can. Each lock is on one master; there are no replicas.",
		Nodes: 3, Servers: server.Options{Cluster: true}, Reference: peer.Redislock.Name,
		Contestants: []peer.Contestant{
			peer.Distlock, peer.DistlockUnfenced, peer.Redislock, peer.Redsync, peer.ByHand, peer.AutoPipelined,
		},
		Metrics: throughputMetrics, Measure: distinctKeys(64), Heavy: 2, Turn: timed,
	}}
}

func renewal() []*Workload {
	return []*Workload{{
		Name: "renewed-5", Chapter: "Renewed leases", Title: "Renewed leases, five nodes",
		About: "One Locker holds 10,000 leases of 10 s (with --quick, 1,000 of 1 s) for one TTL, and extends each " +
			"three times. Cores are the CPU time of the client, without the servers, divided by the elapsed time.",
		Nodes: 5, Contestants: []peer.Contestant{peer.Distlock},
		Metrics: []Metric{{Name: Cores, Unit: Count}, {Name: Lost, Unit: Count}, {Name: BytesEach, Unit: Bytes}},
		Measure: renewedLeases, Heavy: 5,
		Turn: func(b Budget) time.Duration { return b.Lease + perLock(200*time.Microsecond)(b) },
	}}
}
