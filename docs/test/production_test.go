package docs_test

import (
	"crypto/tls"
	"crypto/x509"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/redlock"
	"github.com/lilith/distlock/single"
)

// These are the clients of production.md. recipes_test.go runs them.

func newSingle(addr, password string) (*distlock.Locker, redis.UniversalClient, error) {
	client := redis.NewClient(&redis.Options{Addr: addr, Password: password})
	locker, err := single.New(client, distlock.Config{KeyPrefix: "myapp:"})
	return locker, client, err
}

func newBehindSentinel(
	masterName string, sentinels []string, password, sentinelPassword string,
) (*distlock.Locker, redis.UniversalClient, error) {
	client := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName:       masterName,
		SentinelAddrs:    sentinels,
		Password:         password,
		SentinelPassword: sentinelPassword,
		ReadTimeout:      time.Second, // keep it short: a hung Sentinel can stop locks for four such timeouts
	})
	locker, err := single.New(client, distlock.Config{
		KeyPrefix:     "myapp:",
		MinReplicas:   1,                // of two replicas
		FailoverGuard: 30 * time.Second, // at least the longest TTL
	})
	return locker, client, err
}

func newWithOneReplica(
	masterName string, sentinels []string, password, sentinelPassword string,
) (*distlock.Locker, redis.UniversalClient, error) {
	client := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName:       masterName,
		SentinelAddrs:    sentinels,
		Password:         password,
		SentinelPassword: sentinelPassword,
		ReadTimeout:      time.Second, // keep it short: a hung Sentinel can stop locks for four such timeouts
	})
	locker, err := single.New(client, distlock.Config{KeyPrefix: "myapp:"})
	return locker, client, err
}

func newOnCluster(addrs []string, password string) (*distlock.Locker, redis.UniversalClient, error) {
	client := redis.NewClusterClient(&redis.ClusterOptions{
		Addrs:       addrs,
		Password:    password,
		ReadTimeout: time.Second, // limits how long a hung master delays the search for the new one
	})
	locker, err := single.New(client, distlock.Config{KeyPrefix: "{myapp}:", MinReplicas: 1, FailoverGuard: 30 * time.Second})
	return locker, client, err
}

func newQuorum(addrs []string, password string) (*distlock.Locker, []redis.UniversalClient, error) {
	clients := make([]redis.UniversalClient, len(addrs)) // one for each node
	for i, addr := range addrs {
		clients[i] = redis.NewClient(&redis.Options{Addr: addr, Password: password})
	}
	locker, err := redlock.New(clients, distlock.Config{KeyPrefix: "myapp:"})
	return locker, clients, err
}

func newManaged(addr, password string, caCerts *x509.CertPool) (*distlock.Locker, redis.UniversalClient, error) {
	client := redis.NewClient(&redis.Options{
		Addr:      addr,
		Username:  "app",
		Password:  password,
		TLSConfig: &tls.Config{RootCAs: caCerts}, // &tls.Config{} trusts the system's CA certificates
	})
	locker, err := single.New(client, distlock.Config{KeyPrefix: "myapp:", MinReplicas: 1, FailoverGuard: 30 * time.Second})
	return locker, client, err
}
