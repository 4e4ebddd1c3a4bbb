//go:build integration

package situations_test

import (
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/advice/finding"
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
		{checkConfig, one, "restores a lock only if its holder reaches the server within 2s of its start, and never a record"},
		{checkConfig, redistest.Clients(servers), "from completing a second majority, but it restores a lock only if"},
		{checkConfig, replicated, "and no failover follows, and never a record"},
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
	f := requireFindingOf(t, check(t, checkConfig, server.Client()), distlock.Advice, "the recovery from a restart is off")
	require.Equal(t, finding.SettingsUnknown.ID, f.ID)
}

// A node with an append-only file counts unless another node refuses, so it can still complete a second majority.
func TestCheckPromisesNothingForANodeThatLosesTheEndOfItsFile(t *testing.T) {
	t.Parallel()
	clients := redistest.Clients(redistest.StartN(t, 3, "--appendonly", "yes", "--appendfsync", "everysec"))
	f := requireFindingOf(t, check(t, checkConfig, clients...), distlock.Risky, "restores a lock only if")
	require.NotContains(t, f.Problem, "majority")
}
