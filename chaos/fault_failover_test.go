package chaos_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
)

const neverPromoted = `master_replid2:0+\r`

func TestAFailoverPromotesAReplicaWithTheDataAtTheLastRemember(t *testing.T) {
	t.Parallel()
	requireFailoverToTheLastRemember(t, chaos.Embedded(t, 1))
}

func requireFailoverToTheLastRemember(t *testing.T, cluster *chaos.Cluster) {
	b, client := bench{cluster, chaos.NewRecorder(), t}, cluster.Dial()[0]
	failOver := func() []string {
		heal := b.inject(chaos.Failover{})
		require.Error(t, client.Ping(t.Context()).Err())
		require.NoError(t, heal())
		info := client.Info(t.Context(), "replication").Val()
		require.Contains(t, info, "role:master")
		require.NotRegexp(t, neverPromoted, info)
		return client.Keys(t.Context(), "*").Val()
	}
	require.Regexp(t, neverPromoted, client.Info(t.Context(), "replication").Val())
	require.NoError(t, client.Set(t.Context(), "lost", 1, 0).Err())
	require.Empty(t, failOver())

	require.NoError(t, client.Set(t.Context(), "replicated", 1, 0).Err())
	b.inject(chaos.Remember{})
	require.NoError(t, client.Set(t.Context(), "lost", 1, 0).Err())
	require.Equal(t, []string{"replicated"}, failOver())
	require.Equal(t, "failover of node 0", b.History().Injections[1].Fault)
}

func TestAFailoverThatTheClusterHealsIsRecordedAsACrash(t *testing.T) {
	t.Parallel()
	b := newBench(t, 1)
	heal := b.inject(chaos.Failover{})
	require.NoError(t, b.Heal(t.Context()))
	require.NoError(t, heal())
	require.Equal(t, "crash of node 0", b.History().Injections[0].Fault)
	require.Regexp(t, neverPromoted, b.Dial()[0].Info(t.Context(), "replication").Val())
}

func TestExistingServersAreNotFailedOver(t *testing.T) {
	t.Parallel()
	existing, err := chaos.Connect(chaos.Embedded(t, 1).URLs(), chaos.ClusterOptions{AllowDestructive: true})
	require.NoError(t, err)
	defer existing.Close()
	_, err = chaos.Inject(t.Context(), chaos.Failover{}, existing, chaos.NewRecorder())
	require.ErrorIs(t, err, chaos.ErrUnsupported)
	require.NoError(t, existing.Dial()[0].Ping(t.Context()).Err())
}

func TestARestartGuardIsNotExpectedToCoverAFailover(t *testing.T) {
	for fault, isViolated := range map[chaos.Fault]bool{chaos.GoBack{}: true, chaos.Failover{}: false} {
		onStage(t, func(t *testing.T, s *stage) {
			s.try("a")
			time.Sleep(second)
			s.server.Delete("k")
			s.Injection(history.Injection{Row: fault.Row(), Fault: fault.String(), Breaks: fault.Breaks(), Start: s.Now()})()
			s.try("b")
			time.Sleep(time.Minute)
			verdict := chaos.Check(s.History(), history.Limits{Guarded: true, Slack: ms})
			require.Equal(t, isViolated, len(verdict.Violations) > 0, "%v: %v", fault, verdict.Violations)
		})
	}
}
