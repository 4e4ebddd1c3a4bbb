//go:build integration

package chaos_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/internal/test/redistest"
)

// lockRules are the permissions of docs/production.md for one server, without the keys.
const lockRules = "&distlock:wake:* +evalsha +eval +get +set +del +exists +pttl +pexpire +time +info +lastsave " +
	"+zadd +zrem +zrange +ping +publish +subscribe +wait"

// patiently ends a URL. With the race detector, the runs of other tests can delay an answer by seconds.
const patiently = "?read_timeout=30s&dial_timeout=30s"

// serverWithUser starts a server, and returns the URL of a user with the given ACL rules.
func serverWithUser(t *testing.T, rules string) (*redistest.Server, string) {
	s := redistest.Start(t)
	require.NoError(t, s.Client().ACLSetUser(t.Context(), "app", strings.Fields("on >secret "+rules)...).Err())
	return s, "redis://app:secret@" + s.Addr()
}

func TestARunStopsBeforeItsFaultsIfTheServersDoNotWork(t *testing.T) {
	t.Parallel()
	for want, c := range map[string]struct {
		rules    string
		breakIt  []any
		replicas int
		guard    time.Duration
	}{
		"NOPERM":    {rules: "~myapp:* &* +@all"},
		"KeyPrefix": {rules: "~myapp:* &* +@all"},
		"WRONGPASS": {rules: "off"},
		"+scan":     {rules: "~* " + lockRules},
		"+info":     {rules: "~* &* +@all -info", guard: time.Minute},
		"+ping":     {rules: "~* &* +@all -ping"},
		"+del":      {rules: "~* &* +@all -del"},
		"+pttl":     {rules: "~* &* +@all -pttl"},
		"+pexpire":  {rules: "~* &* +@all -pexpire"},
		"OOM":       {rules: "~* &* +@all", breakIt: []any{"config", "set", "maxmemory", "1"}},
		"replicas":  {rules: "~* &* +@all", replicas: 1},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			s, url := serverWithUser(t, c.rules)
			if c.breakIt != nil {
				s.Do(c.breakIt...)
			}
			result, err := chaos.Run(t.Context(), chaos.Options{
				URLs: []string{url + patiently}, TTL: time.Minute, Guard: c.guard, Config: distlock.Config{MinReplicas: c.replicas},
				Observe: func(chaos.Progress) { t.Error("the run has begun") },
			})
			require.ErrorContains(t, err, want)
			require.ErrorContains(t, err, s.Addr())
			require.Equal(t, report.Inconclusive, result.Conclusion())
			require.Equal(t, []string{s.Addr()}, result.Nodes)
			require.NotContains(t, pageOf(t, result), "secret")
			for _, key := range s.Do("keys", "*").([]any) {
				require.NotEqual(t, int64(-1), s.Do("pttl", key), "%v never expires", key)
			}
		})
	}
}

func TestARunStopsAtOnceOnANodeOfACluster(t *testing.T) {
	t.Parallel()
	addr := redistest.StartCluster(t, 1, 0).Nodes[0].Addr()
	_, err := chaos.Run(t.Context(), chaos.Options{
		URLs: []string{"redis://" + addr + patiently}, TTL: time.Minute,
		Observe: func(chaos.Progress) { t.Error("the run has begun") },
	})
	require.ErrorContains(t, err, addr+": it belongs to a Cluster")
}

func TestAPasswordInThePlaceOfTheUserIsNotReported(t *testing.T) {
	t.Parallel()
	s := miniredis.RunT(t)
	s.RequireAuth("s3cret")
	result, err := chaos.Run(t.Context(), chaos.Options{URLs: []string{"redis://s3cret@" + s.Addr()}})
	require.ErrorContains(t, err, "redis://:password@host")
	var json strings.Builder
	require.NoError(t, result.WriteJSON(&json))
	require.NotContains(t, err.Error()+json.String()+pageOf(t, result), "s3cret")
}

// briefRun returns the options of a run that has only slow nodes, for a second.
func briefRun(t *testing.T, urls ...string) chaos.Options {
	kinds, err := chaos.KindsOf("slow")
	require.NoError(t, err)
	return chaos.Options{Seed: 1, URLs: urls, TTL: 400 * ms, Duration: time.Second, Kinds: kinds, NoScenarios: true}
}

