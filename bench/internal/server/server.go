package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/recovery"
	"github.com/lilith/distlock/internal/rig/redisserver"
)

// Options configures a server. The zero value stores nothing on disk.
type Options struct {
	// FsyncAlways makes the server write each change to disk before it replies.
	FsyncAlways bool

	// Snapshots gives the server the save points of the stock redis.conf, so that it keeps its data
	// across a clean shutdown.
	Snapshots bool

	// Cluster starts the server in cluster mode, for FormCluster.
	Cluster bool
}

func (o Options) args() []string {
	args := []string{"--maxclients", "20000", "--tcp-backlog", "4096", "--repl-diskless-sync", "no"}
	if o.FsyncAlways {
		args = append(args, "--appendonly", "yes", "--appendfsync", "always")
	}
	if o.Snapshots {
		args = append(args, "--save", redisserver.StockSavePoints)
	}
	if o.Cluster {
		args = append(args, "--cluster-enabled", "yes")
	}
	return args
}

// ErrMissing is returned by Start if redis-server is not installed.
var ErrMissing = errors.New("redis-server is not installed: apt-get install redis-server, or brew install redis")

// A Server is a redis-server process with a temporary directory.
type Server struct {
	process *redisserver.Server
	dir     string
	admin   *redis.Client
	started time.Time // or a moment later
}

// Start starts a server and waits until it answers.
func Start(o Options) (*Server, error) {
	if _, err := exec.LookPath(redisserver.Program); err != nil {
		return nil, ErrMissing
	}
	dir, err := os.MkdirTemp("", "distlock-bench-")
	if err != nil {
		return nil, err
	}
	// After a Ctrl-C the server is still needed, until the report is written.
	process, err := redisserver.Start(redisserver.Options{Dir: dir, Args: o.args(), Detached: true})
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	return &Server{process, dir, redis.NewClient(&redis.Options{Addr: process.Addr(), PoolSize: 2}), time.Now()}, nil
}

// FormCluster makes the servers the masters of one Redis Cluster, with equal shares of the slots,
// and waits until all accept commands. The servers must have been started with Options.Cluster.
func FormCluster(ctx context.Context, servers []*Server) error {
	var processes []*redisserver.Server
	for _, s := range servers {
		processes = append(processes, s.process)
	}
	return redisserver.FormCluster(ctx, processes, func(slot int) int { return slot * len(servers) / redisserver.Slots })
}

// Follow makes s a replica of master, and waits until that has so many replicas in sync.
func (s *Server) Follow(ctx context.Context, master *Server, replicas int) error {
	return s.FollowThrough(ctx, master.Addr(), master, replicas)
}

// FollowThrough is Follow for a master that s reaches at addr, such as that of a proxy.
func (s *Server) FollowThrough(ctx context.Context, addr string, master *Server, replicas int) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	host, port, err := net.SplitHostPort(addr)
	if err == nil {
		err = s.admin.Do(ctx, "replicaof", host, port).Err()
	}
	for inSync := int64(0); err == nil && inSync < int64(replicas); {
		inSync, err = master.admin.Wait(ctx, replicas, 100*time.Millisecond).Result()
	}
	return err
}

// Promote makes a replica a master.
func (s *Server) Promote(ctx context.Context) error {
	return s.admin.Do(ctx, "replicaof", "no", "one").Err()
}

// Addr returns the address as host:port.
func (s *Server) Addr() string { return s.process.Addr() }

// Clear deletes all keys. Scripts stay cached.
func (s *Server) Clear(ctx context.Context) error { return s.admin.FlushAll(ctx).Err() }

// Keys returns the keys that match pattern.
func (s *Server) Keys(ctx context.Context, pattern string) ([]string, error) {
	return s.admin.Keys(ctx, pattern).Result()
}

// Suspend stops the process. The kernel still accepts connections, but nothing replies.
func (s *Server) Suspend() error { return s.process.Suspend() }

// Resume continues a suspended process, and waits until it answers.
func (s *Server) Resume() error {
	if err := s.process.Resume(); err != nil {
		return err
	}
	return s.process.AwaitAnswer()
}

// Kill kills the process. It does nothing if the process has ended.
func (s *Server) Kill() { s.process.Kill() }

// ShutDown stops the server with SIGTERM, and waits for its end.
func (s *Server) ShutDown() error { return s.process.ShutDown() }

// AwaitPong waits until the server has loaded its data and answers PING.
func (s *Server) AwaitPong() error { return s.process.AwaitPong() }

// Restart starts a stopped server again on its port. Only data on disk is kept.
func (s *Server) Restart() error {
	err := s.process.Restart()
	s.started = time.Now()
	return err
}

// PauseAge is the age from which a server that has started empty grants distlock's locks at once, also to a new Locker.
// A master of a Cluster needs twice as long at most.
const PauseAge = recovery.Pause + recovery.AgeUncertainty

// AwaitAge waits until each server has run for d since its latest start.
func AwaitAge(ctx context.Context, d time.Duration, servers ...*Server) error {
	for _, s := range servers {
		select {
		case <-time.After(time.Until(s.started.Add(d))):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// Close kills the process and removes its data.
func (s *Server) Close() error {
	err := s.admin.Close()
	s.process.Close()
	return errors.Join(err, os.RemoveAll(s.dir))
}

// Version returns the version of redis-server, or "" if it is not installed.
func Version() string {
	out, err := exec.Command(redisserver.Program, "--version").Output()
	if err != nil {
		return ""
	}
	var version string
	if _, err := fmt.Sscanf(string(out), "Redis server v=%s", &version); err != nil {
		return string(out)
	}
	return version
}
