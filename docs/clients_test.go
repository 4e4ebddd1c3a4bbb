package docs_test

import (
	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/redlock"
	"github.com/lilith/distlock/single"
)

func newSingle(addr string) (*distlock.Locker, redis.UniversalClient, error) {
	client := redis.NewClient(&redis.Options{Addr: addr}) // such as "127.0.0.1:6379"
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
