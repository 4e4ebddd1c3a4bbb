// Package play plays the situations of the comparison. It uses only the library's public API, over the real
// go-redis, on virtual time. Its tests check overload and the limits of calls in the same situations.
package play

import (
	"maps"
	"slices"

	"github.com/lilith/distlock/internal/test/compare"
)

// Space has the situations from which samples are taken. It lists some values several times, because they are common,
// or cheap to play.
var Space = compare.Space{
	compare.Program:    append(slices.Sorted(maps.Keys(programs)), "rare", "quiet", "exits"),
	compare.Trouble:    troubles,
	compare.Length:     {"0.7s", "3s", "8s", "15s", "33s", recurring},
	compare.Struck:     {"minority", "majority", "all", "last-empty", "last-restarted", "last-hung"},
	compare.Deployment: append(keysExcept(deployments, onlyAimed[compare.Deployment]), "one", "one"),
	compare.Setting:    append(keysExcept(settings, onlyAimed[compare.Setting]), "defaults", "defaults", "defaults"),
}

// onlyAimed has the values that no sample chooses.
var onlyAimed = compare.Space{
	compare.Program:    slices.Sorted(maps.Keys(mixtures)),
	compare.Trouble:    append(slices.Sorted(maps.Keys(jumps)), lateReplica, forgotten, moving, reboot),
	compare.Length:     {"18s"},
	compare.Deployment: {"one-far"},
	compare.Setting:    {"full-pools", "long-timeouts", "no-grace"},
}

// Aimed are the situations that belong to each sample, because chance would rarely or never choose them.
var Aimed = parseAll(
	"leases/flush/3s/majority/three/defaults", // A renewal must repair a node before the next one loses its data.
	"leases/reboot/3s/all/one/defaults",
	"leases/reboot/3s/all/three/no-pipelining",

	"hurried/jump-0.2s/8s/all/one/defaults",
	"hurried/jump-0.9s/8s/all/one/idle-connections",
	"shards/late-replica/8s/all/one/defaults",
	"steady/late-replica/8s/all/one/defaults",
	"steady/jump-0.5s/8s/all/one-far/idle-connections",
	"orders/forgotten/15s/all/one/full-pools",
	"patient/forgotten/15s/all/one/long-timeouts",
	"followers/pause/8s/all/one/defaults",
	"followers/moving/8s/all/one/slow-retries",
	"overtaken/slow/33s/all/one/defaults",
	"shutdowns/hang/8s/all/one/idle-connections",
	"stream/hang/8s/all/one/full-pools",
	"refreshes/loading/3s/minority/regions/defaults",
	"tenants/none/3s/all/regions/defaults",
	"skips/refused/3s/minority/three/defaults",

	"leader/none/3s/all/one/no-grace",
	"leader/hang/8s/all/one/no-grace",
	"leader/refused/18s/majority/three/no-grace",
	"leases/hang/18s/all/one/no-grace", // Only a lease without a grace outlasts that.
	"leader/hang/33s/all/one/no-grace",
	"leases/none/3s/all/three/no-grace",
	"leases/loading/8s/all/one/no-grace",
	"leases/restart/8s/all/one/no-grace",
	"once/hang/18s/all/one/no-grace",
	"once/refused/33s/majority/three/no-grace",
)

func parseAll(names ...string) []compare.Situation {
	situations := make([]compare.Situation, len(names))
	for i, name := range names {
		situations[i] = must(Parse(name))
	}
	return situations
}

// Parse returns the situation with the given name. It may combine any values, also those that no sample chooses.
func Parse(name string) (compare.Situation, error) {
	var all compare.Space
	for d := range all {
		all[d] = slices.Concat(Space[d], onlyAimed[d])
	}
	return all.Parse(name)
}

func keysExcept[V any](m map[string]V, except []string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m)), func(key string) bool { return slices.Contains(except, key) })
}

func programOf(s compare.Situation) func(*world) {
	if mixture, is := mixtures[s[compare.Program]]; is {
		return mixture
	}
	return programs[s[compare.Program]]
}

// HasTrouble reports whether any node of s is in trouble.
func HasTrouble(s compare.Situation) bool {
	nodes := len(deployments[s[compare.Deployment]])
	return troubleOf(s, 0, nodes) != none || troubleOf(s, nodes-1, nodes) != none
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
