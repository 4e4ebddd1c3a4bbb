//go:build integration

package situations_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/advice/finding"
	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
)

// durable makes a server keep its locks across restarts.
var durable = []string{"--appendonly", "yes", "--appendfsync", "always"}

// checkConfig gives a busy machine time to answer.
var checkConfig = distlock.Config{NodeTimeout: 5 * time.Second}

func check(t *testing.T, cfg distlock.Config, clients ...redis.UniversalClient) []distlock.Finding {
	t.Helper()
	l := newLocker(t, cfg, clients...)
	findings, err := l.Check(background)
	for end := time.Now().Add(testTimeout); err != nil && time.Now().Before(end); {
		findings, err = l.Check(background) // this process was paused
	}
	require.NoError(t, err)
	for _, f := range findings {
		for _, step := range wording.Steps(f.Remedy) {
			require.LessOrEqual(t, len(strings.Fields(step)), 40, "a sentence of a remedy is too long: %s", step)
		}
	}
	return findings
}

func TestASoundDeploymentHasNoFindings(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, append([]string{"--maxmemory", "100mb"}, durable...)...)
	require.Empty(t, check(t, checkConfig, server.Client()), "one master")
	requireNoLastingKeys(t, server)

	require.Empty(t, check(t, checkConfig, redistest.Clients(redistest.StartN(t, 3, durable...))...), "three masters")

	cluster := redistest.StartCluster(t, 2, 0, durable...)
	require.Empty(t, check(t, checkConfig, cluster.Client(t)), "a Cluster")
	for _, master := range cluster.Nodes {
		require.Contains(t, master.Do("INFO", "commandstats"), "cmdstat_set:", "each master was locked")
		requireNoLastingKeys(t, master)
	}
}

// requireNoLastingKeys allows the tombstone of a request that a busy machine has sent twice.
func requireNoLastingKeys(t *testing.T, server *redistest.Server) {
	t.Helper()
	for _, key := range server.Do("KEYS", "*").([]any) {
		require.Contains(t, key, ":dead:")
	}
}

// requireFindingOf returns the finding whose node and problem contain text.
func requireFindingOf(t *testing.T, all []distlock.Finding, severity distlock.Severity, text string) distlock.Finding {
	t.Helper()
	i := slices.IndexFunc(all, func(f distlock.Finding) bool {
		return f.Severity == severity && strings.Contains(f.Node+": "+f.Problem, text)
	})
	require.NotEqual(t, -1, i, "no finding is %v, with %q: %v", severity, text, all)
	return all[i]
}

func closedAfterCheck[C redis.UniversalClient](t *testing.T, client C) C {
	t.Cleanup(func() { _ = client.Close() })
	return client
}

func TestCheckNamesTheMastersThatFail(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 3, 0, append(durable, "--cluster-node-timeout", "600000")...)
	client := cluster.Client(t)
	require.Empty(t, check(t, checkConfig, client))
	cluster.Nodes[1].Freeze()
	cluster.Nodes[2].Kill()
	findings := check(t, checkConfig, client)
	requireFindingOf(t, findings, distlock.Risky, cluster.Nodes[1].Addr())
	requireFindingOf(t, findings, distlock.Risky, cluster.Nodes[2].Addr())

	tagged := checkConfig
	tagged.KeyPrefix = "{app}:"
	require.Empty(t, check(t, tagged, client), "all locks are on the first master")
}

func TestCheckSeesThroughWrappers(t *testing.T) {
	t.Parallel()
	type wrapper struct{ redis.UniversalClient }
	client := redistest.Start(t, "--maxmemory", "100mb", "--maxmemory-policy", "allkeys-lru").Client()
	require.Equal(t, check(t, checkConfig, client), check(t, checkConfig, wrapper{client}))
	requireFindingOf(t, check(t, checkConfig, processOnlyClient{to: client}), distlock.Unsafe, "allkeys-lru")

	_, err := newLocker(t, checkConfig, wrapper{}).Check(background)
	require.ErrorIs(t, err, distlock.ErrUnavailable)
	require.ErrorContains(t, err, "no go-redis client")
}

// A processOnlyClient hides its client, and panics in all methods but Process.
type processOnlyClient struct {
	redis.UniversalClient
	to redis.UniversalClient
}

func (c processOnlyClient) Process(ctx context.Context, cmd redis.Cmder) error {
	return c.to.Process(ctx, cmd)
}

