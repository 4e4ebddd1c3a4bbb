package redistest

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
)

// Reports tells whether a section of the server's INFO contains text.
func (s *Server) Reports(section, text string) bool {
	return strings.Contains(fmt.Sprint(s.Do("INFO", section)), text)
}

// Follow makes the server a replica of master and waits until it confirms writes.
func (s *Server) Follow(master *Server) {
	master.Do("CONFIG", "SET", "repl-diskless-sync-delay", 0)
	s.Do("REPLICAOF", "127.0.0.1", master.process.Port())
	master.AwaitReplica()
}

// Demote makes the server a replica of a master that is down. It keeps its data and refuses writes.
func (s *Server) Demote() {
	host, port, _ := strings.Cut(ClosedAddr(s.tb), ":")
	s.Do("REPLICAOF", host, port)
}

// RestartAsReplica starts a killed server again, as a replica of master from its first moment.
func (s *Server) RestartAsReplica(master *Server) {
	args := append([]string{"--replicaof", "127.0.0.1", strconv.Itoa(master.process.Port())}, s.kept...)
	require.NoError(s.tb, s.process.Restart(args...))
	s.Follow(master)
}

// AwaitReplica waits until a replica has confirmed a new write. In a Cluster, the server must be
// the master that has nearly all slots.
func (s *Server) AwaitReplica() {
	s.tb.Helper()
	s.AwaitReplicas(1)
}

// AwaitReplicas is AwaitReplica for n replicas.
func (s *Server) AwaitReplicas(n int) {
	s.tb.Helper()
	client := redis.NewClient(&redis.Options{Addr: s.Addr(), PoolSize: 1}) // WAIT is per connection
	defer client.Close()
	ctx := context.Background()
	s.Await(func() bool {
		return client.Set(ctx, "replicated", "", time.Hour).Err() == nil &&
			client.Wait(ctx, n, 100*time.Millisecond).Val() >= int64(n)
	})
}

// StartBackup connects to the server as redis-cli --rdb does, and stays connected until the test ends.
func (s *Server) StartBackup() {
	s.tb.Helper()
	tool, err := Dial(context.Background(), "tcp", s.Addr())
	require.NoError(s.tb, err)
	s.tb.Cleanup(func() { _ = tool.Close() })
	_, err = tool.Write([]byte("SYNC\r\n"))
	require.NoError(s.tb, err)
	s.Await(func() bool { return s.Reports("replication", ",port=0,") })
}

// CutReplication disconnects a replica from master until restore is called. Both keep answering.
func (s *Server) CutReplication(master *Server) (restore func()) {
	s.Do("CONFIG", "SET", "masterauth", "wrong")
	master.Do("CLIENT", "KILL", "TYPE", "replica")
	return func() { s.Do("CONFIG", "SET", "masterauth", "") }
}
