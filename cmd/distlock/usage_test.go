package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/internal/test/redistest"
)

func TestUsageErrorsNameTheFlag(t *testing.T) {
	addr := redistest.ClosedAddr(t)
	node := "redis://" + addr
	good := []string{"run", "--node", node, "--key", "k"}
	for name, c := range map[string]struct {
		args []string
		want string
	}{
		"no command of distlock":       {nil, "name a command"},
		"an unknown command":           {[]string{"unknown"}, `no command "unknown"`},
		"an unknown flag":              {[]string{"--unknown"}, "--unknown"},
		"an unknown flag of run":       {args(good, "--unknown", "--", "true"), "--unknown"},
		"no node":                      {[]string{"run", "--key", "k", "--", "true"}, "--node"},
		"no key":                       {[]string{"run", "--node", node, "--", "true"}, "--key"},
		"an empty key":                 {[]string{"run", "--node", node, "--key", "", "--", "true"}, "--key"},
		"no command to run":            {good, "after --"},
		"nothing after the separator":  {args(good, "--"), "after --"},
		"no separator":                 {args(good, "true"), `"true"`},
		"a URL without --node":         {[]string{"run", node, "--key", "k", "--", "true"}, "--node"},
		"flags without a separator":    {args(good, "date", "--utc"), "after --"},
		"an invalid TTL":               {args(good, "--ttl", "soon", "--", "true"), "--ttl"},
		"a TTL of 0":                   {args(good, "--ttl", "0s", "--", "true"), "--ttl"},
		"a negative TTL":               {args(good, "--ttl", "-1s", "--", "true"), "--ttl"},
		"a TTL too short":              {args(good, "--ttl", "9ms", "--", "true"), "--ttl"},
		"a TTL without a value":        {args(good, "--ttl"), "--ttl"},
		"a negative wait":              {args(good, "--wait", "-1s", "--", "true"), "--wait"},
		"a wait beyond the key":        {args(good, "--keep", "--wait", "30s", "--", "true"), "--wait"},
		"an invalid wait":              {args(good, "--wait", "long", "--", "true"), "--wait"},
		"too frequent renewals":        {args(good, "--renew-every", "9ms", "--", "true"), "--renew-every is 9ms"},
		"a port without a colon":       {args(good, "--listen", "8081", "--", "true"), "as in :8081"},
		"nowhere to listen":            {args(good, "--listen", "", "--", "true"), "--listen"},
		"a probe that nobody asks":     {args(good, "--liveness-url", "http://"+addr, "--", "true"), "needs --listen"},
		"a probe without a scheme":     {args(good, "--listen", addr, "--liveness-url", addr, "--", "true"), "http://"},
		"a probe that asks itself":     {args(good, "--listen", addr, "--liveness-url", "http://"+addr, "--", "true"), "the same port"},
		"a negative grace":             {args(good, "--grace", "-1s", "--", "true"), "--grace"},
		"a node timeout of 0":          {args(good, "--node-timeout", "0s", "--", "true"), "--node-timeout"},
		"a node timeout above the TTL": {args(good, "--node-timeout", "31s", "--", "true"), "--node-timeout"},
		"an invalid URL":               {[]string{"run", "--node", "cache", "--key", "k", "--", "true"}, "--node"},
		"an unknown scheme":            {[]string{"run", "--node", "http://" + addr, "--key", "k", "--", "true"}, "--node"},
		"an invalid database":          {[]string{"run", "--node", node + "/x", "--key", "k", "--", "true"}, "--node"},
		"a node named twice":           {args(good, "--node", node+"/2", "--", "true"), "--node"},
		"a port that is too large":     {[]string{"status", "--node", "redis://127.0.0.1:99999", "--key", "k"}, "from 1 to 65535"},
		"two keys":                     {args(good, "--key", "l", "--", "true"), "--key is given twice"},
		"an invalid held code":         {args(good, "--held-code", "abc", "--", "true"), "the value of --held-code cannot be read;"},
		"an argument after --help":     {[]string{"run", "--help", "extra"}, "--help takes no argument"},
		"two nodes in one URL":         {[]string{"status", "--node", node + ",cache", "--key", "k"}, "repeat --node"},
		"two URLs of one node":         {[]string{"status", "--node", node + "," + node, "--key", "k"}, "same server"},
		"a node and a Cluster":         {args(good, "--cluster", node, "--", "true"), "exclude one another"},
		"a Cluster on a socket":        {[]string{"status", "--cluster", "unix:///x", "--key", "k"}, "--cluster: the scheme"},
		"no master name":               {[]string{"status", "--sentinel", node, "--key", "k"}, "master_name"},
		"a misspelt command":           {[]string{"stauts", "--key", "k"}, `did you mean "status"?`},
		"a held code of distlock":      {args(good, "--held-code", "69", "--", "true"), "--held-code"},
		"a held code above 125":        {args(good, "--held-code", "130", "--", "true"), "--held-code"},
		"no node for status":           {[]string{"status", "--key", "k"}, "--node"},
		"no key for status":            {[]string{"status", "--node", node}, "--key"},
		"an argument for status":       {[]string{"status", "--node", node, "--key", "k", "l"}, `"l"`},
		"an argument for demo":         {[]string{"demo", "now"}, "demo"},
		"an argument for version":      {[]string{"version", "now"}, "version"},
		"no shell":                     {[]string{"completion"}, "bash, zsh or fish"},
		"an unknown shell":             {[]string{"completion", "csh"}, "bash, zsh or fish"},
		"an unknown flag of status":    {[]string{"status", "--yaml"}, "--yaml"},
	} {
		t.Run(name, func(t *testing.T) {
			code, stdout, stderr := inProcess(c.args...)
			require.Equal(t, exit.Usage, code, stderr)
			require.Empty(t, stdout)
			require.Contains(t, stderr, c.want)
			require.Contains(t, stderr, "distlock: ")
		})
	}
}

