//go:build integration

package situations_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/advice/finding"
	"github.com/lilith/distlock/internal/rig/resp"
	"github.com/lilith/distlock/internal/test/redistest"
)

// A checkedSite is a deployment. It begins sound, with one server.
type checkedSite struct {
	t       *testing.T
	server  *redistest.Server
	clients []redis.UniversalClient
	cfg     distlock.Config
	remedy  string // as Check has printed it
}

// A siteFault spoils a deployment, and returns the function that applies the remedy.
type siteFault func(*checkedSite) (mend func())

var printedRemedies = []struct {
	kind            finding.Kind
	problem, remedy string
	spoil           siteFault
}{
	{finding.Eviction, "volatile-lru", "noeviction", faultySetting("maxmemory-policy", "volatile-lru", "noeviction")},
	{finding.NoPersistence, "appendonly is no", "appendonly to yes", faultySetting("appendonly", "no", "yes")},
	{finding.ReplicaPersistence, "on its replica", "or it restarts empty", faultyReplica("appendonly", "no", "yes")},
	{finding.RestartRepeatsJobs, "completion records of Once, so a job", "appendonly to yes", (*checkedSite).onlyGuarded},
	{finding.ReplicaPersistence, "on its replica", "also on the replicas", faultyReplica("appendfsync", "everysec", "always")},
	{finding.ReplicaEviction, "on its replica", "also on the replicas", faultyReplica("maxmemory-policy", "volatile-lru", "noeviction")},
	{finding.FsyncEverySecond, "is everysec", "appendfsync to always", faultySetting("appendfsync", "everysec", "always")},
	{finding.NoFsync, "appendfsync is no", "appendfsync to always", faultySetting("appendfsync", "no", "always")},
	{finding.NoFsync, "everysec, but", "appendfsync to always", faultyTogether(
		faultySetting("appendfsync", "everysec", "always"), faultySetting("no-appendfsync-on-rewrite", "yes", "no"))},
	{finding.NoFsyncInRewrites, "on-rewrite is yes", "on-rewrite to no", faultySetting("no-appendfsync-on-rewrite", "yes", "no")},
	{finding.ReplicaFsyncUnknown, "read on its replica", "set to always", (*checkedSite).secretiveReplica},
	{finding.MemoryNearlyFull, "of its maxmemory", "raise maxmemory", faultySetting("maxmemory", "1", "100mb")},
	{finding.ServerFails, "NOREPLICAS", "lower min-replicas-to-write", faultySetting("min-replicas-to-write", "1", "0")},
	{finding.ServerFails, "MISCONF", "cannot write to its disk", (*checkedSite).failedSnapshot},
	{finding.ServerFails, "BUSY", "SCRIPT KILL", (*checkedSite).endlessScript},
	{finding.ServerFails, "LOADING", "wait", faultyAnswer("evalsha", "-LOADING the dataset\r\n")},
	{finding.SlowRoundTrip, "a round trip takes", "raise Config.NodeTimeout", (*checkedSite).distant},
	{finding.ServerClock, "behind this", "NTP", faultyAnswer("time", resp.Array("1600000000", "0"))},
	{finding.OldRedis, "version is 4.", "upgrade to 5", faultyInfo("redis_version", "4.0.14")},
	{finding.RewriteBug, "version is 7.0.4", "upgrade to 7.0.5", faultyInfo("redis_version", "7.0.4")},
	{finding.DragonflyExpiryBug, "never expires", "upgrade to 1.11.1", faultyInfo("dragonfly_version", "df-v1.11.0")},
	{finding.GarnetScripts, "LuaTransactionMode", "another server", faultyInfo("garnet_version", "1.0.84")},
	{finding.LockRejected, "unknown command", "enable EVAL", faultyCommand("evalsha")},

	{finding.SettingsUnknown, "hides maxmemory", "not full", faultyInfo("maxmemory", "")},
	{finding.LossesUnknown, "hides maxmemory_policy", "noeviction", faultyInfo("maxmemory_policy", "")},
	{finding.LossesUnknown, "hides aof_enabled", "restart", faultyInfo("aof_enabled", "")},
	{finding.SettingsUnknown, "hides role", "master", faultyInfo("role", "")},
	{finding.SettingsUnknown, "hides connected_slaves", "MinReplicas", faultyInfo("connected_slaves", "")},
	{finding.SettingsUnknown, "hides run_id", "same server", faultyTogether(faultyInfo("run_id", ""), (*checkedSite).even)},
	{finding.FsyncUnknown, "CONFIG GET hides it", "always", faultyAnswer("config", resp.Array())},
	{finding.ClockUnknown, "cannot be read: TIME", "NTP", faultyCommand("time")},
	{finding.NoNotifications, "waiters poll", "accept PUBLISH", faultyCommand("publish")},
	{finding.Eviction, "allkeys-lru", "noeviction", faultyTogether(
		faultyInfo("maxmemory", ""), faultySetting("maxmemory-policy", "allkeys-lru", "noeviction"))},

	{finding.LockRejected, "NOPERM", "ACL SETUSER app '~app:*' '~{app:*'", faultyUser("resetkeys ~app:*")},
	{finding.LockRejected, "NOPERM", "'&distlock:wake:*'", faultyUser("resetkeys resetchannels")},
	{finding.LockRejected, "NOPERM", "+evalsha", faultyUser("-@scripting")},
	{finding.LockRejected, "script", "+time", faultyUser("-time")},
	{finding.LockRejected, "script", "+del", faultyUser("-del")},
	{finding.LockRejected, "script", "+pexpire", faultyUser("-pexpire")},
	{finding.NoNotifications, "waiters poll", "'&distlock:wake:*'", faultyUser("resetchannels")},
	{finding.NoNotifications, "waiters poll", "+zrem", faultyUser("-zrem")},
	{finding.NoNotifications, "waiters poll", "+subscribe", faultyUser("-subscribe")},
	{finding.NoNotifications, "waiters poll", "+ping", faultyUser("-ping")},
	{finding.InfoRefused, "settings cannot be read", "grant +info", faultyUser("-info")},
	{finding.FsyncUnknown, "appendfsync cannot be read", "set to always", faultyAnswer("config", "-NOPERM no 'config|get'\r\n")},
	{finding.LockRejected, "WRONGPASS", "Password", (*checkedSite).wrongPassword},
	{finding.LockRejected, "NOAUTH", "set Username and Password", (*checkedSite).noPassword},
	{finding.LockRejected, "DB index", "use a lower DB", (*checkedSite).missingDatabase},

	{finding.NodeUnreachable, "127.0.0.1:", "set TLSConfig", besideSoundNodes(faultyTLS(nil))},
	{finding.NodeUnreachable, "certificate", "RootCAs", besideSoundNodes(faultyTLS(trustsNobody))},
	{finding.NodeUnreachable, "no connection", "leave out TLSConfig", besideSoundNodes((*checkedSite).needlessTLS)},
	{finding.NodeUnreachable, "connection refused", "TTL before you start it", besideSoundNodes((*checkedSite).stopped)},
	{finding.NodeFails, "NOREPLICAS", "min-replicas-to-write", besideSoundNodes(faultySetting("min-replicas-to-write", "1", "0"))},
	{finding.NodeUnreachable, "127.0.0.1:", "maxclients", besideSoundNodes((*checkedSite).tooManyClients)},

	{finding.FailoverLosesLocks, "a failover loses", "--accept failover-loses-locks", faultyReplicas(1, 0)},
	{finding.FailoverLosesLocks, "a failover loses", "MinReplicas to 1 and Config.FailoverGuard to", faultyReplicas(2, 0)},
	{finding.FailoverLosesLocks, "refuses WAIT", "accept the remaining risk", faultyTogether(faultyReplicas(1, 0), faultyCommand("wait"))},
	{finding.PartlyConfirmed, "a failover may promote", "Config.FailoverGuard to", faultyReplicas(2, 1)},
	{finding.TooFewReplicas, "no lock is granted", "Config.MinReplicas to 1", faultyReplicas(1, 2)},
	{finding.TooFewReplicas, "no lock is granted", "wait if a failover", faultyReplicas(0, 1)},
	{finding.FailoverLosesLocks, "a failover loses", "; then", faultyTogether(
		faultyReplicas(2, 0), (*checkedSite).hiddenClient)},
	{finding.NoConfirmation, "replicas confirmed", "repair the replicas", (*checkedSite).hungReplica},
	{finding.LockRejected, "NOPERM", "+wait", faultyTogether(faultyReplicas(1, 1), faultyUser("-wait"))},
	{finding.LockRejected, "'wait'", "WAIT: enable it", faultyTogether(faultyReplicas(1, 1), faultyCommand("wait"))},
	{finding.NotAMaster, "its role is slave", "its master", (*checkedSite).onReplica},

	{finding.NoClusterClient, "belongs to a Cluster", "redis.NewClusterClient", (*checkedSite).onClusterNode},
	{finding.LockRejected, "masters cannot be listed", "redis.NewClient", (*checkedSite).noCluster},
	{finding.UnassignedSlots, "1 of 16384 slots", "CLUSTER ADDSLOTS", (*checkedSite).uncoveredSlot},
	{finding.ServerUnreachable, "shard b", "restart that shard", (*checkedSite).deadShard},
	{finding.UnknownClient, "no go-redis client", "the go-redis client itself", (*checkedSite).hiddenClient},
	{finding.NoReadTimeout, "no ReadTimeout", "ReadTimeout", (*checkedSite).noReadTimeout},

	{finding.EvenQuorum, "2 nodes survive", "use 1 or 3 nodes", (*checkedSite).even},
	{finding.NodeUnreachable, "127.0.0.1:", "the server", (*checkedSite).hungNode},
	{finding.SameServer, "server as 127.", "once", faultyTwin("localhost", 1)},
	{finding.SameServer, "server as 127.", "once", faultyTogether(faultyCommand("info"), faultyTwin("127.0.0.1", 1))},
	{finding.SameServer, "as another node", "once", faultyTogether(faultyCommand("info"), faultyTwin("localhost", 0))},
}

