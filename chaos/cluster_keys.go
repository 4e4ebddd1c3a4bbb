package chaos

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/server"
	"github.com/lilith/distlock/internal/owner"
)

// Sightings returns the keys with the given prefix on each node that is up, including those that
// the library keeps for them. It bypasses the proxies. at becomes the time of each Sighting.
func (c *Cluster) Sightings(ctx context.Context, prefix string, at time.Duration) ([]history.Sighting, error) {
	var all []history.Sighting
	for _, n := range c.nodes {
		found, err := n.sightings(ctx, prefix, at)
		if err != nil {
			return all, n.err("sightings", err)
		}
		all = append(all, found...)
	}
	return all, nil
}

func (n *node) sightings(ctx context.Context, prefix string, at time.Duration) ([]history.Sighting, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.upLocked() != nil {
		return nil, nil
	}
	client := n.s.Admin()
	keys, err := server.Keys(ctx, client, prefix)
	if err != nil {
		return nil, err
	}
	var all []history.Sighting
	for _, key := range keys {
		s, err := sight(ctx, client, key)
		if err != nil {
			return all, err
		}
		if s != nil {
			s.Node, s.At = n.name, at
			all = append(all, *s)
		}
	}
	return all, nil
}

// sight reads one key. It returns nil if the key does not exist any more.
func sight(ctx context.Context, client *redis.Client, key string) (*history.Sighting, error) {
	ms, err := client.Do(ctx, "PTTL", key).Int64()
	if err != nil || ms == -2 {
		return nil, err
	}
	s := &history.Sighting{Key: key, TTL: time.Duration(ms) * time.Millisecond}
	s.Value, err = client.Get(ctx, key).Result()
	switch {
	case errors.Is(err, redis.Nil):
		return nil, nil
	case err != nil && strings.HasPrefix(err.Error(), "WRONGTYPE"):
		s.Value = readers(ctx, client, key)
		return s, nil
	}
	return s, err
}

// readers returns the tokens in a set of readers, one a line, in the order of their expiry. It returns
// "" if the key has other data, or if the user may not read it.
func readers(ctx context.Context, client *redis.Client, key string) string {
	tokens := client.ZRange(ctx, key, 0, -1).Val()
	if slices.ContainsFunc(tokens, func(token string) bool { return !owner.IsShared(token) }) {
		return "" // a reservation may outlast every lease
	}
	return strings.Join(tokens, "\n")
}
