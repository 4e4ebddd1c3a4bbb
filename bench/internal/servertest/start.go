// Package servertest starts redis-server processes for a test, or skips it.
package servertest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/bench/internal/server"
	"github.com/lilith/distlock/internal/redisserver"
)

// Require skips the test if redis-server is not installed. With DISTLOCK_REDIS=require in the
// environment the test fails instead.
func Require(tb testing.TB) {
	tb.Helper()
	redisserver.Require(tb)
}

// Start starts n servers, and closes them when the test ends.
func Start(tb testing.TB, n int) []*server.Server {
	tb.Helper()
	Require(tb)
	servers := make([]*server.Server, n)
	for i := range servers {
		s, err := server.Start(server.Options{})
		require.NoError(tb, err)
		tb.Cleanup(func() { require.NoError(tb, s.Close()) })
		servers[i] = s
	}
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
