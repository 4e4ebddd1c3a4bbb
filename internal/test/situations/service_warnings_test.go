//go:build integration

package situations_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/advice/finding"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
)

// withInfo returns a client to which the server's INFO reads as if pattern were replaced.
func withInfo(t *testing.T, server *redistest.Server, pattern, replacement string) redis.UniversalClient {
	re := regexp.MustCompile(pattern)
	return redistest.NewClient(t, redistest.NewFilter(t, server.Addr(), func(args []string, forward func([]string) string) string {
		reply := forward(args)
		if args[0] != "info" {
			return reply
		}
		_, text, _ := strings.Cut(re.ReplaceAllString(reply, replacement), "\n")
		return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text)
	}))
}

func idsOf(findings []distlock.Finding) (ids []string) {
	for _, f := range findings {
		ids = append(ids, f.ID)
	}
	return ids
}

func TestCheckCountsTheReplicaForWhichAServiceListsAPlaceholder(t *testing.T) {
	t.Parallel()
	master := startDeployment(t, "plain", true).masters[0]
	client := withInfo(t, master, `slave0:[^\r]*`, "slave0:ip=0.0.0.0,port=0,state=online,offset=0,lag=0")
	require.Contains(t, idsOf(check(t, checkConfig, client)), finding.FailoverLosesLocks.ID)

	ids := idsOf(check(t, replicatedConfig(checkConfig.NodeTimeout), client))
	require.NotContains(t, ids, finding.FailoverLosesLocks.ID)
	require.NotContains(t, ids, finding.TooFewReplicas.ID)
	require.Contains(t, ids, finding.ReplicaUnknown.ID)
}

func TestCheckAdvisesNoConfirmationsOfReplicasThatMayNotExist(t *testing.T) {
	t.Parallel()
	const placeholder = ":ip=0.0.0.0,port=0,state=online,offset=0,lag=0"
	server := redistest.Start(t, durable...)
	for _, lines := range []string{"1\r\nslave0" + placeholder, "2\r\nslave0" + placeholder + "\r\nslave1" + placeholder} {
		client := withInfo(t, server, "connected_slaves:0", "connected_slaves:"+lines)
		f := requireFindingOf(t, check(t, checkConfig, client), distlock.Risky, "may not exist")
		require.NotContains(t, f.Remedy, "MinReplicas")
	}
	client := withInfo(t, server, "connected_slaves:0", "connected_slaves:1\r\nslave0"+placeholder)
	require.Regexp(t, `\[no-confirmation\].*replication is on`, findingsOf(t, replicatedConfig(time.Second), client))
}

func TestCheckKnowsThatKvrocksHasAnUnreliableWait(t *testing.T) {
	t.Parallel()
	master := startDeployment(t, "plain", true).masters[0]
	redistest.Start(t).Follow(master)
	master.AwaitReplicas(2)
	asKvrocks := withInfo(t, master, `redis_git_sha1:\w+`, "kvrocks_version:2.14.0").(*redis.Client).Options().Addr
	client := redistest.NewClient(t, refusing(t, asKvrocks, "ERR numreplicas should be a positive integer", func(r []string) bool {
		return r[0] == "wait" && r[1] == "0"
	}))
	f := requireFindingOf(t, check(t, checkConfig, client), distlock.Risky, "unreliable on Kvrocks")
	require.NotContains(t, f.Remedy, "MinReplicas")
	require.Contains(t, idsOf(check(t, replicatedConfig(checkConfig.NodeTimeout), client)), finding.UnreliableWait.ID)
}

func TestCheckWarnsOfEachServiceThatTheManualWarnsOf(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, durable...)
	for name, c := range map[string]struct {
		pattern, replacement string
		kind                 finding.Kind
	}{
		"Upstash":                {`redis_git_sha1:\w+`, "upstash_version:1.19.4", finding.EventuallyConsistent},
		"ElastiCache Serverless": {`(?s)\nos:.*run_id:\w+`, "\nos:Amazon ElastiCache\r\nrun_id:0", finding.ServiceEvicts},
		"Active-Active":          {`redis_git_sha1:\w+`, "crdt_config_version:3", finding.SeveralMasters},
		"KeyDB":                  {`role:master`, "role:active-replica", finding.SeveralMasters},
		"Kvrocks":                {`redis_git_sha1:\w+`, "kvrocks_version:2.14.0", finding.ReadersOverwritten},
	} {
		findings := check(t, checkConfig, withInfo(t, server, c.pattern, c.replacement))
		require.Equal(t, []string{c.kind.ID}, idsOf(findings), name)
		require.Contains(t, findings[0].Problem, name)
	}
	require.Empty(t, check(t, checkConfig, withInfo(t, server, `\nos:[^\r]*`, "\nos:Amazon ElastiCache")), "ElastiCache with nodes")
}

func TestCheckNoticesThatOnlySomeShardsReachASubscriber(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, durable...)
	var published atomic.Int64
	addr := redistest.NewFilter(t, server.Addr(), func(request []string, forward func([]string) string) string {
		if request[0] == "eval" && strings.Contains(request[1], "redis.call('PUBLISH'") {
			assert.NotContains(t, request[1], scripts.ChannelPrefix, "each check would add a script to the server's cache")
			if request[len(request)-1] != "" && published.Add(1)%3 == 0 { // This key is on another shard than the subscriber.
				return ":0\r\n"
			}
		}
		return forward(request)
	})
	for _, noPipelining := range []bool{false, true} {
		cfg := checkConfig
		cfg.NoPipelining = noPipelining
		findings := check(t, cfg, redistest.NewClient(t, addr))
		require.Equal(t, []string{finding.NoNotifications.ID}, idsOf(findings))
		require.Contains(t, findings[0].Problem, "did not arrive")
		require.Contains(t, findings[0].Remedy, "NoWakeups")
	}
}

func TestCheckDoesNotPassAServiceThatIsReadOnly(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, durable...)
	for _, code := range []string{"ERR READONLY", "ERR readonly", "ERR"} {
		readOnly := code + " you can't write against a read only instance"
		findings := check(t, checkConfig, redistest.NewClient(t, refusing(t, server.Addr(), readOnly, redistest.IsScript)))
		require.Contains(t, requireFindingOf(t, findings, distlock.Unsafe, readOnly).Remedy, "wait if a failover")
	}
}

func TestCheckAdvisesNoFencingTokensWhereThereAreNone(t *testing.T) {
	t.Parallel()
	master := redistest.Start(t, "--rename-command", "TIME", "", "--maxmemory", "100mb", "--maxmemory-policy", "volatile-lru")
	redistest.Start(t).Follow(master)
	client := redistest.NewClient(t, refusing(t, master.Addr(), "ERR unknown command 'config'", isCommand("config")))
	for _, noFencing := range []bool{true, false} {
		cfg := checkConfig
		cfg.NoFencing = noFencing
		findings := check(t, cfg, client)
		require.Subset(t, idsOf(findings), []string{finding.Eviction.ID, finding.NoPersistence.ID, finding.FailoverLosesLocks.ID})
		require.False(t, slices.ContainsFunc(findings, func(f distlock.Finding) bool {
			return strings.Contains(f.Remedy, "check fencing tokens")
		}), findings)
	}
}
