//go:build integration

package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/internal/scripts"
)

func TestAnOddKeyIsLockedAsItIsWithAWarning(t *testing.T) {
	node := startNodes(t, 1)[0]
	run := func(key string) string {
		code, _, stderr := asProcess(t, "run", "--node", node.Addr(), "--node-timeout", "10s",
			"--key="+key, "--", "go", "version")
		require.Zero(t, code, stderr)
		require.True(t, node.Exists(scripts.FenceKey(key)), "%q", key)
		return stderr
	}
	for _, key := range append(spoilt("report"),
		"app\r:report", "M\xe4rz", `"report`, `"report" # x`, "re\u200bport",
		"app:$JOB", "${JOB:-x}", "report-$(date +%F)",
	) {
		require.Contains(t, run(key), "distlock: warning: --key has ", "%q", key)
	}
	for _, key := range []string{"März report", "it's", "--quiet", `user:"`, "users'", "Outer$Inner", "price:$5"} {
		require.Empty(t, run(key))
	}
}

func TestDurationsAndNumbersMayBeSpoiltOrHaveDays(t *testing.T) {
	node := startNodes(t, 1)[0]
	ttls := map[string]time.Duration{"7d": 7 * 24 * time.Hour, "1d12h": 36 * time.Hour, "0.5d": 12 * time.Hour}
	for _, text := range spoilt("1d") {
		ttls[text] = 24 * time.Hour
	}
	for text, want := range ttls {
		node.FlushAll()
		code, _, stderr := asProcess(t, "run", "--node", node.Addr(), "--key", "k", "--node-timeout=10s\r", "--held-code", "'3' ",
			"--keep=true\r", "--ttl", text, "--", "go", "version")
		require.Zero(t, code, "%q: %s", text, stderr)
		require.InDelta(t, want, node.TTL("k"), float64(time.Hour), "%q", text)
	}
}

func TestBadInputGetsItsCause(t *testing.T) {
	addr := startNodes(t, 1)[0].Addr()
	good := []string{"--node", addr, "--key", "k"}
	node := func(address string) []string { return []string{"--key", "k", "--node", address} }
	t.Setenv(connect.NodesEnv, `""`)
	for _, c := range []struct {
		flags []string
		want  string
	}{
		{[]string{"--key", "k"}, "DISTLOCK_NODES is set, but empty"},
		{node(""), "--node: it is empty"},
		{args(good, "--node", "\r"), "--node, number 2 of 2: it is empty"},
		{node(":6379"), "the host is missing"},
		{node("cache"), "must begin with a scheme"},
		{node("app:secret@" + addr), "must begin with a scheme"},
		{node("redis://${HOST}:6379"), "name of a variable"},
		{node("redis://$HOST:6379"), "name of a variable"},
		{node("redis://" + addr + " # production"), "comment"},
		{node("redis://127.0.0.1\r:6379"), "line end"},
		{node(`redis://"127.0.0.1":6379`), "quotation mark"},
		{node("redis://127.0.0.1:port"), "check the host and the port"},
		{node("redis://127.0.0.1:tcp://" + addr), "use REDIS_SERVICE_PORT"},
		{node("rediss://app:secret@127.0.0.1:tcp://" + addr + "/1"), "use REDIS_SERVICE_PORT"},
		{node("127.0.0.1:tcp://" + addr), "use REDIS_SERVICE_PORT"},
		{[]string{"--key", "k", "--cluster", "redis://127.0.0.1:tcp://" + addr}, "use REDIS_SERVICE_PORT"},
		{[]string{"--key", "k", "--cluster", addr + "?addr=127.0.0.1:tcp://" + addr}, "use REDIS_SERVICE_PORT"},
		{node("redis://" + addr + "/one"), "invalid database number"},
		{node("redis://" + addr + "?protocol=2&poolsize=1"), "option number 2 is unknown"},
		{node("redis://" + addr + "?read_timeout=soon"), "invalid read_timeout duration"},
		{node("redis://" + addr + "?password=x"), "before the host"},
		{[]string{"--key", "k", "--sentinel", addr + "," + addr + "?master_name=m"}, "&addr="},
		{[]string{"--node", addr, "--key", ""}, "--key is empty"},
		{[]string{"--node", addr, "--key", "--quiet"}, "--key has no value, because --quiet follows"},
		{args(good, "--owner", "--once=1h"), "--owner has no value, because --once follows"},
		{[]string{"--node", addr, "--key", "--help"}, "--key has no value, because --help follows"},
		{args(good, "--once", "--wait", "1s"), "--once has no value"},
		{args(good, "--once", ""), "--once is empty"},
		{args(good, "--once", "30"), "a duration has a unit"},
		{args(good, "--once", "1w"), "7d"},
		{args(good, "--once", "999999999d"), "--once cannot be read"},
		{args(good, "--once 1h"), "one argument"},
		{args(good, "\r"), "Windows line ends"},
		{args(good, ""), "empty variable"},
	} {
		code, _, stderr := asProcess(t, args("run", c.flags, "--", "go", "version")...)
		require.Equal(t, exit.Usage, code, "%q: %s", c.flags, stderr)
		require.Contains(t, stderr, c.want, "%q", c.flags)
	}
}