func TestEachRemedyOfCheckHelps(t *testing.T) {
	t.Parallel()
	for _, c := range printedRemedies {
		t.Run(c.problem+", "+c.remedy, func(t *testing.T) {
			t.Parallel()
			s := &checkedSite{t: t, cfg: checkConfig}
			s.server = redistest.Start(t, append(durable, "--maxmemory", "1gb", "--repl-diskless-sync-delay", "0")...)
			s.cfg.KeyPrefix = "app:"
			s.useServer()
			mend := c.spoil(s)
			found := requireFindingOf(t, check(t, s.cfg, s.clients...), c.kind.Severity, c.problem)
			require.Equal(t, c.kind.ID, found.ID)
			s.remedy = found.Remedy
			require.Contains(t, s.remedy, c.remedy)

			mend()
			findings := check(t, s.cfg, s.clients...)
			for end := time.Now().Add(testTimeout); len(findings) > 0 && time.Now().Before(end); {
				findings = check(t, s.cfg, s.clients...) // a server is on its way back
			}
			require.Empty(t, findings)
			l := newLocker(t, s.cfg, s.clients...)
			s.server.Await(func() bool {
				return l.Do(background, "job", func(context.Context) error { return nil }) == nil
			})
		})
	}
}

func (s *checkedSite) use(client redis.UniversalClient) {
	s.clients = []redis.UniversalClient{closedAfterCheck(s.t, client)}
}

