//go:build integration && unix

package main

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/test/redistest"
)

// isTrialOf reports whether a request is a script on a key of the trial of a feature.
func isTrialOf(feature string, request []string) bool {
	return redistest.IsScript(request) && regexp.MustCompile(`-[0-9a-f]{12}:`+feature+`\b`).MatchString(request[3])
}

// rewriting returns the address of a server that replaces text in the scripts for which applies is true.
func rewriting(t *testing.T, server *redistest.Server, text, replacement string, applies func([]string) bool) string {
	return redistest.NewFilter(t, server.Addr(), func(request []string, forward func([]string) string) string {
		switch {
		case !applies(request):
		case request[0] == "evalsha":
			return "-NOSCRIPT No matching script.\r\n"
		default:
			request[1] = strings.ReplaceAll(request[1], text, replacement)
		}
		return forward(request)
	})
}

// withInfo returns the address of a server in whose INFO pattern is replaced.
func withInfo(t *testing.T, addr, pattern, replacement string) string {
	return redistest.NewFilter(t, addr, func(request []string, forward func([]string) string) string {
		reply := forward(request)
		if request[0] != "info" {
			return reply
		}
		_, text, _ := strings.Cut(regexp.MustCompile(pattern).ReplaceAllLiteralString(reply, replacement), "\n")
		return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text)
	})
}

// No request fails here, so only a trial that looks at the results notices anything.
func TestARowFailsIfTheServerForgetsTheLocksOfThatFeature(t *testing.T) {
	t.Parallel()
	for _, feature := range usualFeatures {
		t.Run(feature, func(t *testing.T) {
			t.Parallel()
			server := redistest.Start(t)
			addr := redistest.NewFilter(t, server.Addr(), func(request []string, forward func([]string) string) string {
				reply := forward(request)
				if isTrialOf(feature, request) {
					forward([]string{"del", request[3]})
				}
				return reply
			})
			c := checkFeaturesOf(t, "--node", addr)
			require.Equal(t, "fails", c.results[feature], c.details)
			if feature != "fencing" { // Its failure also limits the lock.
				c.requireResults(t, results{feature: "fails"})
			}
			requireNoKeys(t, server)
		})
	}
}

func TestARowChangesIfACommandOfItsScriptsDoesNothing(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ feature, text, replacement, result, detail string }{
		{"lock", "'PX', ARGV[2]", "'EX', ARGV[2]", "fails", "did not expire"},
		{"renewal", "'PEXPIRE'", "'EXISTS'", "fails", "did not make the lock last longer"},
		{"notifications", "'PUBLISH'", "'EXISTS'", "limited", "waiters poll"},
		{"readers", "'another library', 'NX'", "'another library'", "limited", "overwrites a read lock"},
	} {
		t.Run(c.feature, func(t *testing.T) {
			t.Parallel()
			server := redistest.Start(t)
			addr := rewriting(t, server, c.text, c.replacement, func(r []string) bool { return isTrialOf(c.feature, r) })
			got := checkFeaturesOf(t, "--node", addr)
			got.requireResults(t, results{c.feature: c.result})
			require.Contains(t, got.details[c.feature], c.detail)
			requireNoKeys(t, server)
		})
	}
}

func TestFencingFailsIfTokensDoNotRise(t *testing.T) {
	t.Parallel()
	addr := redistest.NewFilter(t, redistest.Start(t).Addr(), func(request []string, forward func([]string) string) string {
		reply := forward(request)
		if isTrialOf("fencing", request) && regexp.MustCompile(`^:\d{16}\r`).MatchString(reply) {
			return ":1700000000000000\r\n"
		}
		return reply
	})
	checkFeaturesOf(t, "--node", addr).requireResults(t, results{"fencing": "fails"})
}

