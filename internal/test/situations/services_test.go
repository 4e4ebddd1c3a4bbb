//go:build integration

package situations_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// overloads are the transient errors of managed services and of Dragonfly.
var overloads = []string{
	"ERR service is not available",
	"ERR IAM Authentication service is not available.",
	"ERR Exceeded limit of IAM Authentication requests",
	"ERR (ERR_IAM_EXHAUSTED) Memorystore IAM authentication backend quota exceeded.",
	"ERR (ERR_IAM_OTHER) Memorystore IAM authentication backend error.",
	"ERR max concurrent connections exceeded",
	"ERR Out of memory",
	"ERR Error running script (call to 6b1b): @user_script:2: -ERR Out of memory",
	"ERR Cluster is not yet configured",
	"ERR READONLY you can't write against a read only instance",
	"ERR redis temporary failure (ErrorCode 7002)",
	"ERR redis tempory failure or response big than 500MB",
	"ERR request refused, too many pending request, now count 1001, beyond threshold 1000",
	"ERR Your database has been temporarily rate-limited",
}

// refusing returns the address of a proxy that answers with the error message whenever refuses is true.
func refusing(t *testing.T, addr, message string, refuses func(request []string) bool) string {
	return redistest.NewFilter(t, addr, func(request []string, forward func([]string) string) string {
		if refuses(request) {
			return "-" + message + "\r\n"
		}
		return forward(request)
	})
}

func isCommand(names ...string) func([]string) bool {
	return func(request []string) bool { return slices.Contains(names, request[0]) }
}

func TestAnOverloadedServiceIsUnavailableAndRejectsNothing(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"plain", "Cluster"} {
		d := startDeployment(t, kind, false)
		d.do("ACL", "SETUSER", "app", "on", ">secret", "~*", "&*", "+@all")
		for stage, refuses := range map[string]func([]string) bool{
			"login": isCommand("hello", "auth"), "request": isCommand("evalsha", "eval", "scan"),
		} {
			for i, message := range overloads {
				var over atomic.Bool
				addr := refusing(t, d.masters[0].Addr(), message, func(r []string) bool { return !over.Load() && refuses(r) })
				o := clientOptions{Username: "app", Password: "secret", Dialer: divert(d.masters[0], addr)}
				l, about := d.locker(t, patientConfig(), o), fmt.Sprint(kind, " ", stage, " ", i)

				err := tryOnce(l, about)
				require.ErrorIs(t, err, distlock.ErrUnavailable, about)
				require.ErrorContains(t, err, message+" (", "%s: it has a remedy", about)
				require.ErrorIs(t, second(l.List(background, "job")), distlock.ErrUnavailable, about)
				over.Store(true)
				mustLock(t, l, about)
			}
		}
	}
}

func TestCheckDoesNotBlameSettingsForAnOverload(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, durable...)
	// Without INFO, the server may evict or lose locks unnoticed.
	for command, severity := range map[string]distlock.Severity{"info": distlock.Risky, "time": distlock.Advice, "publish": distlock.Advice} {
		findings := check(t, checkConfig, redistest.NewClient(t, refusing(t, server.Addr(), overloads[0], isCommand(command))))
		require.Contains(t, requireFindingOf(t, findings, severity, overloads[0]).Remedy, "check again")
	}
	findings := check(t, checkConfig, redistest.NewClient(t, refusing(t, server.Addr(), overloads[0], redistest.IsScript)))
	requireFindingOf(t, findings, distlock.Risky, overloads[0])
}

func TestMinReplicasIsAdvisedOnlyForAServerWithWait(t *testing.T) {
	t.Parallel()
	master := startDeployment(t, "plain", true).masters[0]
	client := redistest.NewClient(t, refusing(t, master.Addr(), "ERR unknown command", isCommand("wait"))) // as Garnet
	f := requireFindingOf(t, check(t, checkConfig, client), distlock.Risky, "refuses WAIT")
	require.NotContains(t, f.Remedy, "MinReplicas")

	cfg := replicatedConfig(5 * time.Second)
	require.Contains(t, requireFindingOf(t, check(t, cfg, client), distlock.Unsafe, "WAIT").Remedy, "needs the command WAIT")
	err := tryOnce(newLocker(t, cfg, client), "job")
	require.ErrorIs(t, err, distlock.ErrRejected)
	require.ErrorContains(t, err, "needs the command WAIT")

	redistest.Start(t).Follow(master)
	master.AwaitReplicas(2)
	require.NotContains(t, requireFindingOf(t, check(t, checkConfig, client), distlock.Risky, "refuses WAIT").Remedy, "MinReplicas")
	master.Do("ACL", "SETUSER", "default", "-wait")
	f = requireFindingOf(t, check(t, checkConfig, master.Client()), distlock.Risky, "a failover loses")
	require.Contains(t, f.Remedy, "grant +wait")
}

