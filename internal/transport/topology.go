package transport

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/scripts"
)

// A Topology knows the servers behind a client. Its methods that take a context may ask a Cluster, and then block
// for as long as the client's settings allow. The others never block.
type Topology interface {
	// ServerOf returns the server that has key, or nil if that is not known. It fails only for a Ring that
	// would send the key to the wrong shard.
	ServerOf(key string) (Server, error)

	// Masters returns each server that may have keys, and fails rather than leave one out.
	Masters(context.Context) ([]Server, error)

	// Replicas reloads a Cluster client's map of slots, and returns its replicas. Other clients have none.
	Replicas(context.Context) ([]Server, error)

	// ReplicasOf returns replicas that a Cluster client knows for key. It may miss one of several, and blocks while one hangs.
	ReplicasOf(ctx context.Context, key string) []Server

	// MasterAt reloads a Cluster client's map of slots, and returns the master to which the server from has
	// redirected a request, or nil.
	MasterAt(ctx context.Context, addr string, from Server) Server

	// Slots asks for the slots of a Cluster. It is only for that Kind.
	Slots(context.Context) ([]redis.ClusterSlot, error)

	// Shards returns the addresses of all shards of a Ring, also of those that are down, and a function that finds
	// the one of a key. It is only for that Kind.
	Shards() (addrs []string, addrOf func(key string) string)

	// ReloadSlots has a Cluster client look for new masters, in the background. On its own it would ask a failed
	// master for up to a minute.
	ReloadSlots()

	// FindMaster has a Sentinel client ask which server is the master. The Sentinels know a new one a second or two before
	// they tell their clients. It blocks as a dial does.
	FindMaster(context.Context)

	// ServerName returns how messages name a result of ServerOf: by its address. If that is not known, it describes
	// the deployment instead. It returns "" for a client of an unknown kind.
	ServerName(Server) string

	// TrackMaster lets ServerName know the master of a Sentinel client, from the client's next connection on. name
	// is the client's MasterName, or "". Only the first call for a go-redis client can give it.
	TrackMaster(name string)

	loadSlots(ctx context.Context, key string)
	lacksShards() bool
}

type topology struct {
	inner         redis.UniversalClient // the go-redis client inside the program's; nil if none was found
	usesSentinels bool
	master        *masterTracker // nil without TrackMaster
	hasSlots      atomic.Bool    // a Cluster client has loaded its map of slots, which it never drops
}

// ServerOf implements [Topology].
func (t *topology) ServerOf(key string) (Server, error) {
	switch inner := t.inner.(type) {
	case *redis.Client:
		return server{inner}, nil
	case *redis.Ring:
		return shardOf(inner, key)
	case *redis.ClusterClient:
		if !t.hasSlots.Load() {
			break
		}
		if master, err := inner.MasterForKey(context.Background(), key); err == nil { // The request will get the error.
			return server{master}, nil
		}
	}
	return nil, nil
}

// loadSlots has a Cluster client load its map of slots, unless it has one.
func (t *topology) loadSlots(ctx context.Context, key string) {
	if cluster, is := t.inner.(*redis.ClusterClient); is && !t.hasSlots.Load() {
		if _, err := cluster.MasterForKey(ctx, key); err == nil {
			t.hasSlots.Store(true)
		}
	}
}

// ReloadSlots implements [Topology].
func (t *topology) ReloadSlots() {
	if cluster, is := t.inner.(*redis.ClusterClient); is {
		cluster.ReloadState(context.Background())
	}
}

// FindMaster makes a connection, because the dialer of a Sentinel client asks each time, and then switches the whole client.
func (t *topology) FindMaster(ctx context.Context) {
	client, is := t.inner.(*redis.Client)
	if !is || !t.usesSentinels {
		return
	}
	ctx, cancel := context.WithTimeout(detach(ctx), maxNewConnectionTime)
	defer cancel()
	o := client.Options()
	if conn, err := o.Dialer(ctx, o.Network, o.Addr); err == nil {
		_ = conn.Close()
	}
}

// MasterAt takes a redirection without a host to mean the host of from. If the map has another name for the host, the
// port alone decides. A wrong choice is harmless, because that master redirects the request too.
func (t *topology) MasterAt(ctx context.Context, addr string, from Server) Server {
	cluster, is := t.inner.(*redis.ClusterClient)
	if !is {
		return nil
	}
	target := parseEndpoint(addr)
	if target.host == "" {
		target.host = parseEndpoint(from.Addr()).host
	}
	masters, _ := collect(ctx, cluster.ForEachMaster)
	var samePort []Server
	for _, master := range masters {
		switch o := master.(server).client.Options(); {
		case parseEndpoint(o.Addr) == target || parseEndpoint(o.NodeAddress) == target:
			return master
		case parseEndpoint(o.Addr).port == target.port && master != from:
			samePort = append(samePort, master)
		}
	}
	if len(samePort) == 1 {
		return samePort[0]
	}
	return nil
}

type endpoint struct{ host, port string }

// parseEndpoint is like net.SplitHostPort, but accepts IPv6 without brackets, as Redis writes it.
func parseEndpoint(addr string) endpoint {
	colon := strings.LastIndexByte(addr, ':')
	return endpoint{strings.ToLower(strings.Trim(addr[:max(colon, 0)], "[]")), addr[colon+1:]}
}

// lacksShards reports whether the client is a Ring that has taken out a shard.
func (t *topology) lacksShards() bool {
	ring, is := t.inner.(*redis.Ring)
	return is && ring.Len() < len(ring.Options().Addrs)
}

// shardOf returns the shard of a Ring that key belongs to: the one chosen from all configured
// shards. The Ring itself chooses from those that this process can reach, so two processes could use
// different ones.
func shardOf(ring *redis.Ring, key string) (Server, error) {
	client, err := ring.GetShardClientForKey(key)
	if err != nil {
		return nil, err
	}
	o := ring.Options()
	if ring.Len() >= len(o.Addrs) {
		return server{client}, nil
	}
	name := o.NewConsistentHash(slices.Sorted(maps.Keys(o.Addrs))).Get(scripts.HashTag(key))
	if client.Options().Addr != o.Addrs[name] {
		return nil, &ShardDownError{WithoutLogin(name), WithoutLogin(o.Addrs[name])}
	}
	return server{client}, nil
}

// Shards implements [Topology].
func (t *topology) Shards() (addrs []string, addrOf func(key string) string) {
	o := t.inner.(*redis.Ring).Options()
	hash := o.NewConsistentHash(slices.Sorted(maps.Keys(o.Addrs)))
	shardOf := func(key string) string { return WithoutLogin(o.Addrs[hash.Get(scripts.HashTag(key))]) }
	return withoutLogins(slices.Collect(maps.Values(o.Addrs))), shardOf
}

// A ShardDownError says that a Ring has taken out the shard of a key.
type ShardDownError struct{ name, Addr string }

func (e *ShardDownError) Error() string {
	return fmt.Sprintf("shard %s (%s), which has this key, is down", e.name, e.Addr)
}