func (s *checkedSite) useServer() { s.use(s.server.Client()) }

func faultyTogether(first, second siteFault) siteFault {
	return func(s *checkedSite) func() {
		mendFirst, mendSecond := first(s), second(s)
		return func() { mendFirst(); mendSecond() }
	}
}

func faultySetting(name, wrong, right string) siteFault {
	return func(s *checkedSite) func() {
		s.server.Do("CONFIG", "SET", name, wrong)
		return func() { s.server.Do("CONFIG", "SET", name, right) }
	}
}

// faultyService changes the answers to one command, until it is mended.
func faultyService(command string, change func(reply string) string) siteFault {
	return func(s *checkedSite) func() {
		var mended atomic.Bool
		addr := redistest.NewFilter(s.t, s.server.Addr(), func(args []string, forward func([]string) string) string {
			if args[0] == command && !mended.Load() {
				return change(forward(args))
			}
			return forward(args)
		})
		s.use(redistest.NewClient(s.t, addr))
		return func() { mended.Store(true) }
	}
}

func faultyAnswer(command, reply string) siteFault {
	return faultyService(command, func(string) string { return reply })
}

func faultyCommand(command string) siteFault {
	return faultyAnswer(command, "-ERR unknown command '"+command+"'\r\n")
}

// faultyInfo sets a field of INFO, or hides it if value is "".
func faultyInfo(field, value string) siteFault {
	return faultyService("info", func(reply string) string {
		_, text, _ := strings.Cut(reply, "\n")
		text = regexp.MustCompile(`(?m)^`+field+`:.*\n`).ReplaceAllString(text, "")
		if value != "" {
			text += field + ":" + value + "\r\n"
		}
		return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text)
	})
}

