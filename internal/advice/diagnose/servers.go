package diagnose

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/advice/finding"
	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/transport"
)

const (
	clusterSlots = 16384

	// slotsTimeLimit outlasts go-redis's default ReadTimeout, which a new client spends if it first
	// asks a server that hangs.
	slotsTimeLimit = 5500 * time.Millisecond
)

// findServers makes a visit for each server that may get locks of the Locker.
func (e *examination) findServers(ctx context.Context) {
	switch e.client.Kind {
	case transport.Cluster:
		e.findMasters(ctx)
	case transport.Ring:
		shards, shardOf := e.client.Shards()
		e.spread(ctx, shards, shardOf)
	default:
		e.addVisit(e.node.Name(), e.newKey())
	}
}

func (e *examination) findMasters(ctx context.Context) {
	ranges, err := e.readSlots(ctx)
	if err != nil {
		problem, advice := e.explain(ctx, err)
		if addrs := e.client.Settings.Seeds; len(addrs) > 0 {
			problem = strings.Join(addrs, ", ") + ": " + problem
		}
		e.report(finding.MastersUnknown, "its masters cannot be listed: "+problem, advice)
		if isAnswered(err) {
			e.addVisit(e.node.Name(), e.newKey())
		}
		return
	}
	masters := make(map[int]string, clusterSlots)
	for _, r := range ranges {
		for slot := max(r.Start, 0); slot <= min(r.End, clusterSlots-1) && len(r.Nodes) > 0; slot++ {
			masters[slot] = transport.WithoutLogin(r.Nodes[0].Addr)
		}
	}
	masterOf := func(key string) string { return masters[scripts.Slot(key)] }
	if missing := clusterSlots - len(masters); missing > 0 && (!e.hasHashTag() || masterOf(e.newKey()) == "") {
		e.report(finding.UnassignedSlots,
			fmt.Sprintf("%d of %d slots have no master: their keys cannot be locked", missing, clusterSlots),
			"once their former master has been stopped for the longest TTL, "+
				"assign them with CLUSTER ADDSLOTS, or redis-cli --cluster fix")
	}
	e.spread(ctx, slices.Collect(maps.Values(masters)), masterOf)
}

// readSlots returns the Cluster's slots. It first lets the client update its own map, but waits
// only briefly for that, because the client may ask a server that hangs.
func (e *examination) readSlots(ctx context.Context) ([]redis.ClusterSlot, error) {
	c := caller{e.client, e.node.Name(), e.timeout}
	loadErr, _ := call(ctx, c, func(ctx context.Context) (loadErr, _ error) {
		_, loadErr = e.client.Replicas(ctx) // It reloads the map.
		return loadErr, nil
	})
	if loadErr != nil {
		return nil, loadErr
	}
	c.limit = slotsTimeLimit
	if e.client.Settings.HasOwnSlots {
		return call(ctx, c, e.client.Slots)
	}
	return hedge(ctx, c, e.client.Slots)
}

// spread makes a visit for each of the servers, with a key that belongs there. It tries numbered
// keys, because a hash tag would change the names of the companions, and so the ACL rules for them.
func (e *examination) spread(ctx context.Context, servers []string, serverOf func(key string) string) {
	const maxKeys = 64 * clusterSlots // finds a master that has one slot
	base := e.newKey()
	if e.hasHashTag() || len(servers) == 0 {
		e.addVisit(cmp.Or(serverOf(base), e.node.Name()), base)
		return
	}
	slices.Sort(servers)
	servers = slices.Compact(servers)
	for n := 0; n < maxKeys && len(servers) > 0 && ctx.Err() == nil; n++ {
		key := base + ":" + strconv.Itoa(n)
		if i, found := slices.BinarySearch(servers, serverOf(key)); found {
			e.addVisit(servers[i], key)
			servers = slices.Delete(servers, i, i+1)
		}
	}
	slices.SortFunc(e.visits, func(a, b *visit) int { return cmp.Compare(a.name, b.name) })
	if len(servers) > 0 {
		e.report(finding.ServersUnchecked, "no key was found that belongs to "+strings.Join(servers, ", "),
			e.words.Sprintf("check again with a %s that maps to these servers", wording.KeyPrefix))
	}
}

func (e *examination) addVisit(server, key string) {
	e.visits = append(e.visits, &visit{examination: e, name: server, key: key})
}

func (e *examination) newKey() string { return e.cfg.KeyPrefix + "distlock:check:" + uuid.NewString() }

// hasHashTag reports whether the prefix puts all locks on one server.
func (e *examination) hasHashTag() bool { return scripts.HashTag(e.cfg.KeyPrefix) != e.cfg.KeyPrefix }
