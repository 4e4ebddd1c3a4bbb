//go:build integration && unix

package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/internal/test/redistest"
)

// results has the result of each row of check --features, by its name.
type results map[string]string

var usualFeatures = strings.Fields("lock renewal fencing notifications once lead permits readers groups resume inspect list")

// usualResults returns those of a server on which everything works, but for the given changes.
func usualResults(changes results) results {
	all := results{"replicas": "not-tried", "guard": "not-tried", "recovery": "works"}
	for _, name := range usualFeatures {
		all[name] = "works"
	}
	if changes["guard"] != "" { // The guard was given, and replaces the recovery.
		all["recovery"] = "not-tried"
	}
	maps.Copy(all, changes)
	return all
}

// A featureCheck is the output of check --features --json.
type featureCheck struct {
	code    int
	servers []string
	results results
	details map[string]string
	stderr  string
}

// patiently gives a busy machine time to answer.
var patiently = []string{"check", "--features", "--prefix", "shop:", "--node-timeout", "4s"}

func checkFeaturesOf(t *testing.T, flags ...string) featureCheck {
	t.Helper()
	code, stdout, stderr := inProcess(args(patiently, "--json", flags)...)
	var report struct {
		Servers  []string
		Features []struct{ Name, Result, Detail string }
	}
	require.NoError(t, json.Unmarshal([]byte(stdout), &report), stdout, stderr)
	c := featureCheck{code, report.Servers, results{}, map[string]string{}, stderr}
	for _, f := range report.Features {
		c.results[f.Name], c.details[f.Name] = f.Result, f.Detail
	}
	return c
}

func (c featureCheck) requireResults(t *testing.T, changes results) {
	t.Helper()
	require.Equal(t, usualResults(changes), c.results, "%q\n%s", c.details, c.stderr)
}

func requireNoKeys(t *testing.T, servers ...*redistest.Server) {
	t.Helper()
	for _, server := range servers {
		require.Empty(t, server.Do("KEYS", "*"))
	}
}

func statistic(t *testing.T, server *redistest.Server, name string) int {
	t.Helper()
	n, err := strconv.Atoi(regexp.MustCompile(name + `:(\d+)`).FindStringSubmatch(fmt.Sprint(server.Do("INFO", "stats")))[1])
	require.NoError(t, err)
	return n
}

func TestEachFeatureWorksOnASmallServerBesideAnotherProgram(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, "--maxclients", "20")
	server.Do("SET", "shop:cart", "data")
	program := server.Client()
	for range 8 {
		conn := program.Conn()
		defer conn.Close()
		require.NoError(t, conn.Ping(t.Context()).Err())
	}
	c := checkFeaturesOf(t, "--node", server.Addr())
	c.requireResults(t, nil)
	require.Zero(t, c.code)
	require.Empty(t, c.stderr)
	require.Len(t, c.servers, 1)
	require.Regexp(t, `^(Redis|Valkey) \d+\.\d+\.\d+$`, c.servers[0])
	require.Equal(t, []any{"shop:cart"}, server.Do("KEYS", "*"))
	require.Zero(t, statistic(t, server, "rejected_connections"))
	require.Less(t, statistic(t, server, "total_commands_processed"), 3000)
}

func TestTheTableStandsBeforeTheFindingsWhoseExitCodeStays(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	code, stdout, stderr := inProcess(args(patiently, "--strict", "--node", server.Addr())...)
	require.Equal(t, exit.False, code)
	_, findings, _ := inProcess("check", "--prefix", "shop:", "--node-timeout", "4s", "--node", server.Addr())
	require.Equal(t, findings, stderr)
	require.NotContains(t, stdout, server.Addr())
	require.Regexp(t, `^distlock .* on one node: \w+ [\d.]+\n\n\| feature .*\n\| -+ \| -+ \| -+ \|\n\| lock `, stdout)
	require.Regexp(t, `\| failover +\| not-tried .*\n\| restart +\| not-tried .*\n\nFindings: .no-persistence. \(risky\)`, stdout)

	server.Kill()
	code, stdout, _ = inProcess(args(patiently, "--node", server.Addr())...)
	require.Equal(t, exit.Unavailable, code)
	require.Empty(t, stdout)
}

func TestEachFeatureWorksForTheUserOfTheManualInAnotherDatabase(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	server.Do("ACL", "SETUSER", "app", "on", ">secret")
	node := []string{"--node", "redis://app:secret@" + server.Addr() + "/2"}
	_, stdout, _ := inProcess(args("check", "--prefix", "shop:", "--node-timeout", "4s", node)...)
	var command []any
	for word := range strings.FieldsSeq(regexp.MustCompile(`ACL SETUSER .*`).FindString(stdout)) {
		command = append(command, strings.Trim(word, "'"))
	}
	server.Do(append(command, "~shop:*", "~{shop:*", "&distlock:wake:*")...)
	c := checkFeaturesOf(t, node...)
	c.requireResults(t, nil)
	require.Empty(t, c.stderr)
	require.False(t, server.Reports("keyspace", "db2"))
}

