// Package play plays the situations of the comparison. It uses only the library's public API, over the real
// go-redis, on virtual time. Its tests check overload and the limits of calls in the same situations.
package play

import (
	"maps"
	"slices"

	"github.com/lilith/distlock/internal/test/compare"
)

// Space has all situations. It lists some values several times, because they are common, or cheap to play.
var Space = compare.Space{
	compare.Program:    append(slices.Sorted(maps.Keys(programs)), "rare", "quiet", "exits"),
	compare.Trouble:    troubles,
	compare.Length:     {"0.7s", "3s", "8s", "15s", "33s", recurring},
	compare.Struck:     {"minority", "majority", "all", "last-empty", "last-hung"},
	compare.Deployment: append(slices.Sorted(maps.Keys(deployments)), "one", "one"),
	compare.Setting:    append(slices.Sorted(maps.Keys(settings)), "defaults", "defaults", "defaults"),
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
