package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
)

func TestReleaseFreesTheLockOfADeadOwner(t *testing.T) {
	nodes := startNodes(t, 3)
	lockAsOther(t, nodes...)
	code, stdout, stderr := inProcess(args("release", flags(nodes), "--token", "another")...)
	require.Zero(t, code, stderr)
	require.Equal(t, "released \"job\" on 3 of 3 servers\n", stdout)
	require.True(t, isFree(nodes))
	code, stdout, _ = inProcess(args("release", flags(nodes), "--token", "another")...)
	require.Zero(t, code)
	require.Equal(t, "\"job\" was not locked\n", stdout)
}

func TestReleaseLeavesTheLockOfAnotherToken(t *testing.T) {
	nodes := startNodes(t, 3)
	lockAsOther(t, nodes...)
	code, stdout, stderr := inProcess(args("release", flags(nodes), "--token", "dead")...)
	require.Equal(t, exit.Held, code)
	require.Empty(t, stdout)
	require.Contains(t, stderr, "another token holds it")
	for _, n := range nodes {
		value, err := n.Get("job")
		require.NoError(t, err)
		require.Equal(t, "another", value)
	}
}

func TestReleaseShortensALongKey(t *testing.T) {
	node, key := startNodes(t, 1)[0], strings.Repeat("k", 100_000)
	require.NoError(t, node.Set(key, "another"))
	for _, token := range []string{"dead", "another", "another"} { // refused, released, not locked
		_, stdout, stderr := inProcess("release", "--node", node.Addr(), "--node-timeout", "10s", "--key", key, "--token", token)
		require.Contains(t, stdout+stderr, "(100000 bytes")
		require.Less(t, len(stdout+stderr), 1000)
	}
}

func TestReleaseNeedsAMajorityAndAToken(t *testing.T) {
	nodes := startNodes(t, 3)
	code, _, stderr := inProcess(args("release", flags(nodes))...)
	require.Equal(t, exit.Usage, code)
	require.Contains(t, stderr, "--token is missing")
	stopped, command := nodes[0].Addr(), args("release", flags(nodes), "--token", "dead")
	nodes[0].Close()
	nodes[1].Close()
	code, _, stderr = inProcess(command...)
	require.Equal(t, exit.Unavailable, code)
	require.Contains(t, stderr, stopped+": ")
}

func TestReleaseFindsThePermitOfAToken(t *testing.T) {
	nodes := startNodes(t, 1)
	l := newLocker(t, nodes[0], "")
	acquire(t, l, "job")
	second := acquire(t, l, "job", distlock.WithPermits(2))
	code, stdout, stderr := inProcess(args("release", flags(nodes), "--token", second.Token())...)
	require.Zero(t, code, stderr)
	require.Equal(t, "released permit 1 of \"job\" on 1 of 1 servers\n", stdout)
	require.False(t, nodes[0].Exists("{job}:distlock:permit:1"))
	require.False(t, isFree(nodes))
}

func TestReleaseEndsOnlyOneReader(t *testing.T) {
	nodes := startNodes(t, 1)
	l := newLocker(t, nodes[0], "")
	dead, live := acquire(t, l, "job", distlock.WithShared()), acquire(t, l, "job", distlock.WithShared())
	for _, want := range []string{`released one reader of "job"`, `"job" had no reader with that token`} {
		code, stdout, stderr := inProcess(args("release", flags(nodes), "--token", dead.Token())...)
		require.Zero(t, code, stderr)
		require.Contains(t, stdout, want)
	}
	code, _, _ := inProcess(args("release", flags(nodes), "--token", "another")...)
	require.Equal(t, exit.Held, code)
	require.NoError(t, live.Extend(t.Context(), 0))
}
