//go:build integration

package peer_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/bench/internal/peer"
	"github.com/lilith/distlock/bench/internal/servertest"
)

func TestEachContestantLocksOnOneNode(t *testing.T) {
	t.Parallel()
	addrs := servertest.Addrs(servertest.Start(t, 1))
	for _, c := range append(oneNodeOnly, anyNodes...) {
		t.Run(c.Name, func(t *testing.T) {
			require.NoError(t, peer.CheckExclusion(t.Context(), c, peer.Settings{Addrs: addrs, TTL: ttl}))
		})
	}
}

func TestEachContestantLocksOnThreeNodes(t *testing.T) {
	t.Parallel()
	addrs := servertest.Addrs(servertest.Start(t, 3))
	for _, c := range anyNodes {
		t.Run(c.Name, func(t *testing.T) {
			require.NoError(t, peer.CheckExclusion(t.Context(), c, peer.Settings{Addrs: addrs, TTL: ttl}))
		})
	}
}
