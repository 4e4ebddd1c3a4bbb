package contest

import (
	"fmt"
	"time"

	"github.com/lilith/distlock/bench/internal/peer"
)

var contentionMetrics = []Metric{
	{Name: SectionTime, Ratio: true},
	{Name: PerSection, Unit: Count},
	{Name: Fairness, Unit: Count, More: true},
	{Name: MeanWait},
	{Name: LongestWait},
	{Name: WaitSpread, Unit: Count},
}

func contended() []*Workload {
	var all []*Workload
	for _, c := range []struct{ nodes, workers, lockers int }{{1, 8, 8}, {1, 32, 32}, {5, 32, 1}, {5, 32, 32}} {
		contestants := []peer.Contestant{
			peer.Queued, peer.Distlock, peer.Redislock, peer.RedislockExponential, peer.Redsync, peer.Rueidislock,
		}
		if c.nodes > 1 {
			contestants = []peer.Contestant{
				peer.Queued, peer.Distlock, peer.Redsync, peer.RedsyncEager, peer.RedsyncFailFast,
			}
		}
		name, has := "one", "that share one Locker"
		if c.lockers > 1 {
			name, has = "each", "with a Locker each"
		}
		all = append(all, &Workload{
			Name:    fmt.Sprintf("contended-%d-%d-%s", c.nodes, c.workers, name),
			Chapter: "One key, " + nodes(c.nodes),
			Title:   fmt.Sprintf("One key, %s, %d workers %s", nodes(c.nodes), c.workers, has),
			About:   "Each worker acquires the key, holds it for 1 ms, releases it and pauses for 4 ms.",
			Nodes:   c.nodes, Lockers: c.lockers, Contestants: contestants, Reference: peer.Queued.Name,
			Metrics: contentionMetrics, Measure: contendedKey(c.workers),
			Heavy: 4, Turn: sections(4 * time.Millisecond),
		})
	}
	return all
}

// memory returns a workload without a reference: memory does not depend on the machine's speed.
func memory() []*Workload {
	return []*Workload{{
		Name: "held-1", Chapter: "Memory", Title: "Memory of each held lock, one node",
		About: "One Locker holds many locks at once. The figures are the memory of each, including stacks.",
		Nodes: 1, TTL: 2 * time.Minute,
		Contestants: []peer.Contestant{peer.Distlock, peer.Redislock, peer.Redsync, peer.Rueidislock},
		Metrics:     []Metric{{Name: BytesEach, Unit: Bytes}, {Name: GoroutinesEach, Unit: Count}},
		Measure:     heldMemory, Heavy: 5, Turn: perLock(80 * time.Microsecond),
	}}
}
