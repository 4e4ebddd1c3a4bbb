//go:build integration && unix

package released_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/test/redistest"
)

// buildCommand builds the command once for all tests.
var buildCommand = sync.OnceValues(func() (string, error) {
	path := filepath.Join(buildDir, "distlock")
	out, err := exec.Command("go", "build", "-ldflags=-w", "-o", path, "github.com/lilith/distlock/cmd/distlock").CombinedOutput()
	if err != nil {
		return "", errors.New(string(out))
	}
	return path, nil
})

// A process is a running command.
type process struct {
	t              *testing.T
	cmd            *exec.Cmd
	stdin          io.WriteCloser
	stdout, stderr bytes.Buffer
}

// start runs the command with args, in a directory of its own.
func start(t *testing.T, env []string, args ...string) *process {
	t.Helper()
	path, err := buildCommand()
	require.NoError(t, err)
	p := &process{t: t, cmd: exec.Command(path, args...)}
	p.cmd.Dir = t.TempDir()
	p.cmd.Env = append(os.Environ(), env...)
	p.cmd.Stdout, p.cmd.Stderr = &p.stdout, &p.stderr
	p.stdin, err = p.cmd.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, p.cmd.Start())
	t.Cleanup(func() { _ = p.cmd.Process.Kill() })
	return p
}

// endsWith closes the standard input and requires an exit code. It returns the output.
func (p *process) endsWith(code int) string {
	p.t.Helper()
	require.NoError(p.t, p.stdin.Close())
	err := p.cmd.Wait()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		require.NoError(p.t, err)
	}
	require.Equal(p.t, code, p.cmd.ProcessState.ExitCode(), "%v\n%s", p.cmd.Args, p.stderr.String())
	return p.stdout.String()
}

// startNodes starts embedded nodes and returns a --node flag for each.
func startNodes(t *testing.T, n int) (nodes []*miniredis.Miniredis, flags []string) {
	t.Helper()
	for range n {
		m := miniredis.RunT(t)
		m.ClockTTL(true)
		nodes = append(nodes, m)
		flags = append(flags, "--node", "redis://"+m.Addr())
	}
	return nodes, flags
}

func join(parts ...[]string) []string {
	var all []string
	for _, p := range parts {
		all = append(all, p...)
	}
	return all
}

func TestRunAcceptsReleasedFlagsAndEnvironment(t *testing.T) {
	t.Parallel()
	nodes, flags := startNodes(t, 3)
	script := `echo "$DISTLOCK_KEY"; test -n "$DISTLOCK_TOKEN" && test "$DISTLOCK_FENCING_TOKEN" -gt 0`
	command := []string{"--", "sh", "-c", script}
	options := []string{
		"run", "--key", "job", "--ttl", "1h", "--wait", "30s", "--grace", "1s", "--node-timeout", "10s",
		"--restart-guard", "0s",
	}
	require.Equal(t, "job\n", start(t, nil, join(options, flags, command)...).endsWith(0))

	var urls []string
	for _, n := range nodes {
		urls = append(urls, "redis://"+n.Addr())
	}
	env := []string{"DISTLOCK_NODES=" + strings.Join(urls, ",")}
	require.Equal(t, "job\n", start(t, env, join(options, []string{"--keep"}, command)...).endsWith(0))
	require.Greater(t, nodes[0].TTL("job"), 50*time.Minute, "--keep leaves the key")
}

func TestStatusAcceptsReleasedFlags(t *testing.T) {
	t.Parallel()
	_, flags := startNodes(t, 1)
	start(t, nil, join([]string{"status", "--key", "job", "--node-timeout", "10s", "--json"}, flags)...).endsWith(0)
}

