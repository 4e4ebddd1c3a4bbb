package transport

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/scripts"
)

// Masters implements [Topology].
func (t *topology) Masters(ctx context.Context) ([]Server, error) {
	switch inner := t.inner.(type) {
	case *redis.Client:
		return []Server{server{inner}}, nil
	case *redis.Ring:
		return shardsOf(inner)
	case *redis.ClusterClient:
		return mastersOf(ctx, inner)
	}
	return nil, errors.New("the servers behind the client are not known")
}

func shardsOf(ring *redis.Ring) ([]Server, error) {
	var up []Server
	for _, shard := range ring.GetShardClients() {
		up = append(up, server{shard})
	}
	addrs := ring.Options().Addrs
	if len(up) >= len(addrs) {
		return up, nil
	}
	down := slices.DeleteFunc(slices.Sorted(maps.Values(addrs)), func(addr string) bool {
		return slices.ContainsFunc(up, func(s Server) bool { return s.Addr() == addr })
	})
	return nil, fmt.Errorf("shards of the Ring are down: %v", withoutLogins(down))
}

// mastersOf returns the masters that own slots, and those without slots that are online: they may
// be importing their first one. A failed master that was replaced stays in the Cluster without slots.
func mastersOf(ctx context.Context, cluster *redis.ClusterClient) ([]Server, error) {
	declared, err := collect(ctx, cluster.ForEachMaster)
	if err != nil {
		return nil, err
	}
	masters := make(map[Server]bool)
	for _, key := range scripts.SlotKeys() {
		master, err := cluster.MasterForKey(ctx, key)
		if err != nil {
			return nil, err
		}
		masters[server{master}] = true
	}
	if slotless := slices.DeleteFunc(declared, func(s Server) bool { return masters[s] }); len(slotless) > 0 {
		online, err := collect(ctx, cluster.ForEachShard)
		if err != nil {
			return nil, err
		}
		for _, master := range slotless {
			if slices.Contains(online, master) {
				masters[master] = true
			}
		}
	}
	return slices.Collect(maps.Keys(masters)), nil
}

// ReplicasOf implements [Topology]. go-redis picks one at random each time, or the master.
func (t *topology) ReplicasOf(ctx context.Context, key string) (replicas []Server) {
	const tries = 8
	cluster, is := t.inner.(*redis.ClusterClient)
	master, _ := t.ServerOf(key)
	for i := 0; is && master != nil && i < tries; i++ {
		client, err := cluster.SlaveForKey(detach(ctx), key)
		if s := Server(server{client}); err == nil && s != master && !slices.Contains(replicas, s) {
			replicas = append(replicas, s)
		}
	}
	return replicas
}

// Replicas implements [Topology].
func (t *topology) Replicas(ctx context.Context) ([]Server, error) {
	if cluster, is := t.inner.(*redis.ClusterClient); is {
		return collect(ctx, cluster.ForEachSlave)
	}
	return nil, nil
}

// Slots implements [Topology].
func (t *topology) Slots(ctx context.Context) ([]redis.ClusterSlot, error) {
	cluster := t.inner.(*redis.ClusterClient)
	if own := cluster.Options().ClusterSlots; own != nil {
		return own(ctx)
	}
	return cluster.ClusterSlots(ctx).Result() //nolint:staticcheck // CLUSTER SHARDS needs Redis 7
}

// collect returns the servers that an iterator of go-redis visits, which it does in parallel.
func collect(
	ctx context.Context, forEach func(context.Context, func(context.Context, *redis.Client) error) error,
) (servers []Server, err error) {
	var mu sync.Mutex
	err = forEach(ctx, func(_ context.Context, client *redis.Client) error {
		mu.Lock()
		defer mu.Unlock()
		servers = append(servers, server{client})
		return nil
	})
	return servers, err
}
