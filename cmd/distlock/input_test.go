package main

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/chaoscmd"
	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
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
	tier.Slow(t)
	addr := startNodes(t, 1)[0].Addr()
	for _, clean := range []string{
		"redis://" + addr, "valkey://" + addr + "/0", "REDIS://" + addr, addr, addr + "/0?protocol=2",
	} {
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
	for _, list := range []string{
		"A,B,C", "A B  C", "redis://A, valkey://B,C", "A\r\nredis://B\r\nC\r\n",
		`"redis://A redis://B redis://C"`, `"redis://A", 'redis://B' "C"`,
	} {
		t.Setenv(connect.NodesEnv, fill.Replace(list))
		addrs, stderr := nodesOf(t)
		require.Equal(t, want, addrs, "%q", list)
		require.Empty(t, stderr)
	}
}

func TestAnAddressThatLacksAVariableIsRefused(t *testing.T) {
	node := startNodes(t, 1)[0]
	fill := strings.NewReplacer("A", node.Addr(), "B", redistest.ClosedAddr(t), "P", node.Port())
	t.Setenv(connect.NodesEnv, node.Addr()) // An empty flag must not fall back to it.
	for _, c := range []struct{ flag, value, missing string }{
		{"node", "A,,", "host"},
		{"node", ",A,B", "host"},
		{"node", "redis://A,,redis://B", "host"},
		{"node", `"A,B,"`, "host"},
		{"node", `"A","","B"`, "host"},
		{"node", "A,:P,B", "host"},
		{"node", "", "host"},
		{"node", ":P", "host"},
		{"node", "redis://:P", "host"},
		{"node", "redis://:secret@:P/1", "host"},
		{"node", "redis://A?db=", "database"},
		{"cluster", "", "host"},
		{"cluster", "redis://:P", "host"},
		{"cluster", "redis://A?addr=:P", "host"},
		{"cluster", "redis://A?addr=", "host"},
		{"sentinel", "", "host"},
		{"sentinel", "redis://:P?master_name=main", "host"},
		{"sentinel", "redis://A?master_name=main&addr=:P", "host"},
	} {
		for command, want := range map[string]int{
			"run --key k -- distlock-has-no-such-program": exit.Usage, "status --key k": exit.Usage, "list": exit.Usage,
			"release --key k --token t": exit.Usage, "check": exit.Usage, "chaos --report= --scenario once": chaoscmd.ExitNoRun,
		} {
			words := strings.Fields(command)
			code, _, stderr := inProcess(args(words[0], "--"+c.flag, fill.Replace(c.value), words[1:])...)
			require.Equal(t, want, code, "%s with %v: %s", command, c, stderr)
			require.Regexp(t, c.missing+" is missing.*: look for a variable that is not set", stderr, "%s with %v", command, c)
		}
	}
	t.Setenv(connect.NodesEnv, node.Addr()+",,")
	code, _, stderr := inProcess("status", "--key", "k")
	require.Equal(t, exit.Usage, code)
	require.Contains(t, stderr, connect.NodesEnv)
	require.Zero(t, node.TotalConnectionCount())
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
	for warning, flags := range map[string][]string{
		"a password needs a colon":   {"--node", "redis://app@" + addr},
		"ignored without a password": {"--node", "redis://app:@" + addr},
		"--cluster is given 2 times": {"--cluster", redistest.ClosedAddr(t), "--cluster", addr},
	} {
		_, stderr := nodesOf(t, flags...)
		require.Contains(t, stderr, warning)
	}
}