// With --help, chaos reads its flags and starts nothing.
func TestChaosAcceptsReleasedFlags(t *testing.T) {
	t.Parallel()
	for _, flags := range [][]string{
		{"--seed", "1"},
		{"--duration", "1s"},
		{"--nodes", "3"},
		{"--clients", "2"},
		{"--faults", "slow,frozen"},
		{"--processes"},
		{"--plain"},
		{"--node", "redis://" + redistest.ClosedAddr(t)},
		{"--allow-destructive"},
		{"--simulate"},
		{"--seeds", "1"},
		{"--jobs", "1"},
		{"--miniredis"},
		{"--months"},
		{"--report", ""},
		{"--scenario", "holder-paused,failover"},
		{"--no-fencing"},
		{"--no-recovery"},
	} {
		start(t, nil, join([]string{"chaos"}, flags, []string{"--help"})...).endsWith(0)
	}
}

func TestExitCodesKeepTheirNumbers(t *testing.T) {
	t.Parallel()
	free, freeFlags := startNodes(t, 1)
	held, heldFlags := startNodes(t, 1)
	require.NoError(t, held[0].Set("job", "another owner"))
	held[0].SetTTL("job", time.Hour)
	down, downFlags := startNodes(t, 1)
	down[0].Close()
	file := filepath.Join(t.TempDir(), "not-executable")
	require.NoError(t, os.WriteFile(file, nil, 0o600))

	run := []string{"run", "--key", "job", "--node-timeout", "10s"}
	for name, c := range map[string]struct {
		code int
		args []string
	}{
		"the command's own":              {7, join(run, freeFlags, []string{"--", "sh", "-c", "exit 7"})},
		"signal 9 ended the command":     {137, join(run, freeFlags, []string{"--", "sh", "-c", "kill -9 $$"})},
		"usage: no node":                 {64, join(run, []string{"--", "true"})},
		"unavailable: the node is down":  {69, join(run, downFlags, []string{"--", "true"})},
		"held":                           {75, join(run, heldFlags, []string{"--", "true"})},
		"the command cannot be run":      {126, join(run, freeFlags, []string{"--", file})},
		"the command is not found":       {127, join(run, freeFlags, []string{"--", file + "-missing"})},
		"status: usage":                  {64, []string{"status", "--key", "job"}},
		"status: unavailable":            {69, join([]string{"status", "--key", "job"}, downFlags)},
		"status: held is a result":       {0, join([]string{"status", "--key", "job", "--node-timeout", "10s"}, heldFlags)},
		"chaos: the run is not possible": {2, []string{"chaos", "--nodes", "0"}},
	} {
		t.Run(name, func(t *testing.T) { start(t, nil, c.args...).endsWith(c.code) })
	}
	t.Run("lost", func(t *testing.T) {
		p := start(t, nil, join(run, freeFlags, []string{"--ttl", "1h", "--", "sh", "-c", "read line; exit 0"})...)
		require.Eventually(t, func() bool { return free[0].Exists("job") }, time.Minute, time.Millisecond)
		require.NoError(t, free[0].Set("job", "another owner"))
		p.endsWith(79)
	})
}

// requireFields requires fields with values of the given types. A later version may add more.
func requireFields(t *testing.T, object any, fields map[string]any) {
	t.Helper()
	require.IsType(t, map[string]any{}, object)
	for name, value := range fields {
		found, ok := object.(map[string]any)[name]
		require.True(t, ok, name)
		require.IsType(t, value, found, name)
	}
}