func TestEachFeatureWorksBehindSentinelWithoutLengtheningItsGuard(t *testing.T) {
	t.Parallel()
	servers := redistest.StartN(t, 3)
	master := servers[0]
	servers[1].Follow(master)
	servers[2].Follow(master)
	sentinel := "redis://" + redistest.StartSentinels(t, 1, master, time.Hour)[0].Addr() + "?master_name=" + redistest.MasterName
	flags := []string{"--sentinel", sentinel, "--min-replicas", "1", "--failover-guard", "1h"}
	c := checkFeaturesOf(t, flags...)
	c.requireResults(t, results{"replicas": "works", "guard": "works"})
	require.Contains(t, c.details["guard"], "refuses locks for another")
	const marker = "shop:distlock:guard:1"
	require.Equal(t, []any{marker}, master.Do("KEYS", "*shop*"))
	started := master.Do("GET", marker).(string)
	require.True(t, strings.HasSuffix(started, " 0"), "the guard's time was stored: %s", started)

	over := strings.Fields(started)[0] + " 1 0"
	master.Do("SET", marker, over)
	c = checkFeaturesOf(t, flags...)
	c.requireResults(t, results{"replicas": "works", "guard": "works"})
	require.Contains(t, c.details["guard"], "no longer delays new locks")
	require.Equal(t, over, master.Do("GET", marker))

	master.Do("SET", marker, strings.TrimSuffix(started, "0")+"36000000")
	checkFeaturesOf(t, flags...).requireResults(t, results{"replicas": "works", "guard": "limited"})

	master.Do("DEL", marker)
	redistest.Start(t).Follow(master) // One of three replicas makes no majority.
	checkFeaturesOf(t, flags...).requireResults(t, results{"replicas": "works", "guard": "fails"})
}

func TestEachFeatureWorksOnACluster(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 2, 1)
	cluster.Replicate(cluster.Nodes[2], cluster.Nodes[0])
	checkFeaturesOf(t, "--cluster", cluster.Nodes[0].Addr()).requireResults(t, nil)
	requireNoKeys(t, cluster.Nodes[:2]...)

	cluster.AwaitReplication()
	code, stdout, stderr := inProcess("check", "--features", "--cluster", cluster.Nodes[0].Addr(), "--node-timeout", "4s",
		"--prefix", "{shop}:", "--min-replicas", "1", "--failover-guard", "1m")
	require.Zero(t, code, stderr)
	require.Equal(t, len(usualFeatures)+2, strings.Count(stdout, "| works "), stdout)
	require.Equal(t, []any{"{shop}:distlock:guard:1"}, cluster.Nodes[0].Do("KEYS", "*shop*"))
}

func TestEachFeatureWorksOnAQuorumAlsoWithoutOneNode(t *testing.T) {
	t.Parallel()
	servers := redistest.StartN(t, 3)
	flags := []string{"--restart-guard", "1h"}
	for _, server := range servers {
		flags = append(flags, "--node", server.Addr())
	}
	c := checkFeaturesOf(t, flags...)
	c.requireResults(t, results{"guard": "works"})
	require.Len(t, c.servers, 3)
	requireNoKeys(t, servers...)

	servers[2].Kill()
	c = checkFeaturesOf(t, flags...)
	c.requireResults(t, results{"guard": "works"})
	require.Equal(t, "unknown", c.servers[2])
	requireNoKeys(t, servers[:2]...)
}

func TestAnInterruptedCheckOfFeaturesDeletesItsKeys(t *testing.T) {
	t.Parallel()
	// Each signal arrives while the server has a request that names this text.
	for moment := range strings.FieldsSeq(":check: :lock :notifications}:queue :once}:success :lead permit:1 :groups:c :resume") {
		server := redistest.Start(t)
		arrived, signaled := make(chan struct{}), make(chan struct{})
		var wasSeen atomic.Bool
		addr := redistest.NewFilter(t, server.Addr(), func(request []string, forward func([]string) string) string {
			reply := forward(request)
			isMoment := request[0] == "evalsha" && strings.Contains(strings.Join(request, " "), moment)
			if isMoment && !wasSeen.Swap(true) {
				close(arrived)
				<-signaled
			}
			return reply
		})
		s := startSession(t, binary, args(patiently, "--node", addr)...)
		select {
		case <-arrived:
		case <-time.After(testTimeout):
			require.Fail(t, "no request has named "+moment)
		}
		s.signal(syscall.SIGTERM)
		time.AfterFunc(100*time.Millisecond, func() { close(signaled) })
		stderr := s.wait()
		if code := s.cmd.ProcessState.ExitCode(); code != 0 { // On a busy machine, the check may end first.
			require.Equal(t, exit.Signal+int(syscall.SIGTERM), code, stderr)
			require.Equal(t, "distlock: terminated before all features were tried\n", stderr)
		}
		require.Empty(t, server.Do("KEYS", "*"), moment)
	}
}

func TestACheckOfFeaturesEndsAtASignalAlthoughTheServerHangs(t *testing.T) {
	t.Parallel()
	// The server hangs from the first script that names this text.
	for _, moment := range []string{":check:", ":lock", ":lead"} {
		t.Run(moment, func(t *testing.T) {
			t.Parallel()
			server := redistest.Start(t)
			hung := make(chan struct{})
			hang := sync.OnceFunc(func() { server.Freeze(); close(hung) })
			addr := redistest.NewFilter(t, server.Addr(), func(request []string, forward func([]string) string) string {
				if request[0] == "evalsha" && strings.Contains(strings.Join(request, " "), moment) {
					hang()
				}
				return forward(request)
			})
			defer server.Thaw()
			s := startSession(t, binary, "check", "--features", "--node", "redis://"+addr+"?read_timeout=1h")
			select {
			case <-hung:
			case <-time.After(testTimeout):
				require.Fail(t, "no request has named "+moment)
			}
			s.signal(syscall.SIGTERM)
			began := time.Now()
			stderr := s.wait()
			t.Log(time.Since(began), stderr)
			require.Equal(t, exit.Signal+int(syscall.SIGTERM), s.cmd.ProcessState.ExitCode(), stderr)
		})
	}
}
