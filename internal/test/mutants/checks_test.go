package main

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEveryInvariantHasARowWhoseBugsCanBePlanted(t *testing.T) {
	bugs := bugsOf(checks)
	_, err := plant(moduleRoot, bugs)
	require.NoError(t, err)
	require.Subset(t, bugs, forChecks, "a bug has no row")

	var names []string
	for _, m := range bugs {
		names = append(names, m.Name)
	}
	for _, number := range invariants(t) {
		hasRow := slices.ContainsFunc(checks, func(c check) bool { return c.invariant == number })
		require.True(t, hasRow, "add a row for %s to checks_table.go", number)
	}
	for _, c := range checks {
		require.Contains(t, names, c.bug)
		if c.verifyBug != "" {
			require.Contains(t, names, c.verifyBug)
		}
		require.Less(t, len(c.unable), len(modes), "no mode checks %s", c.invariant)
	}
}
