package docs_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/redlock"
	"github.com/lilith/distlock/single"
)

func newSingle(addr string) (*distlock.Locker, redis.UniversalClient, error) {
	client := redis.NewClient(&redis.Options{Addr: addr}) // such as "127.0.0.1:6379"
	locker, err := single.New(client, distlock.Config{KeyPrefix: "myapp:"})
	return locker, client, err
}

func newBehindSentinel(masterName string, sentinels []string) (*distlock.Locker, redis.UniversalClient, error) {
	client := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName:    masterName,
		SentinelAddrs: sentinels,
		ReadTimeout:   time.Second, // or one hung Sentinel stops locks for 15 s
	})
	locker, err := single.New(client, distlock.Config{KeyPrefix: "myapp:", MinReplicas: 1}) // the replicas of each master
	return locker, client, err
}

func newOnCluster(addrs []string) (*distlock.Locker, redis.UniversalClient, error) {
	client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: addrs})
	locker, err := single.New(client, distlock.Config{KeyPrefix: "myapp:", MinReplicas: 1}) // the replicas of each master
	return locker, client, err
}

func newWithTLS(addr, password string, authorities *x509.CertPool) (*distlock.Locker, redis.UniversalClient, error) {
	client := redis.NewClient(&redis.Options{
		Addr:      addr,
		Username:  "app",
		Password:  password,
		TLSConfig: &tls.Config{RootCAs: authorities}, // &tls.Config{} trusts those of the machine
	})
	locker, err := single.New(client, distlock.Config{KeyPrefix: "myapp:"})
	return locker, client, err
}

func newQuorum(addrs []string) (*distlock.Locker, []redis.UniversalClient, error) {
	clients := make([]redis.UniversalClient, len(addrs)) // one for each independent master
	for i, addr := range addrs {
		clients[i] = redis.NewClient(&redis.Options{Addr: addr})
	}
	locker, err := redlock.New(clients, distlock.Config{KeyPrefix: "myapp:"})
	return locker, clients, err
}

// locksOn returns a function that takes the results of a constructor above, and requires its lock on server.
func locksOn(t *testing.T, server *redistest.Server) func(*distlock.Locker, redis.UniversalClient, error) {
	return func(locker *distlock.Locker, client redis.UniversalClient, err error) {
		t.Helper()
		require.NoError(t, err)
		defer client.Close()
		defer locker.Close()
		require.NoError(t, locker.Do(t.Context(), "export", func(context.Context) error {
			require.Equal(t, []any{"myapp:export"}, server.Do("KEYS", "myapp:*"))
			return nil
		}, distlock.WithWait(time.Minute)))
	}
}

func TestTheSentinelClientsLockIsOnTheReplica(t *testing.T) {
	t.Parallel()
	master, replica := redistest.Start(t), redistest.Start(t)
	replica.Follow(master)
	sentinels := redistest.StartSentinels(t, 1, master, time.Minute)
	locksOn(t, replica)(newBehindSentinel(redistest.MasterName, sentinels.Addrs()))
}

func TestTheClusterClientsLockIsOnTheReplica(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 1, 1, "--repl-diskless-sync-delay", "0")
	cluster.Replicate(cluster.Nodes[1], cluster.Nodes[0])
	locksOn(t, cluster.Nodes[1])(newOnCluster([]string{cluster.Nodes[0].Addr()}))
}

func TestTheTLSClientLogsInAndLocks(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	server.Do("ACL", "SETUSER", "app", "on", ">secret", "~*", "&*", "+@all")
	addr, config := redistest.NewTLS(t, server.Addr())
	locksOn(t, server)(newWithTLS(addr, "secret", config.RootCAs))
}