func TestOnlyTheCommandThatWasMeantIsSuggested(t *testing.T) {
	for typed, meant := range map[string]string{
		"relase": "release", "relaese": "release", "rn": "run", "runn": "run", "chack": "check", "Status": "status",
		"lock": "run", "acquire": "run", "unlock": "release", "ls": "list",
		"lease": "", "renew": "", "rerun": "", "test": "", "stop": "", "clear": "", "wait": "", "x": "",
	} {
		code, _, stderr := inProcess(typed, "--key", "k")
		require.Equal(t, exit.Usage, code)
		if meant == "" {
			require.NotContains(t, stderr, "did you mean", typed)
		} else {
			require.Contains(t, stderr, `did you mean "`+meant+`"?`, typed)
		}
	}
}

func TestAdviceLeadsToWhatWasMeant(t *testing.T) {
	t.Chdir(t.TempDir()) // chaos tries whether it can write its report here
	node := " --node redis://" + redistest.ClosedAddr(t) + " "
	for _, c := range []struct{ line, want, misleading string }{
		{"run" + node + "--key k --timeout 5 -- job", "use --wait", ""},
		{"run" + node + "--key k --timeout 0 -- job", "use --wait", ""},
		{"run" + node + "--key k --once 1h --wait -1s -- job", "0 for none", "leave it out"},
		{"run" + node + "--key k --quiet true -- job", `unexpected argument "true"`, "after"},
		{"run" + node + "backup -- job", `unexpected argument "backup"; name the lock with --key`, "after"},
		{"run -h " + strings.Replace(redistest.ClosedAddr(t), ":", " -p ", 1) + " --key k -- job", "name a server with --node", ""},
		{"run" + node + "--key k -E 0 -- job", "there is no flag -E;", ""},
		{node + "run --key k -- job", "name the command first", "ignored"},
		{"run" + node + "--key k job", "the program goes after --", ""},
		{"status" + node + "order:42", "a key after --key", "put --node"},
		{"status" + node + "-- job", "only distlock run runs a program", ""},
		{"release" + node + "--key k", "stop the lock's holder first", ""},
		{"run --key k -- job", "that all machines share", "localhost"},
		{"chaos --allow-destructive", "leave it out", "name them"},
		{"chaos --seeds 42", "use --seed", ""},
		{"chaos --node 3", "only a number", "scheme"},
		{"chaos --cacert ca.pem", "name them with --node", "leave it out"},
	} {
		code, _, stderr := inProcess(strings.Fields(c.line)...)
		require.NotZero(t, code, c.line)
		require.Contains(t, stderr, c.want, c.line)
		if c.misleading != "" {
			require.NotContains(t, stderr, c.misleading, c.line)
		}
	}
}

func TestErrorsNameTheEnvironmentVariable(t *testing.T) {
	t.Setenv(connect.NodesEnv, "redis://"+redistest.ClosedAddr(t)+", ftp://"+redistest.ClosedAddr(t))
	code, _, stderr := inProcess("status", "--key", "k")
	require.Equal(t, exit.Usage, code)
	require.Contains(t, stderr, "DISTLOCK_NODES, number 2 of 2")
}

func TestAMissingCommandIsReportedBeforeLocking(t *testing.T) {
	node := "redis://" + redistest.ClosedAddr(t)
	code, _, stderr := inProcess("run", "--node", node, "--key", "k", "--", "no-such-command-anywhere")
	require.Equal(t, exit.NotFound, code)
	require.Contains(t, stderr, "no-such-command-anywhere")
}

func TestMessagesQuoteTheUsersTextAsItIs(t *testing.T) {
	const text = "Config.TTL redis.NewClient MOVED "
	nodes := startNodes(t, 1)
	require.NoError(t, nodes[0].Set(text, "no lock"))
	run := []string{"run", "--node", "redis://" + nodes[0].Addr(), "--node-timeout", "10s", "--key", text}
	code, _, stderr := inProcess(args(run, "--", "go")...)
	require.Equal(t, exit.Unavailable, code, stderr)
	require.Contains(t, stderr, `acquire "`+text+`"`)
	require.Contains(t, stderr, "use another --key")
	_, _, stderr = inProcess(args(run, "--owner", text, "--", "go")...)
	require.Contains(t, stderr, `distlock: --owner is "`+text+`"`)
}

func TestAdviceIsGivenOnceAndInTermsOfTheCommand(t *testing.T) {
	t.Parallel() // It waits for retries.
	for answer, advice := range map[string]string{
		"MOVED 1 " + redistest.ClosedAddr(t): "--cluster",
		"READONLY replica":                   "--sentinel",
		"NOAUTH required":                    "before the host",
	} {
		nodes := startNodes(t, 1)
		nodes[0].SetError(answer)
		for _, subcommand := range [][]string{
			args("run", flags(nodes), "--", "go"),
			args("status", flags(nodes)),
			args("release", flags(nodes), "--token", "dead"),
			args("check", flags(nodes)),
		} {
			_, stdout, stderr := inProcess(subcommand...)
			require.Equal(t, 1, strings.Count(stdout+stderr, advice), "%s: %s%s", subcommand[0], stdout, stderr)
			require.NotRegexp(t, `Config\.|redis\.New|Username`, stdout+stderr)
		}
	}
}
