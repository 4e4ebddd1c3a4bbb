package chaos

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/chaos/server"
	"github.com/lilith/distlock/internal/rig/redisserver"
	"github.com/lilith/distlock/internal/transport"
)

// StartEmbedded starts n miniredis servers in this process. Close the cluster after use.
//
// The proxy of a node simulates freezing, loading, and missing passwords or permissions. Each node
// has its own clock. A clock jump changes TIME and the uptime in INFO, as well as the keys.
//
// The nodes begin with an uptime of three seconds, so the first lock is not delayed. After a
// restart they delay new locks as Redis does: see distlock.Config.NoRecovery.
func StartEmbedded(n int, o ClusterOptions) (*Cluster, error) {
	return startCluster(n, o, func(int) (server.Server, error) { return &server.Embedded{}, nil }, nil)
}

// Embedded calls StartEmbedded for a test, and closes the cluster when the test ends.
func Embedded(tb testing.TB, n int) *Cluster {
	tb.Helper()
	return forTest(tb, n, StartEmbedded)
}

// StartProcesses starts n redis-server processes, version 6.2 or later. They listen on Unix sockets
// only. On Linux they end with this process even if it is killed. Close the cluster after use.
//
// The servers write each change to their append-only files before they reply, so it survives a
// kill. The proxy simulates loading, since no server can be kept in that state. A clock jump
// changes keys, but not TIME or the uptime in INFO.
//
// The first lock waits for about two seconds, because the servers have just started: see distlock.Config.NoRecovery.
func StartProcesses(n int, o ClusterOptions) (*Cluster, error) {
	program, err := exec.LookPath(redisserver.Program)
	if err != nil {
		return nil, fmt.Errorf("chaos: redis-server is not installed (apt-get install redis-server): %w", err)
	}
	// Sockets are in a directory of their own, because their paths must be short.
	temporary, err := os.MkdirTemp("", "distlock-")
	if err != nil {
		return nil, err
	}
	data := o.Dir
	if data == "" {
		data = temporary
	}
	return startCluster(n, o, func(i int) (server.Server, error) {
		dir := filepath.Join(data, fmt.Sprintf("node-%d", i))
		return server.NewProcess(program, dir, filepath.Join(temporary, fmt.Sprintf("%d.sock", i)))
	}, func() error { return server.RemoveAll(temporary) })
}

// Processes calls StartProcesses for a test, and closes the cluster when the test ends. It skips
// the test if redis-server is not installed. With DISTLOCK_REDIS=require in the environment the
// test fails instead.
func Processes(tb testing.TB, n int) *Cluster {
	tb.Helper()
	if _, err := exec.LookPath(redisserver.Program); err != nil {
		if os.Getenv("DISTLOCK_REDIS") == "require" {
			tb.Fatal("redis-server is not installed, and DISTLOCK_REDIS=require")
		}
		tb.Skip("needs real Redis servers: install redis-server (apt-get install redis-server), then go test ./...")
	}
	return forTest(tb, n, StartProcesses)
}

// Connect puts a proxy in front of each existing server. The URLs are those of redis.ParseURL. It
// neither stops the servers nor changes their configuration: the proxies simulate crashes, freezes
// and errors. So a node never loses data, and its run_id never changes. Close the cluster after
// use; the servers keep running.
//
// Without AllowDestructive, faults change only keys that have the options' Prefix and whose content
// shows that this library has written them, in whichever program. An expiring UUID counts as a lock
// if it has a fencing counter. With a Prefix, the library's mark "-d15c-" is enough, which one random
// UUID in 65,536 has too. So with NoFencing, faults find exclusive locks only with a Prefix and
// without NoWakeups. Commands that you pass to [Node.Do] get no check of content.
func Connect(urls []string, o ClusterOptions) (*Cluster, error) {
	logins, err := parseURLs(urls, o.TLSConfig)
	if err != nil {
		return nil, err
	}
	return connect(logins, o)
}

func connect(logins []*redis.Options, o ClusterOptions) (*Cluster, error) {
	c, err := startCluster(len(logins), o, func(i int) (server.Server, error) {
		return &server.Existing{Login: logins[i], Prefix: o.Prefix, OwnsPrefix: o.ownsPrefix, AllowDestructive: o.AllowDestructive}, nil
	}, nil)
	if err != nil {
		return nil, err
	}
	c.login = logins
	return c, nil
}

func parseURLs(urls []string, config *tls.Config) ([]*redis.Options, error) {
	logins := make([]*redis.Options, len(urls))
	for i, u := range urls {
		login, err := redis.ParseURL(u)
		if err != nil { // omits err, which may contain the password
			return nil, fmt.Errorf("chaos: URL %d is not that of a Redis server: use redis://host:port or rediss://host:port", i+1)
		}
		if ofURL := login.TLSConfig; ofURL != nil && config != nil {
			login.TLSConfig = config.Clone()
			login.TLSConfig.ServerName = cmp.Or(config.ServerName, ofURL.ServerName)
			login.TLSConfig.InsecureSkipVerify = config.InsecureSkipVerify || ofURL.InsecureSkipVerify
		}
		logins[i] = login
	}
	return logins, nil
}

func forTest(tb testing.TB, n int, start func(int, ClusterOptions) (*Cluster, error)) *Cluster {
	tb.Helper()
	c, err := start(n, ClusterOptions{})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := c.Close(); err != nil {
			tb.Error(err)
		}
	})
	return c
}

func startCluster(n int, o ClusterOptions, make func(i int) (server.Server, error), cleanup func() error) (*Cluster, error) {
	c := &Cluster{cleanup: cleanup, prefix: o.Prefix}
	var err error
	if n < 1 {
		err = errors.New("chaos: a cluster has at least one node")
	}
	if err == nil && o.TLS {
		c.trusted, err = server.NewAuthority()
	}
	ctx, cancel := context.WithTimeout(context.Background(), server.StartTimeout)
	defer cancel()
	for i := 0; i < n && err == nil; i++ {
		var s server.Server
		if s, err = make(i); err != nil {
			break
		}
		name := ""
		if existing, ok := s.(*server.Existing); ok && o.serverNames {
			name = transport.WithoutLogin(existing.Login.Addr)
		}
		var node *node
		if node, err = newNode(ctx, name, s, c.trusted); err == nil {
			c.nodes = append(c.nodes, node)
		}
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}
