//go:build integration

package scripts_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
)

// A placement is a call with keys of its own, each of which is missing, on the source of a migration
// or on its target.
type placement struct {
	name  string
	call  call
	given []command
	moved []string
}

// placements returns a placement for each combination of the states of a call's keys.
func placements(name string, c call) []placement {
	all := []placement{{name: name}}
	for _, key := range c.keys {
		values := []command{ownData(key)}
		if key == lock {
			values = []command{{"SET", key, own}, {"SET", key, other}}
		}
		for _, p := range all { // in which this key is missing
			for _, value := range values {
				given := append(slices.Clone(p.given), value, command{"PEXPIRE", key, long.Milliseconds()})
				all = append(all, placement{name: name, given: given, moved: p.moved},
					placement{name: name, given: given, moved: append(slices.Clone(p.moved), key)})
			}
		}
	}
	for i, p := range all {
		prefix := fmt.Sprintf("{moving}%s %d ", name, i)
		all[i] = placement{name: name, call: c, moved: prefixed(prefix, p.moved)}
		all[i].call.keys = prefixed(prefix, c.keys)
		for _, g := range p.given {
			all[i].given = append(all[i].given, append(command{g[0], prefix + g[1].(string)}, g[2:]...))
		}
	}
	return all
}

func prefixed(prefix string, keys []string) (all []string) {
	for _, key := range keys {
		all = append(all, prefix+key)
	}
	return all
}

// While its slot moves, a script either is refused before it runs, or has the same reply and effect
// as on a plain server. A script with one key is never refused.
func TestNoScriptFailsHalfwayWhileItsSlotMoves(t *testing.T) {
	cluster := redistest.StartCluster(t, 1, 1)
	plain := &runner{T: t, server: server{client: redistest.Start(t).Client()}}
	connect := func(node int) *redis.Client {
		client := redis.NewClient(&redis.Options{Addr: cluster.Nodes[node].Addr(), MaxRetries: -1}) // or it repeats TRYAGAIN
		t.Cleanup(func() { _ = client.Close() })
		return client
	}
	moving := &runner{T: t, server: server{client: connect(0)}, target: connect(1)}
	var all []placement
	calls := maps.Clone(everyCall)
	if !tier.Long { // each further key triples the placements
		maps.DeleteFunc(calls, func(_ string, c call) bool { return len(c.keys) > 4 })
	}
	for _, name := range slices.Sorted(maps.Keys(calls)) {
		c := calls[name]
		all = append(all, placements(name, c)...)
		if slices.Contains([]string{"acquire", "extend", "release", "complete", "inspect"}, c.script.Name) {
			all = append(all, placements(name+" alone", alone(c))...)
		}
	}
	for _, p := range all {
		for _, command := range p.given {
			plain.do(command...)
			moving.do(command...)
		}
	}
	move := cluster.StartMove("{moving}", cluster.Nodes[0], cluster.Nodes[1])
	ran := make(map[string]bool)
	for _, p := range all {
		move.MoveKeys(p.moved...)
		reply := moving.eval(p.call)
		if refused := strings.HasPrefix(fmt.Sprint(reply), "TRYAGAIN"); !refused || len(p.call.keys) == 1 {
			ran[p.name] = true
			require.Equal(t, summarize(plain.eval(p.call)), summarize(reply), "%s: given %v, moved %q", p.name, p.given, p.moved)
		}
		for _, key := range p.call.keys {
			require.Equal(t, plain.describe(key), moving.describe(key), "%s: given %v, moved %q", key, p.given, p.moved)
		}
	}
	for name := range calls {
		require.True(t, ran[name], "%s was always refused", name)
	}
}
