//go:build integration

package situations_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

func TestTheTimeoutsThatCheckAdvisesGetPastAHungSentinel(t *testing.T) {
	t.Parallel()
	master := redistest.Start(t, durable...)
	start := func() *redistest.Server {
		config := filepath.Join(t.TempDir(), "sentinel.conf")
		monitor := "sentinel monitor main " + strings.Replace(master.Addr(), ":", " ", 1) + " 2\n"
		require.NoError(t, os.WriteFile(config, []byte(monitor), 0o600))
		return redistest.StartSentinel(t, config)
	}
	first, _ := start(), start()
	first.Await(func() bool { return strings.Contains(fmt.Sprint(first.Do("INFO")), "sentinels=2") })
	defaults := redis.FailoverOptions{MasterName: "main", SentinelAddrs: []string{first.Addr()}}
	for _, client := range []redis.UniversalClient{
		redis.NewFailoverClient(&defaults), redis.NewFailoverClusterClient(&defaults),
	} {
		findings := check(t, checkConfig, closedAfterCheck(t, client))
		require.Len(t, findings, 1)
		f := requireFindingOf(t, findings, distlock.Risky, "ReadTimeout is 5s")
		require.Contains(t, f.Remedy, "ReadTimeout to 1s and its DialTimeout to 5s")
	}

	advised := defaults
	advised.ReadTimeout, advised.DialTimeout = time.Second, 5*time.Second
	client := closedAfterCheck(t, redis.NewFailoverClient(&advised))
	l := newLocker(t, distlock.Config{}, client)
	master.Await(func() bool {
		findings, err := l.Check(background)
		return err == nil && len(findings) == 0
	})
	first.Freeze()
	master.Do("CLIENT", "KILL", "TYPE", "normal") // the client has to ask a Sentinel again
	_, err := l.WaitForLock(background, "job", time.Minute)
	require.NoError(t, err)
}

func TestBehindSentinelCheckAsksForPersistence(t *testing.T) {
	t.Parallel()
	d, cfg := startDeployment(t, "Sentinel", false), checkConfig
	clients := d.clients(t, clientOptions{ReadTimeout: 2 * time.Second})
	f := requireFindingOf(t, check(t, cfg, clients...), distlock.Risky, "appendonly is no")
	require.NotContains(t, f.Remedy, "Config.RestartGuard")
	cfg.RestartGuard = time.Minute
	requireFindingOf(t, check(t, cfg, clients...), distlock.Risky, "appendonly is no")
	d.do("CONFIG", "SET", "appendonly", "yes")
	requireFindingOf(t, check(t, cfg, clients...), distlock.Risky, "appendfsync is everysec")
}

func TestCheckCountsAReplicaThatIsCutOff(t *testing.T) {
	inParallel(t, []string{"Sentinel", "Cluster"}, func(t *testing.T, kind string) {
		d := startDeployment(t, kind, true)
		defer d.replicas[0].CutReplication(d.masters[0])()
		d.masters[0].Await(func() bool { return d.masters[0].Reports("replication", "connected_slaves:0") })
		findings := check(t, checkConfig, d.clients(t, clientOptions{ReadTimeout: 2 * time.Second})...)
		f := requireFindingOf(t, findings, distlock.Risky, "a replica that is not connected")
		require.NotContains(t, f.Remedy, "MinReplicas", "no lock would be granted")
	})
}