func TestStatusWritesReleasedFields(t *testing.T) {
	t.Parallel()
	nodes, flags := startNodes(t, 3)
	const token = "22a0bd00-d15c-4bd1-a50e-989b2375f64d"
	for _, n := range nodes {
		require.NoError(t, n.Set("job", token))
		n.SetTTL("job", time.Hour)
		require.NoError(t, n.Set("{job}:fence", "42"))
	}
	status := func(code int) map[string]any {
		var report map[string]any
		out := start(t, nil, join([]string{"status", "--json", "--key", "job", "--node-timeout", "10s"}, flags)...).endsWith(code)
		require.NoError(t, json.Unmarshal([]byte(out), &report), out)
		requireFields(t, report, map[string]any{
			"key": "", "state": "", "locked": true, "token": "", "fencing_token": 0.0, "remaining_ms": 0.0, "nodes": []any{},
		})
		for _, node := range report["nodes"].([]any) {
			requireFields(t, node, map[string]any{"node": "", "state": "", "remaining_ms": 0.0, "latency_ms": 0.0})
		}
		return report
	}
	report := status(0)
	require.Equal(t, []any{"job", "held", true, token, 42.0},
		[]any{report["key"], report["state"], report["locked"], report["token"], report["fencing_token"]})

	nodes[0].Close()
	nodes[1].Close()
	report = status(69)
	require.Equal(t, "unknown", report["state"])
	requireFields(t, report, map[string]any{"error": ""})
	requireFields(t, report["nodes"].([]any)[0], map[string]any{"error": ""})
}

func TestChaosWritesReleasedFields(t *testing.T) {
	t.Parallel()
	p := start(t, nil, "chaos", "--simulate", "--seed", "3", "--seeds", "2", "--jobs", "1", "--report", "r.html")
	p.endsWith(0)
	text, err := os.ReadFile(filepath.Join(p.cmd.Dir, "r.json"))
	require.NoError(t, err)
	var report map[string]any
	require.NoError(t, json.Unmarshal(text, &report))
	for _, name := range []string{
		"layer", "seed", "seeds", "command", "version", "began", "nodes", "clients", "ttl", "guard", "verdict", "matrix",
		"unreached", "counts", "latency", "history", "conclusion",
	} {
		_, found := report[name]
		require.True(t, found, name)
	}
	requireFields(t, report["verdict"], map[string]any{"overlaps": 0.0, "staleWrites": 0.0, "lostUpdates": 0.0})
}

func TestOnceStatusAndReleaseKeepTheirFlagsAndFields(t *testing.T) {
	t.Parallel()
	_, flags := startNodes(t, 1)
	lock := join(flags, []string{"--key", "job", "--node-timeout", "10s"})
	once := join([]string{"run", "--once", "1h", "--owner", "web-7"}, lock, []string{"--", "echo", "ran"})
	require.Equal(t, "ran\n", start(t, nil, once...).endsWith(0))
	require.Empty(t, start(t, nil, once...).endsWith(0))

	held := start(t, nil, join([]string{"run", "--quiet", "--held-code", "111"}, lock, []string{"--", "true"})...)
	held.endsWith(111)
	require.Empty(t, held.stderr.String())

	var report map[string]any
	require.NoError(t, json.Unmarshal([]byte(start(t, nil, join([]string{"status", "--json"}, lock)...).endsWith(0)), &report))
	require.Equal(t, []any{true, "web-7"}, []any{report["completed"], report["owner"]})

	start(t, nil, join([]string{"release", "--token", "another"}, lock)...).endsWith(75)
	start(t, nil, join([]string{"release", "--token", report["token"].(string)}, lock)...).endsWith(0)
	require.Equal(t, "ran\n", start(t, nil, once...).endsWith(0))
}

