// Package redistest gives tests servers that they can freeze, kill and bring back, and a proxy that
// spoils what passes through it.
//
// Inside [Virtual], a server is a miniredis in memory. Elsewhere it is a redis-server process on a free
// port of 127.0.0.1, which only a test with the tag integration may start. Servers end with their test.
package redistest

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/lilith/distlock/internal/recovery"
	"github.com/lilith/distlock/internal/rig/redisserver"
	"github.com/lilith/distlock/internal/test/memnet"
	"github.com/lilith/distlock/internal/test/tier"
)

// A Server is a redis-server process, or its stand-in on virtual time.
type Server struct {
	tb      testing.TB
	process process
	kept    []string // the arguments that Configure has added for restarts
}

// A process has those methods of [redisserver.Server] that also work on virtual time.
type process interface {
	Addr() string
	Port() int
	Suspend() error
	Resume() error
	Kill()
	Restart(args ...string) error
}

// Start starts a server without persistence, with args besides.
func Start(tb testing.TB, args ...string) *Server {
	tb.Helper()
	return start(tb, "", args)
}

func start(tb testing.TB, config string, args []string) *Server {
	tb.Helper()
	if isVirtual() {
		require.Empty(tb, args, "a server on virtual time has no settings")
		return &Server{tb: tb, process: startVirtual(tb)}
	}
	tier.RequireRedis(tb)
	process, err := redisserver.Start(redisserver.Options{Dir: tb.TempDir(), Config: config, Args: args})
	require.NoError(tb, err)
	tb.Cleanup(process.Close)
	return &Server{tb: tb, process: process}
}

// StartN starts n servers at once. If a second of the clock ends meanwhile, it starts them again, because on a busy machine the
// recovery could take one of them for a node that has restarted.
func StartN(tb testing.TB, n int, args ...string) []*Server {
	tb.Helper()
	servers, began := make([]*Server, n), time.Now()
	for i := range servers {
		servers[i] = Start(tb, args...)
	}
	for tries := 0; n > 1 && !isVirtual() && time.Now().Unix() != began.Unix() && tries < 10; tries++ {
		var starts errgroup.Group
		began = time.Now()
		for _, s := range servers {
			s.Kill()
			starts.Go(func() error { return s.process.Restart() })
		}
		require.NoError(tb, starts.Wait())
	}
	return servers
}

// StartSentinel starts a Sentinel with the given file of its own, which it writes to.
func StartSentinel(tb testing.TB, config string) *Server {
	tb.Helper()
	return start(tb, config, []string{"--sentinel"})
}

// ClosedAddr returns host:port of a port that the test has reserved, and on which nothing listens.
func ClosedAddr(tb testing.TB) string {
	tb.Helper()
	if isVirtual() {
		return memnet.NewAddr().String()
	}
	port, err := redisserver.ReservePort()
	require.NoError(tb, err)
	tb.Cleanup(port.Release)
	return port.Addr()
}

// Addr returns host:port.
func (s *Server) Addr() string { return s.process.Addr() }

// Client returns a client in go-redis's default settings, closed with the test.
func (s *Server) Client() *redis.Client { return NewClient(s.tb, s.Addr()) }

// Do runs a command and requires that it succeeds; a missing key is nil.
func (s *Server) Do(args ...any) any {
	s.tb.Helper()
	c := newClient(&redis.Options{Addr: s.Addr()})
	defer c.Close()
	v, err := c.Do(context.Background(), args...).Result()
	if errors.Is(err, redis.Nil) {
		return nil
	}
	require.NoError(s.tb, err)
	return v
}

// Try runs a command that may fail.
func (s *Server) Try(args ...any) error {
	c := newClient(&redis.Options{Addr: s.Addr()})
	defer c.Close()
	return c.Do(context.Background(), args...).Err()
}

// OutlastPause waits until a new server grants locks to every new Locker. One that has been waiting gets its lock up to a
// second sooner, so a first lock does not show that.
func (s *Server) OutlastPause() {
	s.tb.Helper()
	client := s.Client()
	s.Await(func() bool {
		uptime, _ := time.ParseDuration(client.InfoMap(s.tb.Context(), "server").Item("Server", "uptime_in_seconds") + "s")
		return uptime >= recovery.Pause+recovery.AgeUncertainty
	})
}

// Await waits until the condition holds.
func (s *Server) Await(condition func() bool) {
	s.tb.Helper()
	for began := time.Now(); !condition(); {
		waited := time.Since(began)
		require.Less(s.tb, waited, 20*time.Second, "the condition never holds")
		time.Sleep(min(2*time.Millisecond+waited/10, 100*time.Millisecond)) // a long wait needs few polls
	}
}

// Freeze stops the process: its sockets accept, and nothing answers. It needs Unix.
func (s *Server) Freeze() { _ = s.process.Suspend() }

// Thaw lets a frozen process go on.
func (s *Server) Thaw() { _ = s.process.Resume() }

// Kill ends the process at once. It is not an error where it has ended.
func (s *Server) Kill() { s.process.Kill() }

// Configure changes a setting now and for later restarts, as CONFIG SET and CONFIG REWRITE do.
func (s *Server) Configure(name, value string) {
	s.tb.Helper()
	s.Do("CONFIG", "SET", name, value)
	s.kept = append(s.kept, "--"+name, value)
}

// Restart starts the process again on its port: empty, unless args given at Start
// or Configure made it keep its data.
func (s *Server) Restart() {
	s.tb.Helper()
	require.NoError(s.tb, s.process.Restart(s.kept...))
}

// RestartCleanly stops the server with SIGTERM, calls whileDown, starts the server again, and returns
// as soon as it answers PING. It needs Unix and a real server.
func (s *Server) RestartCleanly(whileDown func()) {
	s.tb.Helper()
	process, isReal := s.process.(*redisserver.Server)
	require.True(s.tb, isReal, "a server on virtual time has no clean shutdown")
	require.NoError(s.tb, process.ShutDown())
	whileDown()
	s.Restart()
	require.NoError(s.tb, process.AwaitPong())
}

// Clients returns a default client for each server.
func Clients(servers []*Server) []redis.UniversalClient {
	clients := make([]redis.UniversalClient, len(servers))
	for i, s := range servers {
		clients[i] = s.Client()
	}
	return clients
}
