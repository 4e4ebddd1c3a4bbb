package main

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
)

// spoilt has the forms in which text comes from shells, editors and environment files.
func spoilt(text string) []string {
	return []string{
		text + "\n", text + "\r", text + "\r\n", " " + text, text + " ", text + "\t", text + "\u00a0", "\ufeff" + text,
		`"` + text + `"`, `'` + text + `'`, "\ufeff\"" + text + "\"\r", "“" + text + "”",
	}
}

// nodesOf returns the servers that status has asked, and its standard error.
func nodesOf(t *testing.T, flags ...string) (addrs []string, stderr string) {
	t.Helper()
	code, stdout, stderr := inProcess(args("status", "--json", "--key", "k", "--node-timeout", "10s", flags)...)
	require.Zero(t, code, "%q: %s", flags, stderr)
	var r statusReport
	require.NoError(t, json.Unmarshal([]byte(stdout), &r))
	for _, n := range r.Nodes {
		addrs = append(addrs, n.Node)
	}
	return addrs, stderr
}

func TestEveryFormOfAnAddressNamesTheSameServer(t *testing.T) {
	addr := startNodes(t, 1)[0].Addr()
	for _, clean := range []string{
		"redis://" + addr, "valkey://" + addr + "/0", "REDIS://" + addr, addr, addr + "/0?protocol=2",
	}[:redistest.Rounds(5)] {
		for _, address := range append(spoilt(clean), clean) {
			t.Setenv(connect.NodesEnv, address)
			for _, flags := range [][]string{nil, {"--node", address}, {"--node=" + address}} {
				addrs, stderr := nodesOf(t, flags...)
				require.Equal(t, []string{addr}, addrs, "%q", address)
				require.Empty(t, stderr)
			}
		}
	}
	for _, address := range spoilt(addr) {
		_, stderr := nodesOf(t, "--cluster", address)
		require.Empty(t, stderr)
	}
}

func TestEveryFormOfAListNamesTheSameServers(t *testing.T) {
	nodes := startNodes(t, 3)
	want := []string{nodes[0].Addr(), nodes[1].Addr(), nodes[2].Addr()}
	fill := strings.NewReplacer("A", want[0], "B", want[1], "C", want[2])
	for list, warns := range map[string]bool{
		"A,B,C": false, "A B  C": false, "redis://A, valkey://B,C": false, "A\r\nredis://B\r\nC\r\n": false,
		`"redis://A redis://B redis://C"`: false, `"redis://A", 'redis://B' "C"`: false,
		"redis://A,,redis://B,redis://C": true, ",A,B,C": true, `"A,B,C,"`: true, `"A","","B","C"`: true,
	} {
		t.Setenv(connect.NodesEnv, fill.Replace(list))
		addrs, stderr := nodesOf(t)
		require.Equal(t, want, addrs, "%q", list)
		require.Equal(t, warns, strings.Contains(stderr, "comma without an address, and names 3 servers"), "%q: %s", list, stderr)
	}
}

func TestAListIsNotTakenForOneAddress(t *testing.T) {
	nodes := startNodes(t, 2)
	fill := strings.NewReplacer("A", nodes[0].Addr(), "B", nodes[1].Addr())
	for _, list := range []string{"redis://:x@A,:x@B", "redis://app:x@A app:x@B", "A?client_name=x,B?client_name=x"} {
		code, _, stderr := inProcess("status", "--key", "k", "--node", fill.Replace(list))
		require.Equal(t, exit.Usage, code, list)
		require.Contains(t, stderr, "begin each with its scheme")
	}
}

func TestALikelyMistakeWorksWithAWarning(t *testing.T) {
	addr := startNodes(t, 1)[0].Addr()
	_, port, _ := strings.Cut(addr, ":")
	for warning, flags := range map[string][]string{
		"--node: the host is missing": {"--node", "redis://:" + port},
		"a password needs a colon":    {"--node", "redis://app@" + addr},
		"ignored without a password":  {"--node", "redis://app:@" + addr},
		"--cluster is given 2 times":  {"--cluster", redistest.ClosedAddr(t), "--cluster", addr},
		"--cluster is empty":          {"--node", addr, "--cluster", ""},
	} {
		_, stderr := nodesOf(t, flags...)
		require.Contains(t, stderr, warning)
	}
}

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