func TestACommandThatIsRefusedChangesOnlyTheRowsThatNeedIt(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		command string
		flags   []string
		changes results
	}{
		{"TIME", nil, results{"lock": "limited", "fencing": "fails", "notifications": "limited"}},
		{"TIME", []string{"--no-fencing"}, results{"fencing": "not-tried", "notifications": "limited"}},
		{"SUBSCRIBE", nil, results{"notifications": "limited"}},
		{"ZSCORE", nil, results{"readers": "fails"}},
		{"SCAN", nil, results{"list": "fails"}},
		{"WAIT", []string{"--min-replicas", "1"}, results{"lock": "limited", "replicas": "fails"}},
		{
			"WAIT",
			[]string{"--failover-guard", "1m", "--min-replicas", "1"},
			results{"lock": "limited", "guard": "fails", "replicas": "fails"},
		},
		{"INFO", []string{"--restart-guard", "1m"}, results{"lock": "limited", "guard": "fails"}},
		{
			"INFO",
			[]string{"--failover-guard", "1m", "--min-replicas", "1"},
			results{"lock": "limited", "guard": "fails", "replicas": "fails"},
		},
	} {
		t.Run(c.command, func(t *testing.T) {
			t.Parallel()
			server := redistest.Start(t, "--rename-command", c.command, "")
			if c.command == "WAIT" {
				host, port, _ := strings.Cut(server.Addr(), ":")
				server.Do("CONFIG", "SET", "repl-diskless-sync-delay", 0)
				redistest.Start(t, "--replicaof", host, port)
				server.Await(func() bool { return server.Reports("replication", "state=online") })
			}
			got := checkFeaturesOf(t, append(c.flags, "--node", server.Addr())...)
			got.requireResults(t, c.changes)
			if c.changes["fencing"] == "fails" {
				require.Equal(t, "the server refuses the command TIME", got.details["fencing"])
				require.Contains(t, got.details["lock"], "only with --no-fencing")
			}
			require.Empty(t, server.Do("KEYS", "*:check:*"))
		})
	}
}

func TestReplicasFailIfNoneConfirms(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	c := checkFeaturesOf(t, "--node", server.Addr(), "--min-replicas", "1")
	c.requireResults(t, results{"lock": "limited", "replicas": "fails"})
	require.Equal(t, "too few replicas confirmed a write", c.details["replicas"])
	require.NotContains(t, c.details["lock"], "--min-replicas", "an outage is no reason to drop a setting")
	requireNoKeys(t, server)
}

func TestTheRestartGuardFailsIfItPassesANewServerOrAMajorityRejectsIt(t *testing.T) {
	t.Parallel()
	servers := redistest.StartN(t, 3)
	seemsOld := rewriting(t, servers[0], "uptime >= tonumber(ARGV[6])", "true", redistest.IsScript)
	checkFeaturesOf(t, "--node", seemsOld, "--restart-guard", "1h").requireResults(t, results{"guard": "fails"})

	flags := []string{"--restart-guard", "1h", "--node", servers[0].Addr()}
	for _, server := range servers[1:] {
		server.Do("ACL", "SETUSER", "default", "-info")
		flags = append(flags, "--node", server.Addr())
	}
	checkFeaturesOf(t, flags...).requireResults(t, results{"lock": "limited", "guard": "fails"})
	requireNoKeys(t, servers...)
}

func TestLocksAreLimitedIfOneMasterOfAClusterRejectsThem(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 2, 0)
	cluster.Nodes[1].Do("ACL", "SETUSER", "default", "-time") // It has only one slot, which no trial is likely to meet.
	require.NotEqual(t, "works", checkFeaturesOf(t, "--cluster", cluster.Nodes[0].Addr()).results["lock"])
}

func TestListIsLimitedIfItsScanDoesNotEnd(t *testing.T) {
	t.Parallel()
	addr := redistest.NewFilter(t, redistest.Start(t).Addr(), func(request []string, forward func([]string) string) string {
		if request[0] != "scan" {
			return forward(request)
		}
		time.Sleep(10 * time.Millisecond) // bounds the load
		cursor, _ := strconv.Atoi(request[1])
		return fmt.Sprintf("*2\r\n$9\r\n%d\r\n*0\r\n", max(cursor+1, 100_000_000))
	})
	checkFeaturesOf(t, "--node", addr).requireResults(t, results{"list": "limited"})
}

func TestTheKeysAreDeletedEvenIfDelIsForbidden(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	server.Do("ACL", "SETUSER", "default", "-del")
	c := checkFeaturesOf(t, "--node", server.Addr())
	require.Equal(t, "a permission is missing", c.details["lock"])
	require.Empty(t, server.Do("KEYS", "*-????????????:[a-z]*"), "a key of a trial")
}