func TestCheckEndsWithoutTimeoutsOfTheClient(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, durable...)
	for command, readTimeout := range map[string]time.Duration{"info": -1, "time": -2} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			addr := redistest.NewFilter(t, server.Addr(), func(args []string, forward func([]string) string) string {
				if args[0] == command {
					return ""
				}
				return forward(args)
			})
			client := closedAfterCheck(t, redis.NewClient(&redis.Options{Addr: addr, ReadTimeout: readTimeout}))
			findings := check(t, distlock.Config{}, client)
			requireFindingOf(t, findings, distlock.Risky, "cannot be read: "+strings.ToUpper(command))
		})
	}
}

func TestACancelledCheckRemovesItsKeys(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	ctx, cancel := context.WithCancel(background)
	defer cancel()
	returned, acquired := make(chan struct{}), make(chan struct{}, 100)
	addr := redistest.NewFilter(t, server.Addr(), func(args []string, forward func([]string) string) string {
		if slices.Contains(args, scripts.Acquire.Source()) {
			cancel()
			<-returned
			defer func() { acquired <- struct{}{} }()
		}
		return forward(args)
	})
	for l := newLocker(t, checkConfig, redistest.NewClient(t, addr)); ctx.Err() == nil; {
		_, _ = l.Check(ctx)
	}
	close(returned)
	<-acquired
	server.Await(func() bool { return len(server.Do("KEYS", "*:fence").([]any)) == 0 })
}

func TestCheckFailsIfNoNodeAnswers(t *testing.T) {
	t.Parallel()
	servers := redistest.StartN(t, 3)
	clients := redistest.Clients(servers)
	for _, s := range servers {
		s.Kill()
	}
	findings, err := newLocker(t, distlock.Config{}, clients...).Check(background)
	require.Empty(t, findings)
	require.ErrorIs(t, err, distlock.ErrUnavailable)
	require.False(t, errors.Is(err, errors.ErrUnsupported))
	for _, s := range servers {
		require.ErrorContains(t, err, s.Addr())
	}
}

func TestCheckSaysWhenNoMajorityCanLock(t *testing.T) {
	t.Parallel()
	servers := redistest.StartN(t, 3, durable...)
	clients := redistest.Clients(servers)
	servers[0].Kill()
	require.NotContains(t, check(t, checkConfig, clients...)[0].Problem, "could lock")
	servers[1].Kill()
	requireFindingOf(t, check(t, checkConfig, clients...), distlock.Risky, "1 of 3 nodes could lock")
}

// A team may accept the finding about the master, which must then hide no greater loss.
func TestCheckNamesAReplicaThatLosesMoreThanItsMaster(t *testing.T) {
	t.Parallel()
	settings := map[string][]any{
		"everysec":        {"appendonly", "yes", "appendfsync", "everysec", "no-appendfsync-on-rewrite", "no"},
		"not in rewrites": {"appendonly", "yes", "appendfsync", "always", "no-appendfsync-on-rewrite", "yes"},
		"no fsync":        {"appendonly", "yes", "appendfsync", "no", "no-appendfsync-on-rewrite", "no"},
		"no file":         {"appendonly", "no"},
	}
	servers := redistest.StartN(t, 2, "--repl-diskless-sync-delay", "0")
	servers[1].Follow(servers[0])
	for master, worse := range map[string][]string{
		"everysec": {"not in rewrites", "no fsync", "no file"}, "not in rewrites": {"everysec", "no fsync", "no file"},
		"no fsync": {"no file"}, "no file": nil,
	} {
		for replica := range settings {
			for i, name := range []string{master, replica} {
				for setting := range slices.Chunk(settings[name], 2) {
					servers[i].Do("CONFIG", "SET", setting[0], setting[1])
				}
			}
			isNamed := slices.ContainsFunc(check(t, checkConfig, servers[0].Client()), func(f distlock.Finding) bool {
				return f.ID == finding.ReplicaPersistence.ID
			})
			assert.Equal(t, slices.Contains(worse, replica), isNamed, "master: %s; replica: %s", master, replica)
		}
	}
}

func TestCheckSaysThatEachMasterNeedsTheReplicas(t *testing.T) {
	t.Parallel()
	d := startDeployment(t, "Ring", true)
	redistest.Start(t).Follow(d.masters[0])
	d.masters[0].AwaitReplicas(2)
	findings := slices.DeleteFunc(check(t, checkConfig, d.clients(t, clientOptions{})...), func(f distlock.Finding) bool {
		return strings.Contains(f.Remedy, "--accept") // for a master with one replica
	})
	require.Contains(t, requireFindingOf(t, findings, distlock.Risky, "a failover").Remedy, "each master needs")
}