func TestARunThatCannotReadTheEvictionPolicyIsInconclusive(t *testing.T) {
	t.Parallel()
	s, url := serverWithUser(t, "~* &* +@all -info")
	for _, o := range []chaos.Options{briefRun(t, url), {URLs: []string{url}, Scenarios: []string{"lease-moved"}}} {
		result, err := chaos.Run(t.Context(), o)
		require.NoError(t, err)
		require.Equal(t, report.Inconclusive, result.Conclusion())
		require.Contains(t, result.Summary(), "INFO does not show the maxmemory-policy of "+s.Addr())
	}
}

func TestRunsWithTheSameSeedDoNotShareKeys(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	var mu sync.Mutex
	counters := make(map[string]bool)
	o := briefRun(t, "redis://"+s.Addr())
	o.Keys, o.Observe = 1, func(chaos.Progress) {
		mu.Lock()
		defer mu.Unlock()
		for _, key := range s.Do("keys", "*key-1}:fence").([]any) {
			counters[key.(string)] = true
		}
	}
	var runs sync.WaitGroup
	for range 2 {
		runs.Go(func() {
			result, err := chaos.Run(t.Context(), o)
			if assert.NoError(t, err) {
				assert.Empty(t, result.Verdict.Violations)
			}
		})
	}
	runs.Wait()
	require.Len(t, counters, 2)
}

func TestARunNeedsOnlyThePermissionsOfLocksAndScan(t *testing.T) {
	t.Parallel()
	for prefix, rules := range map[string]string{"myapp:": "~myapp:* ~{myapp:*", "{myapp}:": "~{myapp}:* +hset"} {
		t.Run(prefix, func(t *testing.T) {
			t.Parallel()
			s, url := serverWithUser(t, rules+" +scan "+lockRules)
			s.Do("set", prefix+"key-1", "data", "ex", 3600)
			kinds, err := chaos.KindsOf("noscript", "wrongtype", "keys-lost", "clock-forward", "loading")
			require.NoError(t, err)
			const ttl = 300 * ms
			result, err := chaos.Run(t.Context(), chaos.Options{
				Seed: 2, URLs: []string{url}, KeyPrefix: prefix, TTL: ttl, Guard: ttl, Duration: 6 * time.Second, Kinds: kinds,
			})
			require.NoError(t, err)
			require.Empty(t, result.Verdict.Violations) // a busy machine may be too slow for Safe
			require.Empty(t, result.Stopped)
			require.False(t, slices.ContainsFunc(result.Findings, report.Finding.Unsafe), "%v", result.Findings)
			for _, doubt := range result.Doubts {
				require.Regexp(t, "^No lease was acquired|busy|never injected|idle machine", doubt)
			}
			require.Equal(t, []any{prefix + "key-1"}, s.Do("keys", "*"))
			require.Positive(t, result.Counts["fault clock-forward"])
			for _, sc := range result.Scenarios {
				require.NotRegexp(t, "kill|crash|hang", sc.Fault+strings.Join(sc.Steps, ""), "the server ran all the time")
				if sc.Name == "restart-without-data" {
					require.Equal(t, report.NotRun, sc.Outcome)
				}
			}
			require.Len(t, result.Scenarios, len(chaos.Scenarios()))
			isReader := func(o history.Op) bool { return o.Shared }
			require.False(t, slices.ContainsFunc(result.History.Ops, isReader), "readers need +zscore")
			require.Positive(t, result.Counts["fault noscript"], "a proxy imitates it")
			var json strings.Builder
			require.NoError(t, result.WriteJSON(&json))
			require.Contains(t, json.String(), "LOADING Redis", "errors of clients name their node")
			for _, addr := range regexp.MustCompile(`127\.0\.0\.1:\d+(->)?`).FindAllString(json.String(), -1) {
				if !strings.HasSuffix(addr, "->") { // the local end of a connection
					require.Equal(t, s.Addr(), addr)
				}
			}
		})
	}
}