func TestAFeatureThatHangsHidesNoOther(t *testing.T) {
	t.Parallel()
	for feature, hangs := range map[string]func([]string) bool{
		"permits": func(r []string) bool { return isTrialOf("permits", r) },
		"lead":    func(r []string) bool { return isTrialOf("lead", r) },
		"list":    func(r []string) bool { return r[0] == "scan" && strings.Contains(r[3], ":list") },
	} {
		t.Run(feature, func(t *testing.T) {
			t.Parallel()
			server := redistest.Start(t)
			c := checkFeaturesOf(t, "--node", hanging(t, server, hangs))
			c.requireResults(t, results{feature: "fails"})
			require.Contains(t, c.details[feature], "did not answer in time")
			requireNoKeys(t, server)
		})
	}
}

// hanging returns the address of a server that stops serving a connection at a request for which hangs is true.
func hanging(t *testing.T, server *redistest.Server, hangs func([]string) bool) string {
	return redistest.NewFilter(t, server.Addr(), func(request []string, forward func([]string) string) string {
		if hangs(request) {
			<-t.Context().Done()
			return redistest.Break
		}
		return forward(request)
	})
}

func TestNothingMoreIsTriedOnAServerThatHasStoppedAnswering(t *testing.T) {
	t.Parallel()
	var hasStopped atomic.Bool
	addr := redistest.NewFilter(t, redistest.Start(t).Addr(), func(r []string, forward func([]string) string) string {
		if isTrialOf("resume", r) {
			hasStopped.Store(true)
		}
		if hasStopped.Load() {
			return redistest.Break
		}
		return forward(r)
	})
	c := checkFeaturesOf(t, "--node", addr)
	c.requireResults(t, results{"resume": "fails", "inspect": "not-tried", "list": "not-tried"})
	require.Contains(t, c.stderr, `keys with "shop:distlock:check:`)
}

func TestListIsNotTriedAmongMillionsOfKeys(t *testing.T) {
	t.Parallel()
	addr := withInfo(t, redistest.Start(t).Addr(), "# Keyspace", "# Keyspace\r\ndb0:keys=20000000,expires=0,avg_ttl=0")
	checkFeaturesOf(t, "--node", addr).requireResults(t, results{"list": "not-tried"})
	checkFeaturesOf(t, "--node", "redis://"+addr+"/1").requireResults(t, nil)
}

func TestNoTextOfAServerOrAUserGetsIntoTheTableOrAScript(t *testing.T) {
	t.Parallel()
	const hostile = "|<img src=x>\x1b[2J\u009b]]'..error(1)..'"
	server := redistest.Start(t)
	server.Do("ACL", "SETUSER", "default", "resetchannels")
	refusing := redistest.NewFilter(t, server.Addr(), func(request []string, forward func([]string) string) string {
		switch {
		case request[0] == "eval" && strings.Contains(request[1], "<img"):
			t.Errorf("a script has the prefix: %s", request[1])
		case isTrialOf("once", request), request[0] == "scan":
			return "-ERR unknown command 'secret' of the user secret at " + server.Addr() + hostile + "\r\n"
		}
		return forward(request)
	})
	addr := withInfo(t, refusing, `(redis|valkey)_version:[^\r]*`, "redis_version:4.0.1"+hostile)
	flags := []string{"check", "--features", "--node-timeout", "4s", "--node", addr, "--prefix", "secret" + hostile}
	for _, format := range [][]string{nil, {"--json"}} {
		_, stdout, stderr := inProcess(args(flags, format)...)
		require.NotRegexp(t, "[\x1b\u009b]", stdout+stderr)
		require.Contains(t, stdout+stderr, "redis_version is 4.0.1|<img", "the findings have the server's text")
		table, _, _ := strings.Cut(stdout, `"findings"`)
		require.Contains(t, table, "Redis 4.0.1")
		require.Contains(t, table, "the server refuses a command")
		require.NotRegexp(t, `secret|<img|127\.0\.0\.1`, table)
	}
	requireNoKeys(t, server)
}
