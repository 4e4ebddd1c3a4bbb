//go:build integration

package situations_test

import (
	"context"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/rig/resp"
	"github.com/lilith/distlock/internal/test/redistest"
)

// shiftClock returns the address of a proxy through which the server's clock is ahead by shift.
func shiftClock(t *testing.T, server *redistest.Server, shift time.Duration) string {
	return redistest.NewFilter(t, server.Addr(), func(args []string, forward func([]string) string) string {
		reply := forward(args)
		if args[0] != "time" || reply[0] == '-' {
			return reply
		}
		now := time.Now().Add(shift)
		return resp.Array(strconv.FormatInt(now.Unix(), 10), strconv.Itoa(now.Nanosecond()/1000))
	})
}

// divert returns a dialer that reaches the server at another address.
func divert(server *redistest.Server, to string) dialer {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		if addr == server.Addr() {
			addr = to
		}
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
}

// announce has a replica report the port of addr to its master.
func announce(replica, master *redistest.Server, addr string) {
	_, port, _ := net.SplitHostPort(addr)
	replica.Do("CONFIG", "SET", "replica-announce-port", port)
	master.Do("CLIENT", "KILL", "TYPE", "replica")
	master.Await(func() bool { return master.Reports("replication", "port="+port+",state=online") })
}

func clockFindings(t *testing.T, cfg distlock.Config, clients ...redis.UniversalClient) []distlock.Finding {
	return slices.DeleteFunc(check(t, cfg, clients...), func(f distlock.Finding) bool {
		return !strings.Contains(f.Problem, "the clock of")
	})
}

func TestCheckFindsAReplicaWhoseClockDiffers(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"plain", "Ring", "Cluster", "Sentinel"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			d, cfg := startDeployment(t, kind, true), replicatedConfig(5*time.Second)
			require.Empty(t, clockFindings(t, cfg, d.clients(t, clientOptions{})...))
			for shift, words := range map[time.Duration]string{25 * time.Second: "ahead of", -25 * time.Second: "behind"} {
				var o clientOptions
				if shifted := shiftClock(t, d.replicas[0], shift); kind == "Sentinel" {
					announce(d.replicas[0], d.masters[0], shifted)
				} else {
					o.Dialer = divert(d.replicas[0], shifted)
				}
				findings := clockFindings(t, cfg, d.clients(t, o)...)
				require.Len(t, findings, 1)
				requireFindingOf(t, findings, distlock.Risky, words+" its own")
			}
		})
	}
}

func TestCheckSaysWhatAWrongClockDoesToFencingTokens(t *testing.T) {
	t.Parallel()
	servers := redistest.StartN(t, 3)
	clients := redistest.Clients(servers)
	clients[0] = redistest.NewClient(t, shiftClock(t, servers[0], time.Minute))
	requireFindingOf(t, check(t, checkConfig, clients[0]), distlock.Risky, "can fall if it is set back")
	requireFindingOf(t, check(t, checkConfig, clients...), distlock.Risky, "can fall if another clock is wrong")
}

func TestCheckSaysThatItCannotReadTheClockOfAReplica(t *testing.T) {
	t.Parallel()
	d := startDeployment(t, "plain", true)
	for reason, addr := range map[string]string{
		"connection refused": redistest.ClosedAddr(t),
		"another server":     d.masters[0].Addr(),
		"NOAUTH":             redistest.NewMock(t, func([]string) string { return "-NOAUTH Authentication required.\r\n" }),
	} {
		clients := d.clients(t, clientOptions{Dialer: divert(d.replicas[0], addr)})
		requireFindingOf(t, clockFindings(t, replicatedConfig(5*time.Second), clients...), distlock.Advice, reason)
		// A team that accepts lost locks relies on fencing tokens, which follow that clock after a failover.
		requireFindingOf(t, clockFindings(t, checkConfig, clients...), distlock.Advice, reason)
	}
}

func TestCheckLogsInToAReplicaAsTheClientWould(t *testing.T) {
	t.Parallel()
	d := startDeployment(t, "plain", true)
	for _, server := range slices.Concat(d.masters, d.replicas) {
		server.Do("ACL", "SETUSER", "app", "on", ">secret", "~*", "&*", "+@all")
	}
	d.replicas[0].Do("ACL", "SETUSER", "default", "-time")
	o := clientOptions{CredentialsProvider: func() (string, string) { return "app", "secret" }}
	require.Empty(t, clockFindings(t, replicatedConfig(5*time.Second), d.clients(t, o)...))
}

func TestCheckComparesTheClocksOfMastersOnlyInACluster(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 2, 0, clusterArgs...)
	fast := cluster.Nodes[1]
	client := closedAfterCheck(t, redis.NewClusterClient(&redis.ClusterOptions{
		Addrs: []string{cluster.Nodes[0].Addr()}, Dialer: divert(fast, shiftClock(t, fast, time.Minute)),
	}))
	requireFindingOf(t, clockFindings(t, checkConfig, client), distlock.Risky, "the clock of "+fast.Addr())

	servers := redistest.StartN(t, 3)
	clients := redistest.Clients(servers)
	clients[0] = redistest.NewClient(t, shiftClock(t, servers[0], time.Minute))
	require.Empty(t, clockFindings(t, checkConfig, clients...))
}