func TestAServerThatFailsByItselfMakesARunInconclusive(t *testing.T) {
	t.Parallel()
	servers := redistest.StartN(t, 3)
	kill := sync.OnceFunc(servers[0].Kill)
	o := briefRun(t)
	o.Observe = func(p chaos.Progress) {
		if p.Phase == "settling" {
			kill()
		}
	}
	for _, s := range servers {
		o.URLs = append(o.URLs, "redis://"+s.Addr())
	}
	result, err := chaos.Run(t.Context(), o)
	require.ErrorContains(t, err, "may be left")
	require.Equal(t, report.Inconclusive, result.Conclusion())
	require.Regexp(t, "not by a fault of the run.*"+servers[0].Addr(), result.Stopped)
	require.Empty(t, servers[2].Do("keys", "*"))
}

func TestOnlyADestructiveRunFlushesTheScriptsOfOthers(t *testing.T) {
	t.Parallel()
	for _, destructive := range []bool{false, true} {
		s := miniredis.RunT(t)
		direct := redistest.NewClient(t, s.Addr())
		sha := direct.ScriptLoad(t.Context(), "return 1").Val()
		c, err := chaos.Connect([]string{"redis://" + s.Addr()}, chaos.ClusterOptions{AllowDestructive: destructive})
		require.NoError(t, err)
		defer c.Close()
		_, err = chaos.Inject(t.Context(), chaos.FlushScripts{}, c, chaos.NewRecorder())
		require.NoError(t, err)
		require.Equal(t, destructive, direct.EvalSha(t.Context(), sha, nil).Err() != nil)
		proxied := c.Dial()[0]
		require.ErrorContains(t, proxied.EvalSha(t.Context(), sha, nil).Err(), "NOSCRIPT")
		require.NoError(t, proxied.Eval(t.Context(), "return 1", nil).Err())
		require.NoError(t, proxied.EvalSha(t.Context(), sha, nil).Err())
	}
}

func TestTheAdviceForAGuardNamesTheUsersTTLOrTheLibrarysDefault(t *testing.T) {
	t.Parallel()
	master := redistest.Start(t, "--repl-diskless-sync-delay", "0")
	for _, replica := range redistest.StartN(t, 2) {
		replica.Follow(master)
	}
	master.AwaitReplicas(2)
	for ttl, want := range map[time.Duration]string{0: "at least 30s", 2 * time.Second: "at least 2s"} {
		o := chaos.Options{URLs: []string{"redis://" + master.Addr()}, TTL: ttl}
		o.Scenarios = []string{"failover"} // which is not played on existing servers
		result, err := chaos.Run(t.Context(), o)
		require.NoError(t, err)
		require.Contains(t, fmt.Sprint(result.Findings), want)
	}
}

func TestARunDoesNotAskForThePermissionOfACommandThatTheServerLacks(t *testing.T) {
	t.Parallel()
	_, err := chaos.Run(t.Context(), checkOnly(serverWithout(t, "SCAN")))
	require.ErrorContains(t, err, "the run needs the command SCAN")
	require.NotContains(t, err.Error(), "permission")
}

func TestARunWithoutFencingAdvisesTokensOnlyTogetherWithTurningThemOn(t *testing.T) {
	t.Parallel()
	o := checkOnly(serverWithout(t, "TIME"))
	o.Config.NoFencing = true
	result, err := chaos.Run(t.Context(), o)
	require.NoError(t, err)
	result.Scenarios = append(result.Scenarios, report.Scenario{Name: "holder-paused", Outcome: report.NeedsFencing})
	result.Findings = nil
	var text strings.Builder
	require.NoError(t, result.WriteText(&text))
	words := strings.Join(strings.Fields(text.String()), " ")
	require.Contains(t, words, "fix: leave out NoFencing (--no-fencing), on a server whose scripts may call TIME")
	require.NotContains(t, words, "check fencing tokens in the work")
}

// checkOnly returns the options of a run that only checks the servers, because it cannot play its scenario on them.
func checkOnly(addrs ...string) chaos.Options {
	o := chaos.Options{TTL: time.Minute, Scenarios: []string{"failover"}}
	for _, addr := range addrs {
		o.URLs = append(o.URLs, "redis://"+addr+patiently)
	}
	return o
}

func serverWithout(t *testing.T, commands ...string) string {
	var args []string
	for _, command := range commands {
		args = append(args, "--rename-command", command, "hidden-"+command)
	}
	return redistest.Start(t, args...).Addr()
}