func TestCheckKeepsItsFlagsAndFields(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	check := []string{"check", "--node", "redis://" + server.Addr(), "--key", "myapp:", "--ttl", "1m", "--node-timeout", "10s"}
	start(t, nil, check...).endsWith(0)

	server.Do("CONFIG", "SET", "maxmemory", "1gb")
	server.Do("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
	var findings []any
	out := start(t, nil, join(check, []string{"--restart-guard", "1m", "--json"})...).endsWith(1)
	require.NoError(t, json.Unmarshal([]byte(out), &findings))
	require.NotEmpty(t, findings)
	requireFields(t, findings[0], map[string]any{"severity": "", "node": "", "problem": "", "remedy": ""})

	server.Kill()
	start(t, nil, check...).endsWith(69)
}

func TestClustersAndSentinelsKeepTheirFlagsAndVariables(t *testing.T) {
	t.Parallel()
	config := filepath.Join(t.TempDir(), "sentinel.conf")
	master := strings.Replace(redistest.Start(t).Addr(), ":", " ", 1)
	require.NoError(t, os.WriteFile(config, []byte("sentinel monitor main "+master+" 1\n"), 0o600))
	status := []string{"status", "--key", "job", "--node-timeout", "10s"}
	for kind, url := range map[string]string{
		"cluster":  "redis://" + redistest.StartCluster(t, 1, 0).Nodes[0].Addr(),
		"sentinel": "redis://" + redistest.StartSentinel(t, config).Addr() + "?master_name=main",
	} {
		start(t, nil, join(status, []string{"--" + kind, url})...).endsWith(0)
		start(t, []string{"DISTLOCK_" + strings.ToUpper(kind) + "=" + url}, status...).endsWith(0)
	}
}

// With --help, a subcommand reads its flags and starts nothing.
func TestTheFlagsForConnectionsAndSettingsStay(t *testing.T) {
	t.Parallel()
	credentials := []string{"--password-file", "f", "--cacert", "f", "--cert", "f", "--cert-key", "f"}
	for _, name := range []string{"run", "status", "list", "release", "check", "chaos"} {
		start(t, nil, join([]string{name, "--min-replicas", "1"}, credentials, []string{"--help"})...).endsWith(0)
	}
	settings := []string{"--ttl", "1s", "--node-timeout", "1s", "--restart-guard", "1s", "--nodes-from-env"}
	for _, prefix := range []string{"--prefix", "--key-prefix"} {
		start(t, nil, join([]string{"chaos", prefix, "myapp:"}, settings, []string{"--help"})...).endsWith(0)
	}
}

func TestRunKeepsItsPasswordVariableAndTimeout(t *testing.T) {
	t.Parallel()
	node := miniredis.NewMiniRedis()
	node.RequireAuth("secret") // before Start, because miniredis reads the password without its mutex
	require.NoError(t, node.Start())
	t.Cleanup(node.Close)
	run := []string{"run", "--key", "job", "--node-timeout", "10s", "--timeout", "10ms", "--node", "redis://" + node.Addr()}
	start(t, []string{"DISTLOCK_PASSWORD=secret"}, join(run, []string{"--", "sleep", "60"})...).endsWith(124)
}

func TestPermitsReadersAndListKeepTheirFlagsAndFields(t *testing.T) {
	t.Parallel()
	nodes, flags := startNodes(t, 1)
	flags = append(flags, "--node-timeout", "10s")
	hold := func(stored string, args ...string) *process {
		script := []string{"--", "sh", "-c", `read line; test -n "$DISTLOCK_LEASES" && echo "$DISTLOCK_PERMIT"`}
		p := start(t, nil, join([]string{"run", "--ttl", "1h"}, args, flags, script)...)
		require.Eventually(t, func() bool { return nodes[0].Exists(stored) }, time.Minute, time.Millisecond)
		return p
	}
	decode := func(into any, args ...string) {
		out := start(t, nil, join(args, flags, []string{"--json"})...).endsWith(0)
		require.NoError(t, json.Unmarshal([]byte(out), into), out)
	}
	reader := hold("my:doc", "--key", "my:doc", "--shared")
	first := hold("pool", "--key", "pool", "--permits", "2")
	second := hold("{pool}:distlock:permit:1", "--key", "pool", "--permits", "2")
	start(t, nil, join([]string{"run", "--key", "job", "--once", "1h"}, flags, []string{"--", "true"})...).endsWith(0)

	var locks []any
	decode(&locks, "list", "--prefix", "my:")
	require.Len(t, locks, 1)
	requireFields(t, locks[0], map[string]any{
		"key": "", "state": "", "locked": true, "completed": true, "readers": 0.0, "owner": "", "token": "",
		"fencing_token": 0.0, "remaining_ms": 0.0,
	})
	decode(&locks, "list", "--prefix", "pool")
	require.Len(t, locks, 1)
	requireFields(t, locks[0], map[string]any{"held_permits": []any{}})
	var pool struct{ Permits []any }
	decode(&pool, "status", "--key", "pool")
	require.NotEmpty(t, pool.Permits)
	requireFields(t, pool.Permits[0], map[string]any{"permit": 0.0, "owner": "", "token": "", "remaining_ms": 0.0})
	var job any
	decode(&job, "status", "--key", "job")
	requireFields(t, job, map[string]any{"since_success_ms": 0.0})

	require.Equal(t, []string{"0\n", "0\n", "1\n"}, []string{reader.endsWith(0), first.endsWith(0), second.endsWith(0)})
}

func TestRunKeepsVerboseAndStatusTheAgeOfALease(t *testing.T) {
	t.Parallel()
	nodes, flags := startNodes(t, 1)
	lock, now := join(flags, []string{"--key", "job", "--node-timeout", "10s"}), time.Now()
	nodes[0].SetTime(now)
	start(t, nil, join([]string{"run", "--verbose", "--keep", "--ttl", "1h"}, lock, []string{"--", "true"})...).endsWith(0)
	nodes[0].SetTime(now.Add(time.Minute))
	nodes[0].FastForward(time.Minute)

	var report any
	require.NoError(t, json.Unmarshal([]byte(start(t, nil, join([]string{"status", "--json"}, lock)...).endsWith(0)), &report))
	requireFields(t, report, map[string]any{"held_ms": 0.0})
}

func TestTheFailoverGuardKeepsItsFlagsAndFields(t *testing.T) {
	t.Parallel()
	start(t, nil, "chaos", "--failover-guard", "1m", "--no-scenarios", "--help").endsWith(0)

	config := filepath.Join(t.TempDir(), "sentinel.conf")
	master := redistest.Start(t)
	require.NoError(t, os.WriteFile(config, []byte("sentinel monitor main "+strings.Replace(master.Addr(), ":", " ", 1)+" 1\n"), 0o600))
	url := "redis://" + redistest.StartSentinel(t, config).Addr() + "?master_name=main"
	server := []string{"--sentinel", url, "--node-timeout", "10s", "--min-replicas", "1", "--failover-guard", "1h"}
	lock := join(server, []string{"--key", "my-job", "--guard-prefix", "my-"})
	start(t, nil, join([]string{"check"}, server, []string{"--help"})...).endsWith(0)
	start(t, nil, join([]string{"run"}, lock, []string{"--help"})...).endsWith(0)
	status := func() map[string]any {
		var report struct{ Nodes []map[string]any }
		out := start(t, nil, join([]string{"status", "--json"}, lock)...).endsWith(0)
		require.NoError(t, json.Unmarshal([]byte(out), &report), out)
		require.Len(t, report.Nodes, 1)
		return report.Nodes[0]
	}

	node := status()
	requireFields(t, node, map[string]any{"server": ""})
	requireFields(t, node["missing_replicas"], map[string]any{"working": 0.0, "needed": 0.0})
	redistest.Start(t).Follow(master)
	requireFields(t, status()["failover_guard"], map[string]any{"reason": "", "remaining_ms": 0.0})
}

func TestStatusKeepsItsNotesConditionsAndWarnings(t *testing.T) {
	t.Parallel()
	master := redistest.Start(t)
	lock := []string{"--node", master.Addr(), "--node-timeout", "10s", "--key", "my:job"}
	guard := []string{"--min-replicas", "1", "--failover-guard", "1h"}
	status := func(flags ...string) map[string]any {
		var report struct{ Nodes []map[string]any }
		out := start(t, nil, join([]string{"status", "--json"}, lock, flags)...).endsWith(0)
		require.NoError(t, json.Unmarshal([]byte(out), &report), out)
		require.Len(t, report.Nodes, 1)
		return report.Nodes[0]
	}

	master.Do("SET", "my:distlock:guard:1", "none 1 3600000")
	requireFields(t, status(), map[string]any{"note": ""})

	start(t, nil, join([]string{"run"}, lock, guard, []string{"--", "true"})...).endsWith(69)
	node := status()
	requireFields(t, node["failover_guard"], map[string]any{"condition": ""})
	requireFields(t, node["missing_replicas"], map[string]any{"condition": ""})

	for _, replica := range redistest.StartN(t, 3) {
		replica.Follow(master)
	}
	master.AwaitReplicas(3)
	requireFields(t, status(guard...), map[string]any{"warning": ""})
}

func TestStrictChecksUnfencedLocksAndBadKeysStay(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, "--save", "")
	lock := []string{"--node", server.Addr(), "--node-timeout", "10s", "--key", "job"}
	start(t, nil, join([]string{"check", "--no-fencing"}, lock)...).endsWith(0)
	start(t, nil, join([]string{"check", "--strict"}, lock)...).endsWith(1)
	start(t, nil, join([]string{"run", "--no-fencing"}, lock, []string{"--", "true"})...).endsWith(0)

	server.Do("RPUSH", "{job}:fence", "data")
	var report struct{ Nodes []map[string]any }
	out := start(t, nil, join([]string{"status", "--json"}, lock)...).endsWith(0)
	require.NoError(t, json.Unmarshal([]byte(out), &report), out)
	require.Len(t, report.Nodes, 1)
	requireFields(t, report.Nodes[0], map[string]any{"bad_key": ""})
}

