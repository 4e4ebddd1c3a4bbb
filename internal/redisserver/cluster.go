package redisserver

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

// Slots is the number of hash slots of a Redis Cluster.
const Slots = 16384

// FormCluster makes servers that run with cluster-enabled the masters of one Redis Cluster, and waits
// until all know each other and accept commands. owner returns the index of a slot's server.
func FormCluster(ctx context.Context, servers []*Server, owner func(slot int) int) error {
	ctx, cancel := context.WithTimeout(ctx, StartTimeout)
	defer cancel()
	slots := make([][]int, len(servers))
	for slot := range Slots {
		slots[owner(slot)] = append(slots[owner(slot)], slot)
	}
	clients := make([]*redis.Client, len(servers))
	for i, s := range servers {
		clients[i] = redis.NewClient(&redis.Options{Addr: s.Addr()})
		defer clients[i].Close()
		var err error
		if len(slots[i]) > 0 {
			err = clients[i].ClusterAddSlots(ctx, slots[i]...).Err() // ADDSLOTSRANGE needs Redis 7
		}
		if err == nil && i > 0 {
			err = clients[0].Do(ctx, "cluster", "meet", "127.0.0.1", s.Port()).Err()
		}
		if err != nil {
			return fmt.Errorf("adding %s to the Cluster: %w", s.Addr(), err)
		}
	}
	allKnown := fmt.Sprintf("cluster_known_nodes:%d\r", len(servers))
	for i, s := range servers {
		for {
			info := clients[i].ClusterInfo(ctx).Val()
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
