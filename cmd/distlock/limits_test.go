package main

import (
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/exit"
)

func TestTheLargestSizesInAURLTakeLittleMemory(t *testing.T) {
	addr := startNodes(t, 1)[0].Addr()
	for _, option := range []string{"read_buffer_size", "write_buffer_size", "pool_size", "pool%5Fsize", "min_idle_conns"} {
		for _, flag := range []string{"--node", "--cluster"} {
			url := "redis://" + addr + "?pool_size=1000&" + option + "=16777216&pipeline_" + option + "=16777216"
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			code, _, stderr := inProcess("status", "--key", "job", "--node-timeout", "10s", flag, url)
			runtime.ReadMemStats(&after)
			require.Zero(t, code, stderr)
			require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(16<<20), "%s %s", flag, url)
		}
	}
}

func TestTooManyServersAreRefused(t *testing.T) {
	node := startNodes(t, 1)[0]
	for flag, servers := range map[string]string{
		"--node":     node.Addr() + strings.Repeat(","+node.Addr(), 512),
		"--sentinel": node.Addr() + "?master_name=m" + strings.Repeat("&addr="+node.Addr(), 512),
	} {
		code, _, stderr := inProcess("status", "--key", "job", flag, servers)
		require.Equal(t, exit.Usage, code)
		require.Contains(t, stderr, flag+": it names 513 servers, but the limit is 512")
	}
	require.Zero(t, node.TotalConnectionCount())
}
