//go:build integration

package situations_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/advice/finding"
	"github.com/lilith/distlock/internal/recovery/monitor"
	"github.com/lilith/distlock/internal/test/redistest"
)

func TestCheckSaysWhatTheRecoveryLeavesOfTheRiskOfARestart(t *testing.T) {
	t.Parallel()
	servers := redistest.StartN(t, 3)
	one, replicated := redistest.Clients(servers[:1]), redistest.Clients(startDeployment(t, "plain", true).masters)
	without, guarded := checkConfig, checkConfig
	without.NoRecovery, guarded.RestartGuard = true, time.Minute
	for _, c := range []struct {
		cfg     distlock.Config
		clients []redis.UniversalClient
		remains string
	}{
		{checkConfig, one, "re-creates a lock only if its holder reaches the server within 2s of its start, and a completion record only if its Locker asks again"},
		{checkConfig, redistest.Clients(servers), "from completing a second majority, but it re-creates a lock only if"},
		{checkConfig, replicated, "within 2s of its start, and a completion record only if its Locker asks again"},
		{without, one, "is off with Config.NoRecovery"},
		{guarded, replicated, "is off with a guard"},
	} {
		f := requireFindingOf(t, check(t, c.cfg, c.clients...), distlock.Risky, c.remains)
		require.Equal(t, finding.NoPersistence.ID, f.ID)
		require.Contains(t, f.Problem, "completion records")
	}
	f := requireFindingOf(t, check(t, guarded, one...), distlock.Advice, "protects only locks")
	require.NotContains(t, f.Problem, "recovery")
}

func TestCheckSaysThatTheRecoveryIsOffIfScriptsCannotCallInfo(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	client := redistest.NewClient(t, rewriting(t, server, "redis.pcall('INFO'", "redis.pcall('REFUSED'"))
	requireFindingOf(t, check(t, checkConfig, client), distlock.Risky, "is off because scripts cannot read")

	server.Do("ACL", "SETUSER", "default", "-info")
	f := requireFindingOf(t, check(t, checkConfig, server.Client()), distlock.Risky, "lock recovery is off")
	require.Equal(t, finding.InfoRefused.ID, f.ID)
}

// A node with an append-only file counts unless another node refuses, so it can still complete a second majority.
func TestCheckPromisesNothingForANodeThatLosesTheEndOfItsFile(t *testing.T) {
	t.Parallel()
	clients := redistest.Clients(redistest.StartN(t, 3, "--appendonly", "yes", "--appendfsync", "everysec"))
	f := requireFindingOf(t, check(t, checkConfig, clients...), distlock.Risky, "re-creates a lock only if")
	require.NotContains(t, f.Problem, "majority")
}

const oldMasterGoesOn = "goes on granting locks"

func TestCheckSaysWhatTheRecoveryLeavesOfTheRiskOfAFailover(t *testing.T) {
	t.Parallel()
	d := startDeployment(t, "plain", true)
	problem := func(cfg distlock.Config) string {
		f := requireFindingOf(t, check(t, cfg, d.masters[0].Client()), distlock.Risky, "a failover loses")
		require.Equal(t, finding.FailoverLosesLocks.ID, f.ID)
		return f.Problem
	}
	require.Regexp(t, "reaches the new master within 4s, and a completion record only if its Locker asks again.*"+oldMasterGoesOn, problem(checkConfig))

	redistest.StartSentinels(t, 1, d.masters[0], never) // The client has the master's address, as behind a proxy.
	awaitSentinel(d.masters[0])
	require.Regexp(t, "within 4s, and a completion record only if its Locker asks again$", problem(checkConfig))

	without, unfenced := checkConfig, checkConfig
	without.NoRecovery, unfenced.NoFencing = true, true
	require.Contains(t, problem(without), "is off with Config.NoRecovery")
	d.masters[0].Do("ACL", "SETUSER", "default", "-time")
	require.Contains(t, problem(unfenced), "is off because scripts cannot call TIME")
}

func awaitSentinel(master *redistest.Server) {
	master.Await(func() bool {
		return fmt.Sprint(master.Do("PUBSUB", "NUMSUB", monitor.HelloChannel)) != "["+monitor.HelloChannel+" 0]"
	})
}

func TestCheckTellsAUserWhoCannotSeeThatTheMasterIsReplaced(t *testing.T) {
	t.Parallel()
	requireRemedyHelps := func(t *testing.T, master *redistest.Server, rules string, connect func() redis.UniversalClient) {
		setUser := func(rules string) {
			command := []any{"ACL", "SETUSER"}
			for word := range strings.FieldsSeq(strings.ReplaceAll(rules, "'", "")) {
				command = append(command, word)
			}
			master.Do(command...)
		}
		setUser("app reset on >secret ~* &distlock:wake:* +@all " + rules)
		findings := check(t, checkConfig, closedAfterCheck(t, connect()))
		f := requireFindingOf(t, findings, distlock.Advice, oldMasterGoesOn)
		require.Equal(t, finding.LimitedRecovery.ID, f.ID)
		requireFindingOf(t, findings, distlock.Risky, oldMasterGoesOn)

		_, line, _ := strings.Cut(f.Remedy, "ACL SETUSER ")
		if master.Try("ACL", "SETUSER", "other", "(+get)") != nil { // Redis 6 has no selectors.
			setUser(strings.NewReplacer("(+psubscribe ", "", ")", "").Replace(line))
		} else {
			setUser(line)
			require.NotEqual(t, "OK", master.Do("ACL", "DRYRUN", "app", "PUBLISH", "__sentinel__:hello", "false"))
		}
		require.NotContains(t, fmt.Sprint(check(t, checkConfig, closedAfterCheck(t, connect()))), oldMasterGoesOn)
	}
	t.Run("Sentinel", func(t *testing.T) {
		t.Parallel()
		d := startDeployment(t, "Sentinel", true)
		awaitSentinel(d.masters[0])
		for _, rules := range []string{"", "-psubscribe", "-pubsub"} {
			requireRemedyHelps(t, d.masters[0], rules, func() redis.UniversalClient {
				return redis.NewFailoverClient(&redis.FailoverOptions{
					MasterName: redistest.MasterName, SentinelAddrs: d.sentinels.Addrs(), Username: "app", Password: "secret",
				})
			})
		}
	})
	t.Run("Cluster", func(t *testing.T) {
		t.Parallel()
		cluster := redistest.StartCluster(t, 3, 1, slices.Concat(clusterArgs, []string{"--user", "app", "on", ">secret", "~*", "&*", "+@all"})...)
		cluster.Replicate(cluster.Nodes[3], cluster.Nodes[0])
		cluster.Nodes[0].AwaitReplicas(1)
		requireRemedyHelps(t, cluster.Nodes[0], "-cluster +cluster|shards +cluster|slots", func() redis.UniversalClient {
			return redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{cluster.Nodes[0].Addr()}, Username: "app", Password: "secret"})
		})
	})
}