// faultyUser applies ACL rules to a user who has all permissions.
func faultyUser(rules string) siteFault {
	return func(s *checkedSite) func() {
		for rule := range strings.FieldsSeq("on >secret ~* &* +@all " + rules) {
			s.server.Do("ACL", "SETUSER", "app", rule)
		}
		s.use(redis.NewClient(&redis.Options{Addr: s.server.Addr(), Username: "app", Password: "secret"}))
		return func() {
			require.Empty(s.t, s.server.Do("KEYS", "*:fence"))
			if m := regexp.MustCompile(`^grant (\+[^,.]+)`).FindStringSubmatch(s.remedy); m != nil {
				s.remedy = "ACL SETUSER app " + m[1]
			}
			runPrintedACLLine(s.t, s.server, s.remedy)
		}
	}
}

func faultyReplicas(connected, minReplicas int) siteFault {
	return func(s *checkedSite) func() {
		s.startReplicas(connected)
		s.cfg.MinReplicas = minReplicas
		return func() { s.cfg.MinReplicas = connected }
	}
}

// faultyTwin adds a second client of the same server.
func faultyTwin(host string, db int) siteFault {
	return func(s *checkedSite) func() {
		addr := strings.Replace(s.clients[0].(*redis.Client).Options().Addr, "127.0.0.1", host, 1)
		s.clients = append(s.clients, closedAfterCheck(s.t, redis.NewClient(&redis.Options{Addr: addr, DB: db})))
		return func() { s.clients = s.clients[:1] }
	}
}

// besideSoundNodes makes the faulty node one of three. Check has findings only if a node answers.
func besideSoundNodes(fault siteFault) siteFault {
	return func(s *checkedSite) func() {
		mend := fault(s)
		s.addNode()
		s.addNode()
		return func() { s.clients = s.clients[:1]; mend() }
	}
}

// trustsNobody has an empty pool. Without one, the first handshake loads the authorities of the machine,
// which can take longer than Check waits if the machine is busy.
var trustsNobody = &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}

// faultyTLS puts the server behind TLS, and gives the client the wrong settings.
func faultyTLS(wrong *tls.Config) siteFault {
	return func(s *checkedSite) func() {
		addr, right := redistest.NewTLS(s.t, s.server.Addr())
		s.use(redis.NewClient(&redis.Options{Addr: addr, TLSConfig: wrong}))
		return func() { s.use(redis.NewClient(&redis.Options{Addr: addr, TLSConfig: right})) }
	}
}