func TestAcceptedFindingsAndFrequentRenewalsStay(t *testing.T) {
	t.Parallel()
	lock := []string{"--node", redistest.Start(t, "--save", "").Addr(), "--node-timeout", "10s", "--key", "job"}
	start(t, nil, join([]string{"run", "--renew-every", "250ms"}, lock, []string{"--", "true"})...).endsWith(0)

	var findings []map[string]any
	out := start(t, nil, join([]string{"check", "--json", "--strict", "--accept", "no-persistence"}, lock)...).endsWith(0)
	require.NoError(t, json.Unmarshal([]byte(out), &findings), out)
	require.NotEmpty(t, findings)
	require.Equal(t, []any{"no-persistence", true}, []any{findings[0]["id"], findings[0]["accepted"]})
}

func TestAFindingBehindSentinelKeepsItsServer(t *testing.T) {
	t.Parallel()
	config := filepath.Join(t.TempDir(), "sentinel.conf")
	master := redistest.Start(t, "--maxmemory", "1gb", "--maxmemory-policy", "allkeys-lru")
	require.NoError(t, os.WriteFile(config, []byte("sentinel monitor main "+strings.Replace(master.Addr(), ":", " ", 1)+" 1\n"), 0o600))
	url := "redis://" + redistest.StartSentinel(t, config).Addr() + "?master_name=main"
	var findings []struct{ Server string }
	out := start(t, nil, "check", "--sentinel", url, "--node-timeout", "10s", "--json").endsWith(1)
	require.NoError(t, json.Unmarshal([]byte(out), &findings), out)
	require.NotEmpty(t, findings)
	addr, _, _ := strings.Cut(findings[0].Server, " ")
	require.Equal(t, master.Addr(), addr)
}

