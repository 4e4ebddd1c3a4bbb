//go:build integration

package docs_test

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/single"
)

// TestTheACLRuleIsSufficient gives a user the permissions of production.md. The user then waits for a lock
// without polling, so it needs a notification.
func TestTheACLRuleIsSufficient(t *testing.T) {
	t.Run("plain", func(t *testing.T) {
		t.Parallel()
		server := redistest.Start(t)
		testPermissions(t, []*redistest.Server{server}, func() redis.UniversalClient {
			return redis.NewClient(&redis.Options{Addr: server.Addr(), Username: "app", Password: "secret"})
		})
	})
	t.Run("Cluster", func(t *testing.T) {
		t.Parallel()
		servers := redistest.StartCluster(t, 1, 1).Nodes
		testPermissions(t, servers, func() redis.UniversalClient {
			return redis.NewClusterClient(&redis.ClusterOptions{
				Addrs: []string{servers[0].Addr(), servers[1].Addr()}, Username: "app", Password: "secret",
			})
		})
	})
}

// aclRule returns the command of production.md.
func aclRule(t *testing.T) []any {
	line := regexp.MustCompile("(?s)ACL SETUSER app .*?\n```").FindString(read(t, manual("production.md")))
	require.NotEmpty(t, line)
	words := strings.Fields(strings.NewReplacer("```", "", "'", "", "\\\n", "").Replace(line)) // as a shell does
	words = append(words, ">secret")                                                           // from the standard input
	command := make([]any, len(words))
	for i, word := range words {
		command[i] = word
	}
	return command
}

// aclRuleFor returns aclRule, with the changes that production.md names if the server is Redis 6.
func aclRuleFor(t *testing.T, server *redistest.Server) []any {
	if server.Try("ACL", "SETUSER", "other", "(+get)") == nil {
		return aclRule(t)
	}
	hasChannel := func(word any) bool { return strings.ContainsAny(word.(string), "(&") }
	return append(slices.DeleteFunc(aclRule(t), hasChannel), "+psubscribe")
}

func testPermissions(t *testing.T, servers []*redistest.Server, newClient func() redis.UniversalClient) {
	for _, server := range servers {
		server.Do(aclRuleFor(t, server)...)
		server.ForgetRequests() // the PING that waited for the server
	}
	locker := func() *distlock.Locker {
		client := newClient()
		t.Cleanup(func() { _ = client.Close() })
		l, err := single.New(client, distlock.Config{
			KeyPrefix: "myapp:", TTL: time.Hour, MaxRetries: distlock.RetryForever,
			RetryDelay: time.Hour, MaxRetryDelay: time.Hour, NodeTimeout: 10 * time.Second,
		})
		require.NoError(t, err)
		t.Cleanup(func() { _ = l.Close() })
		return l
	}
	one, other := locker(), locker()
	held, err := one.Acquire(t.Context(), "job")
	require.NoError(t, err)
	acquired := make(chan error, 1)
	go func() {
		h, err := other.Acquire(t.Context(), "job")
		if err == nil {
			err = h.Release(t.Context())
		}
		acquired <- err
	}()
	// After some seconds without a notification the library sends a PING over the subscription.
	require.Eventually(t, func() bool {
		for _, server := range servers {
			if strings.Contains(server.Do("INFO", "commandstats").(string), "cmdstat_ping:") {
				return true
			}
		}
		return false
	}, time.Minute, 20*time.Millisecond)
	require.NoError(t, held.Release(t.Context()))
	require.NoError(t, <-acquired)
	ran, err := one.Once(t.Context(), "report", time.Hour, func(context.Context) error { return nil })
	require.NoError(t, err)
	require.True(t, ran)
	entries, err := one.List(t.Context(), "")
	require.NoError(t, err)
	require.Len(t, entries, 1)
	requireNothingDenied(t, servers...)
}

func requireNothingDenied(t *testing.T, servers ...*redistest.Server) {
	for _, server := range servers {
		for _, entry := range server.Do("ACL", "LOG").([]any) {
			denied := fmt.Sprint(entry.(map[any]any)["object"])
			require.True(t, strings.HasPrefix(denied, "client"), "%s is denied, but the library needs it", denied)
		}
	}
}

func TestTheACLRuleLetsALockerHearTheSentinelsOfAPromotedMaster(t *testing.T) {
	t.Parallel()
	servers := redistest.StartN(t, 2)
	master := servers[0]
	master.Follow(servers[1])
	master.Do("REPLICAOF", "NO", "ONE")
	servers[1].Follow(master)
	redistest.StartSentinels(t, 1, master, time.Hour)
	master.Do(aclRuleFor(t, master)...)
	client := redis.NewClient(&redis.Options{Addr: master.Addr(), Username: "app", Password: "secret"})
	locker, err := single.New(client, distlock.Config{KeyPrefix: "myapp:", TTL: time.Hour, NodeTimeout: 10 * time.Second})
	require.NoError(t, err)
	held, err := locker.WaitForLock(t.Context(), "job", time.Minute)
	require.NoError(t, err)
	master.Await(func() bool { return master.Do("PUBSUB", "NUMPAT") == int64(1) })
	require.NoError(t, errors.Join(held.Release(t.Context()), locker.Close(), client.Close()))
	require.Equal(t, int64(1), master.Do("EXISTS", "myapp:{0}:distlock:promotion"))
	requireNothingDenied(t, master)
}
