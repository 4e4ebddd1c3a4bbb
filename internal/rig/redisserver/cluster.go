package redisserver

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Slots is the number of hash slots of a Redis Cluster.
const Slots = 16384

// FormCluster makes servers that run with cluster-enabled the masters of one Redis Cluster, and waits
// until all know each other and accept commands. owner returns the index of a slot's server.
func FormCluster(ctx context.Context, servers []*Server, owner func(slot int) int) error {
	ctx, cancel := context.WithTimeout(ctx, StartTimeout)
	defer cancel()
	slots := make([][]string, len(servers))
	for slot := range Slots {
		slots[owner(slot)] = append(slots[owner(slot)], strconv.Itoa(slot))
	}
	for i, s := range servers {
		// Masters with equal epochs settle that only later. If one has become the other's replica by then, CLUSTER FAILOVER
		// TAKEOVER may keep the epoch, and the old master may win the slots back.
		_, err := s.ask(StartTimeout, "cluster", "set-config-epoch", strconv.Itoa(i+1))
		if err == nil && len(slots[i]) > 0 { // ADDSLOTSRANGE needs Redis 7
			_, err = s.ask(StartTimeout, append([]string{"cluster", "addslots"}, slots[i]...)...)
		}
		if err == nil && i > 0 {
			_, err = servers[0].ask(StartTimeout, "cluster", "meet", "127.0.0.1", strconv.Itoa(s.Port()))
		}
		if err != nil {
			return fmt.Errorf("adding %s to the Cluster: %w", s.Addr(), err)
		}
	}
	allKnown := fmt.Sprintf("cluster_known_nodes:%d\r", len(servers))
	for _, s := range servers {
		for {
			info, _ := s.ask(time.Second, "cluster", "info") // after an error, ask again
			if strings.Contains(info, "cluster_state:ok") && strings.Contains(info, allKnown) {
				break
			}
			if ctx.Err() != nil {
				return fmt.Errorf("waiting for %s to join the Cluster: %w", s.Addr(), ctx.Err())
			}
			time.Sleep(5 * time.Millisecond)
		}
	}
	return nil
}