func TestTheTableOfFeaturesKeepsItsFlagAndFields(t *testing.T) {
	t.Parallel()
	check := []string{"check", "--node", redistest.Start(t).Addr(), "--node-timeout", "10s", "--features", "--json"}
	var report map[string]any
	out := start(t, nil, check...).endsWith(0)
	require.NoError(t, json.Unmarshal([]byte(out), &report), out)
	requireFields(t, report, map[string]any{"servers": []any{}, "features": []any{}, "findings": []any{}})
	results := make(map[any]any)
	for _, feature := range report["features"].([]any) {
		requireFields(t, feature, map[string]any{"name": "", "detail": "", "result": ""})
		row := feature.(map[string]any)
		require.Contains(t, []string{"works", "limited", "fails", "not-tried"}, row["result"])
		results[row["name"]] = row["result"]
	}
	require.Equal(t, "works", results["recovery"])
}

func TestTheRecoveryKeepsItsFlagVariableAndFields(t *testing.T) {
	t.Parallel()
	start(t, nil, "check", "--no-recovery", "--help").endsWith(0)

	master := redistest.Start(t) // The command has been built by now, so status finds a server that is still new.
	lock := []string{"--node", master.Addr(), "--node-timeout", "10s", "--key", "job"}
	run := func(env []string, flags ...string) {
		start(t, env, join([]string{"run"}, lock, flags, []string{"--", "true"})...).endsWith(0)
	}
	status := func() map[string]any {
		var report struct{ Nodes []map[string]any }
		out := start(t, nil, join([]string{"status", "--json"}, lock)...).endsWith(0)
		require.NoError(t, json.Unmarshal([]byte(out), &report), out)
		require.Len(t, report.Nodes, 1)
		return report.Nodes[0]
	}
	requireFields(t, status(), map[string]any{"just_started": ""})

	// Only a run with the recovery leaves the marker of a promotion, from which status knows of it.
	master.Follow(redistest.Start(t))
	master.Do("REPLICAOF", "NO", "ONE")
	run(nil, "--no-recovery")
	run([]string{"DISTLOCK_NO_RECOVERY=1"})
	require.NotContains(t, status(), "just_promoted")
	run(nil)
	requireFields(t, status(), map[string]any{"just_promoted": ""})
}

