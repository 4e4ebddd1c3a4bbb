package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos/internal/invariant"
)

func TestEveryInvariantHasARowWhoseBugsCanBePlanted(t *testing.T) {
	bugs := bugsOf(checks)
	_, err := plant("../..", bugs)
	require.NoError(t, err)
	require.Subset(t, bugs, forChecks, "a bug has no row")

	var names []string
	for _, m := range bugs {
		names = append(names, m.Name)
	}
	require.Len(t, checks, len(invariant.All))
	for i, c := range checks {
		require.Equal(t, invariant.All[i].Number, c.invariant)
		require.Contains(t, names, c.bug)
		if c.verifyBug != "" {
			require.Contains(t, names, c.verifyBug)
		}
		require.Less(t, len(c.unable), len(modes), "no mode checks %s", c.invariant)
	}
}