// withoutRunID returns a client to which the server reports the run_id of ElastiCache Serverless.
func withoutRunID(t *testing.T, server *redistest.Server) redis.UniversalClient {
	return withInfo(t, server, `run_id:\w+`, "run_id:0")
}

func TestARunIDOfZeroIdentifiesNoServer(t *testing.T) {
	t.Parallel()
	servers := redistest.StartN(t, 3, durable...)
	a, b, c := withoutRunID(t, servers[0]), withoutRunID(t, servers[1]), withoutRunID(t, servers[2])
	for _, f := range check(t, checkConfig, a, b, c) {
		require.Equal(t, distlock.Advice, f.Severity, f)
	}
	requireFindingOf(t, check(t, checkConfig, a, b, withoutRunID(t, servers[0])), distlock.Unsafe, "the same server")

	guarded := checkConfig
	guarded.RestartGuard = time.Minute
	requireFindingOf(t, check(t, guarded, a), distlock.Risky, "cannot notice a restart")
}

func TestCheckHasAdviceForAServiceWhoseSettingsAreFixed(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, "--maxmemory", "100mb", "--maxmemory-policy", "volatile-lru")
	noInfoInScripts := refusing(t, server.Addr(), "ERR command is not supported for scripts", func(request []string) bool {
		return request[0] == "eval" && strings.HasPrefix(request[1], "redis.call('INFO'")
	})
	for _, f := range check(t, checkConfig, server.Client()) {
		require.NotRegexp(t, "service|--accept", f.Remedy, "the owner of this server can change its settings")
	}
	noPermission := refusing(t, server.Addr(), "NOPERM no permissions to run the 'config|get' command", isCommand("config"))
	f := requireFindingOf(t, check(t, checkConfig, redistest.NewClient(t, noPermission)), distlock.Risky, "appendonly is no")
	require.Contains(t, f.Remedy, "administrator")
	require.NotContains(t, f.Remedy, "CONFIG")

	noConfig := refusing(t, server.Addr(), "ERR unknown command 'config'", isCommand("config"))
	for _, client := range []redis.UniversalClient{
		redistest.NewClient(t, noConfig), withoutRunID(t, server), redistest.NewClient(t, noInfoInScripts),
	} {
		findings := check(t, checkConfig, client)
		require.Regexp(t, "noeviction; a service", requireFindingOf(t, findings, distlock.Unsafe, "volatile-lru").Remedy)
		require.Contains(t, requireFindingOf(t, findings, distlock.Risky, "appendonly is no").Remedy, "--accept no-persistence")
	}

	noPublish := redistest.NewClient(t, refusing(t, noConfig, "ERR unknown command 'publish'", isCommand("publish")))
	f = requireFindingOf(t, check(t, checkConfig, noPublish), distlock.Advice, "waiters poll")
	require.Equal(t, "set Config.NoWakeups", f.Remedy)
}

func TestThePrintedACLCommandGrantsADeniedDatabase(t *testing.T) {
	t.Parallel()
	denial := "-NOPERM No permissions to access database\r\n"
	client := redistest.NewClient(t, redistest.NewMock(t, func([]string) string { return denial }))
	require.ErrorContains(t, tryOnce(newLocker(t, checkConfig, client), "job"), "ACL SETUSER default alldbs +evalsha")

	server := redistest.Start(t, durable...)
	if server.Try("ACL", "SETUSER", "app", "on", ">secret", "~*", "&*", "+@all", "db=1") != nil {
		return // only Valkey 9.1 and later restrict databases
	}
	for _, db := range []int{0, 2} {
		server.Do("ACL", "SETUSER", "app", "db=1")
		client = closedAfterCheck(t, redis.NewClient(&redis.Options{Addr: server.Addr(), Username: "app", Password: "secret", DB: db}))
		runPrintedACLLine(t, server, requireFindingOf(t, check(t, checkConfig, client), distlock.Unsafe, "database").Remedy)
		require.Empty(t, check(t, checkConfig, client))
	}
}