func TestRunKeepsItsProbes(t *testing.T) {
	t.Parallel()
	_, flags := startNodes(t, 1)
	program := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(program.Close)
	addr := redistest.ClosedAddr(t)
	run := []string{"run", "--key", "job", "--node-timeout", "10s", "--listen", addr, "--liveness-url", program.URL}
	p := start(t, nil, join(run, flags, []string{"--", "sh", "-c", "read line; exit 0"})...)
	for path, text := range map[string]string{"/readyz": "", "/livez": "", "/metrics": "distlock_lock_count"} {
		require.Eventually(t, func() bool {
			response, err := program.Client().Get("http://" + addr + path)
			if err != nil {
				return false
			}
			defer response.Body.Close()
			body, err := io.ReadAll(response.Body)
			return err == nil && response.StatusCode == http.StatusOK && strings.Contains(string(body), text)
		}, time.Minute, 10*time.Millisecond, path)
	}
	p.endsWith(0)
}

func TestScenariosKeepTheirNamesAndFields(t *testing.T) {
	t.Parallel()
	help := start(t, nil, "chaos", "--help").endsWith(0)
	require.Subset(t, strings.Fields(strings.NewReplacer(",", " ", ".", " ").Replace(help)), []string{
		"minority-down", "majority-down", "holder-killed", "holder-cut-off", "holder-paused", "restart-without-data", "failover",
		"clock-jump", "client-clock", "replies-lost", "replies-late", "network-split", "key-deleted", "extension", "permits",
		"readers", "once", "tokens", "lease-moved", "aimed-faults",
	})

	p := start(t, nil, "chaos", "--scenario", "tokens", "--nodes", "3", "--report", "r.html")
	require.NoError(t, p.stdin.Close())
	_ = p.cmd.Wait() // On a busy machine the run is inconclusive, and writes the same fields.
	require.Contains(t, []int{0, 2}, p.cmd.ProcessState.ExitCode(), p.stderr.String())
	text, err := os.ReadFile(filepath.Join(p.cmd.Dir, "r.json"))
	require.NoError(t, err, p.stderr.String())
	var report struct {
		Conclusion string
		Scenarios  []map[string]any
	}
	require.NoError(t, json.Unmarshal(text, &report))
	require.Contains(t, []string{"safe", "inconclusive"}, report.Conclusion)
	require.NotEmpty(t, report.Scenarios)
	require.Contains(t, []string{"passed", "not-run"}, report.Scenarios[0]["outcome"])
}
