//go:build integration

package server_test

import (
	"runtime"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/internal/chaos/server"
)

// This test is not parallel, because it measures the allocations of the whole process.
func TestAConnectionOfARunCostsLittleMemory(t *testing.T) {
	const connections = 50
	address := chaos.Embedded(t, 1).Nodes()[0].Name()
	var clients []*redis.Client
	for range connections {
		client := server.NewClient(&redis.Options{Addr: address})
		defer client.Close()
		clients = append(clients, client)
	}
	liveBytes := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	before := liveBytes()
	for _, client := range clients {
		pipeline := client.Pipeline()
		pipeline.Ping(t.Context())
		_, err := pipeline.Exec(t.Context())
		require.NoError(t, err)
	}
	require.Less(t, (liveBytes()-before)/connections, int64(48<<10), "for the client, the proxy and the server")
}
