// Package servertest starts redis-server processes for a test.
package servertest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/bench/internal/server"
	"github.com/lilith/distlock/internal/test/tier"
)

// Start starts n servers, and closes them when the test ends.
func Start(tb testing.TB, n int) []*server.Server {
	tb.Helper()
	tier.RequireRedis(tb)
	servers := make([]*server.Server, n)
	for i := range servers {
		s, err := server.Start(server.Options{})
		require.NoError(tb, err)
		tb.Cleanup(func() { require.NoError(tb, s.Close()) })
		servers[i] = s
	}
	return servers
}

// StartReady is Start for a benchmark. It also waits until distlock's pause for new servers is over.
func StartReady(tb testing.TB, n int) []*server.Server {
	tb.Helper()
	servers := Start(tb, n)
	require.NoError(tb, server.AwaitAge(tb.Context(), server.PauseAge, servers...))
	return servers
}

// Addrs returns the servers' addresses.
func Addrs(servers []*server.Server) []string {
	addrs := make([]string, len(servers))
	for i, s := range servers {
		addrs[i] = s.Addr()
	}
	return addrs
}
