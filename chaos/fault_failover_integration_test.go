//go:build integration

package chaos_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/internal/test/tier"
	"github.com/lilith/distlock/single"
)

// leadThroughFailover lets "a" lead, and "b" wait, while a nemesis fails their node over. It then calls await
// with the names of those whose work has begun or ended since.
func leadThroughFailover(t *testing.T, cluster *chaos.Cluster, cfg distlock.Config, await func(began, ended <-chan string)) *chaos.Recorder {
	recorder := chaos.NewRecorder()
	ctx, cancel := context.WithCancel(t.Context())
	var leading sync.WaitGroup
	defer leading.Wait()
	defer cancel()
	began, ended := make(chan string, 64), make(chan string, 64)
	lead := func(name string) {
		cfg.Trace = recorder.Trace(name)
		locker, err := single.New(cluster.Dial()[0], cfg)
		require.NoError(t, err)
		t.Cleanup(func() { _ = locker.Close() })
		leading.Go(func() {
			_ = locker.Lead(ctx, "k", func(held context.Context) error {
				defer func() { ended <- name }()
				defer recorder.Section(name, "k")()
				began <- name
				<-held.Done()
				return context.Cause(held)
			})
		})
	}
	lead("a")
	<-began
	lead("b")
	plan := []chaos.Planned{{For: 100 * ms, Fault: chaos.Failover{}}}
	require.NoError(t, new(chaos.Nemesis).Run(ctx, plan, cluster, recorder))
	await(began, ended)
	return recorder
}

func TestALeaderWithAnEmptyConfigKeepsItsLeaseThroughAFailover(t *testing.T) {
	t.Parallel()
	onEachCluster(t, func(t *testing.T, cluster *chaos.Cluster) {
		recorder := leadThroughFailover(t, cluster, distlock.Config{}, func(began, ended <-chan string) {
			newcomer, err := single.New(cluster.Dial()[0], distlock.Config{})
			require.NoError(t, err)
			defer newcomer.Close()
			require.NoError(t, newcomer.Do(t.Context(), "other", func(context.Context) error { return nil })) // waits out the pause
			_, err = newcomer.TryAcquire(t.Context(), "k")
			require.ErrorIs(t, err, distlock.ErrHeld)
			require.Empty(t, began)
			require.Empty(t, ended)
		})
		spy := &spyTest{failingTest: failingTest{quietTest: quietTest{t}}}
		chaos.Verify(spy, recorder)
		require.Empty(t, spy.text)
		require.Contains(t, spy.log, "chaos: verified")
	})
}

func TestWithoutTheRecoveryVerifyBlamesTheFailover(t *testing.T) {
	t.Parallel()
	onEachCluster(t, func(t *testing.T, cluster *chaos.Cluster) {
		cfg := distlock.Config{NoRecovery: true, TTL: 12 * time.Second, MaxRetryDelay: 100 * ms}
		recorder := leadThroughFailover(t, cluster, cfg, func(began, ended <-chan string) { <-began; <-ended })
		failure := failureOf(t, chaos.Verify, recorder)
		require.Contains(t, failure, "failover of node 0")
		require.Contains(t, failure, blamesFault)
		require.NotContains(t, failure, blamesWork)
	})
}

func TestTheScenarioFailoverFindsARecoveryThatIsMissing(t *testing.T) {
	t.Parallel()
	var o chaos.Options
	o.SetLocker(func(clients []redis.UniversalClient, cfg distlock.Config) (*distlock.Locker, error) {
		cfg.NoRecovery = true // the bug
		return single.New(clients[0], cfg)
	})
	s := failoverOutcome(t, o)
	require.Equal(t, report.Broken, s.Outcome, "%+v", s)
	require.Contains(t, s.Result, "granted during a new server's delay")
}

func TestAFailoverOfARealServerPromotesAReplicaWithTheDataAtTheLastRemember(t *testing.T) {
	t.Parallel()
	tier.RequireRedis(t)
	requireFailoverToTheLastRemember(t, chaos.Processes(t, 1))
}

// onEachCluster calls test for one embedded node, and for one real server.
func onEachCluster(t *testing.T, test func(*testing.T, *chaos.Cluster)) {
	t.Run("embedded", func(t *testing.T) {
		t.Parallel()
		test(t, chaos.Embedded(t, 1))
	})
	t.Run("processes", func(t *testing.T) {
		t.Parallel()
		tier.RequireRedis(t)
		test(t, chaos.Processes(t, 1))
	})
}
