//go:build integration && long && unix

package main

import (
	"net"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/rig/child"
	"github.com/lilith/distlock/internal/test/redistest"
)

// The results are those of the table of services in docs/production.md.
func TestOnKvrocksOnlyReadersAndTheRecoveryAreLimited(t *testing.T) {
	addr := redistest.ClosedAddr(t)
	host, port, _ := net.SplitHostPort(addr)
	cmd := exec.Command("kvrocks", "--bind", host, "--port", port, "--dir", t.TempDir())
	process, err := child.Start(cmd, func() { _ = cmd.Wait() })
	require.NoError(t, err)
	defer process.Kill()
	client := redistest.NewClient(t, addr)
	require.Eventually(t, func() bool { return client.Ping(t.Context()).Err() == nil }, testTimeout, 50*time.Millisecond)

	c := checkFeaturesOf(t, "--node", addr)
	c.requireResults(t, results{"readers": "limited", "recovery": "fails"})
	require.Regexp(t, `^Kvrocks 2\.14\.`, c.servers[0])
	require.Empty(t, client.Keys(t.Context(), "*").Val())

	code, _, stderr := asProcess(t, "run", "--node", addr, "--key", "job", "--", "true")
	require.Zero(t, code, stderr)
}
