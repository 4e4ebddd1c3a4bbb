//go:build integration

package situations_test

import (
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/test/redistest"
)

func (s *checkedSite) startReplicas(n int) []*redistest.Server {
	host, port, _ := strings.Cut(s.server.Addr(), ":")
	replicas := redistest.StartN(s.t, n, append([]string{"--replicaof", host, port}, durable...)...)
	for _, replica := range replicas { // Check logs in to them too, perhaps as the user of faultyUser
		replica.Do("ACL", "SETUSER", "app", "on", ">secret", "+info", "+time", "+config|get")
	}
	s.server.Await(func() bool { return strings.Count(fmt.Sprint(s.server.Do("INFO")), "state=online") == n })
	return replicas
}

func (s *checkedSite) onlyGuarded() (mend func()) {
	s.cfg.TTL, s.cfg.NodeTimeout, s.cfg.RestartGuard = 2*time.Second, time.Second, 2*time.Second
	return faultySetting("appendonly", "no", "yes")(s)
}

func faultyReplica(name, wrong, right string) siteFault {
	return func(s *checkedSite) func() {
		replica := s.startReplicas(1)[0]
		s.cfg.MinReplicas = 1
		replica.Do("CONFIG", "SET", "maxmemory", "1gb")
		replica.Do("CONFIG", "SET", name, wrong)
		return func() { replica.Do("CONFIG", "SET", name, right) }
	}
}

func (s *checkedSite) secretiveReplica() (mend func()) {
	replica := s.startReplicas(1)[0]
	s.cfg.MinReplicas = 1
	replica.Do("ACL", "SETUSER", "default", "-config")
	return func() { replica.Do("ACL", "SETUSER", "default", "+config") }
}

func (s *checkedSite) distant() (mend func()) {
	s.use(redistest.NewLink(s.t, s.server.Addr(), 50*time.Millisecond).Client())
	s.cfg.NodeTimeout = 200 * time.Millisecond
	return func() {
		var err error
		s.cfg.NodeTimeout, err = time.ParseDuration(strings.Fields(s.remedy)[3])
		require.NoError(s.t, err)
	}
}

func (s *checkedSite) wrongPassword() (mend func()) {
	s.use(redis.NewClient(&redis.Options{Addr: s.server.Addr(), Username: "nobody", Password: "wrong"}))
	return s.useServer
}

func (s *checkedSite) noPassword() (mend func()) {
	s.server.Do("CONFIG", "SET", "requirepass", "secret")
	return func() { s.use(redis.NewClient(&redis.Options{Addr: s.server.Addr(), Password: "secret"})) }
}

func (s *checkedSite) missingDatabase() (mend func()) {
	s.use(redis.NewClient(&redis.Options{Addr: s.server.Addr(), DB: 99}))
	return s.useServer
}

func (s *checkedSite) needlessTLS() (mend func()) {
	s.use(redis.NewClient(&redis.Options{Addr: s.server.Addr(), TLSConfig: &tls.Config{MinVersion: tls.VersionTLS12}}))
	return s.useServer
}

func (s *checkedSite) stopped() (mend func()) {
	s.server.Kill()
	return s.server.Restart
}

func (s *checkedSite) tooManyClients() (mend func()) {
	admin := s.server.Client()
	require.NoError(s.t, admin.ConfigSet(background, "maxclients", "1").Err())
	return func() { require.NoError(s.t, admin.ConfigSet(background, "maxclients", "100").Err()) }
}

// failedSnapshot puts a directory where the server wants its snapshot.
func (s *checkedSite) failedSnapshot() (mend func()) {
	config, err := s.server.Client().ConfigGet(background, "d*").Result()
	require.NoError(s.t, err)
	snapshot := filepath.Join(config["dir"], config["dbfilename"])
	require.NoError(s.t, os.Mkdir(snapshot, 0o700))
	s.server.Do("CONFIG", "SET", "save", "3600 1")
	s.server.Do("BGSAVE")
	s.server.Await(func() bool { return s.server.Reports("persistence", "rdb_last_bgsave_status:err") })
	return func() {
		require.NoError(s.t, os.Remove(snapshot))
		s.server.Do("SAVE")
	}
}

func (s *checkedSite) endlessScript() (mend func()) {
	s.server.Do("CONFIG", "SET", "lua-time-limit", 10)
	other := closedAfterCheck(s.t, redis.NewClient(&redis.Options{Addr: s.server.Addr(), ReadTimeout: -1}))
	ended := inBackground(func() error { return other.Eval(background, "while true do end", nil).Err() })
	s.server.Await(func() bool { return redis.HasErrorPrefix(s.server.Try("GET", "job"), "BUSY") })
	return func() {
		s.server.Do("SCRIPT", "KILL")
		require.ErrorContains(s.t, <-ended, "killed")
	}
}

func (s *checkedSite) hungReplica() (mend func()) {
	replica := s.startReplicas(1)[0]
	s.cfg.MinReplicas = 1
	replica.Freeze()
	return replica.Thaw
}

func (s *checkedSite) onReplica() (mend func()) {
	s.use(s.startReplicas(1)[0].Client())
	s.cfg.MinReplicas = 1
	return s.useServer
}

func (s *checkedSite) onClusterNode() (mend func()) {
	cluster := redistest.StartCluster(s.t, 1, 0, durable...)
	s.use(cluster.Nodes[0].Client())
	return func() { s.use(cluster.Client(s.t)) }
}

func (s *checkedSite) noCluster() (mend func()) {
	s.use(redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{s.server.Addr()}}))
	return s.useServer
}

func (s *checkedSite) uncoveredSlot() (mend func()) {
	cluster := redistest.StartCluster(s.t, 1, 0, append(durable, "--cluster-require-full-coverage", "no")...)
	cluster.Nodes[0].Do("CLUSTER", "DELSLOTS", 7)
	s.use(cluster.Client(s.t))
	return func() { cluster.Nodes[0].Do("CLUSTER", "ADDSLOTS", 7) }
}

func (s *checkedSite) deadShard() (mend func()) {
	shard := redistest.Start(s.t, durable...)
	shard.Kill()
	ring := redis.NewRing(&redis.RingOptions{
		Addrs:              map[string]string{"a": s.server.Addr(), "b": shard.Addr()},
		HeartbeatFrequency: 50 * time.Millisecond, DialerRetries: 1,
	})
	s.use(ring)
	s.server.Await(func() bool { return ring.Len() == 1 })
	return shard.Restart
}

func (s *checkedSite) hiddenClient() (mend func()) {
	s.clients[0] = processOnlyClient{to: s.clients[0]}
	return s.useServer
}

func (s *checkedSite) noReadTimeout() (mend func()) {
	s.use(redis.NewClient(&redis.Options{Addr: s.server.Addr(), ReadTimeout: -1}))
	return s.useServer
}

func (s *checkedSite) addNode() *redistest.Server {
	server := redistest.Start(s.t, durable...)
	s.clients = append(s.clients, server.Client())
	return server
}

func (s *checkedSite) even() (mend func()) {
	s.addNode()
	return func() { s.addNode() }
}

func (s *checkedSite) hungNode() (mend func()) {
	s.cfg.NodeTimeout = time.Second
	s.addNode()
	hung := s.addNode()
	hung.Freeze()
	return hung.Thaw
}
