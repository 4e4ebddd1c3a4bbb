package server

import (
	"context"
	"fmt"
	"strings"
	"time"
)

// slots is the number of hash slots of a Redis Cluster.
const slots = 16384

// FormCluster makes the servers the masters of one Redis Cluster, with equal shares of the slots,
// and waits until all accept commands. The servers must have been started with Options.Cluster.
func FormCluster(ctx context.Context, servers []*Server) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for i, s := range servers {
		first, last := i*slots/len(servers), (i+1)*slots/len(servers)-1
		if err := s.admin.ClusterAddSlotsRange(ctx, first, last).Err(); err != nil {
			return fmt.Errorf("assigning slots to %s: %w", s.Addr(), err)
		}
		for _, other := range servers[:i] {
			if err := s.admin.Do(ctx, "cluster", "meet", "127.0.0.1", other.port, other.busPort).Err(); err != nil {
				return fmt.Errorf("introducing %s to %s: %w", s.Addr(), other.Addr(), err)
			}
		}
	}
	for _, s := range servers {
		if err := s.awaitCluster(ctx); err != nil {
			return fmt.Errorf("waiting for %s to join the Cluster: %w", s.Addr(), err)
		}
	}
	return nil
}

// awaitCluster waits until the server knows a master for every slot, or ctx ends.
func (s *Server) awaitCluster(ctx context.Context) error {
	for {
		info, err := s.admin.ClusterInfo(ctx).Result()
		if err != nil || strings.Contains(info, "cluster_state:ok") {
			return err
		}
		time.Sleep(20 * time.Millisecond)
	}
}
