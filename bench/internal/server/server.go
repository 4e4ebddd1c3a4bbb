package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"
)

// Options configures a server. The zero value stores nothing on disk.
type Options struct {
	// FsyncAlways makes the server write each change to disk before it replies.
	FsyncAlways bool

	// Cluster starts the server in cluster mode, for FormCluster. It needs Redis 7 or later.
	Cluster bool
}

func (o Options) args() []string {
	args := []string{"--save", ""}
	if o.FsyncAlways {
		return append(args, "--appendonly", "yes", "--appendfsync", "always")
	}
	return append(args, "--appendonly", "no")
}

// startTimeout is how long a server may take to start or to answer after Resume.
const startTimeout = 30 * time.Second

// ErrMissing is returned by Start if redis-server is not installed.
var ErrMissing = errors.New("redis-server is not installed: apt-get install redis-server, or brew install redis")

// A Server is a redis-server process on a free port of 127.0.0.1. It ends with this process. Its
// methods are not safe for concurrent use.
type Server struct {
	program, dir string
	port         int
	busPort      int // of the cluster bus; used only in cluster mode
	options      Options
	admin        *redis.Client

	cmd   *exec.Cmd
	ended chan struct{} // closed when the process has ended
}

// Start starts a server and waits until it answers.
func Start(o Options) (*Server, error) {
	program, err := exec.LookPath("redis-server")
	if err != nil {
		return nil, ErrMissing
	}
	dir, err := os.MkdirTemp("", "distlock-bench-")
	if err != nil {
		return nil, err
	}
	s := &Server{program: program, dir: dir, options: o}
	for range 20 { // another process may take the free port first
		if s.port, err = freePort(); err != nil {
			break
		}
		if s.busPort, err = freePort(); err != nil {
			break
		}
		if err = s.launch(); err == nil {
			s.admin = redis.NewClient(&redis.Options{Addr: s.Addr(), PoolSize: 2})
			return s, nil
		}
	}
	return nil, errors.Join(err, os.RemoveAll(dir))
}

func freePort() (int, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, err
	}
	defer l.Close()
	return l.Addr().(*net.TCPAddr).Port, nil
}

// launch starts the process and waits until it answers.
func (s *Server) launch() error {
	cmd := exec.Command(s.program, append([]string{
		"--port", strconv.Itoa(s.port), "--bind", "127.0.0.1", "--dir", s.dir,
		"--loglevel", "warning", "--daemonize", "no", "--maxclients", "20000", "--tcp-backlog", "4096",
	}, s.options.args()...)...)
	if s.options.Cluster {
		cmd.Args = append(cmd.Args, "--cluster-enabled", "yes", "--cluster-port", strconv.Itoa(s.busPort))
	}
	cmd.SysProcAttr = serverAttr()
	if err := cmd.Start(); err != nil {
		return err
	}
	ended := make(chan struct{})
	go func() { // ends with the process; Kill waits for it
		_ = cmd.Wait()
		close(ended)
	}()
	s.cmd, s.ended = cmd, ended
	if err := s.await(); err != nil {
		s.Kill()
		return err
	}
	return nil
}

// await waits until the server answers.
func (s *Server) await() error {
	for deadline := time.Now().Add(startTimeout); time.Now().Before(deadline); {
		if s.answers() {
			return nil
		}
		select {
		case <-s.ended:
			return fmt.Errorf("redis-server on port %d ended", s.port)
		case <-time.After(2 * time.Millisecond):
		}
	}
	return fmt.Errorf("redis-server on port %d does not answer within %v", s.port, startTimeout)
}

func (s *Server) answers() bool {
	conn, err := net.DialTimeout("tcp", s.Addr(), time.Second)
	if err != nil {
		return false
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Second))
	if _, err := conn.Write([]byte("PING\r\n")); err != nil {
		return false
	}
	answer := make([]byte, 5)
	n, _ := conn.Read(answer)
	return n == 5 && string(answer) == "+PONG"
}

// Addr returns the address as host:port.
func (s *Server) Addr() string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(s.port)) }

// Clear deletes all keys. Scripts stay cached.
func (s *Server) Clear(ctx context.Context) error { return s.admin.FlushAll(ctx).Err() }

// Suspend stops the process. The kernel still accepts connections, but nothing replies.
func (s *Server) Suspend() error { return s.cmd.Process.Signal(stopSignal) }

// Resume continues a suspended process, and waits until it answers.
func (s *Server) Resume() error {
	if err := s.cmd.Process.Signal(continueSignal); err != nil {
		return err
	}
	return s.await()
}

// Kill kills the process. It does nothing if the process has ended.
func (s *Server) Kill() {
	if s.cmd != nil {
		_ = s.cmd.Process.Kill()
		<-s.ended
	}
}

// Restart starts a killed server again on its port. Only data on disk is kept.
func (s *Server) Restart() error {
	var err error
	for range 100 {
		if err = s.launch(); err == nil {
			return nil
		}
		time.Sleep(10 * time.Millisecond) // the port may still be in use
	}
	return err
}

// Close kills the process and removes its data.
func (s *Server) Close() error {
	err := s.admin.Close()
	s.Kill()
	return errors.Join(err, os.RemoveAll(s.dir))
}

// Version returns the version of redis-server, or "" if it is not installed.
func Version() string {
	out, err := exec.Command("redis-server", "--version").Output()
	if err != nil {
		return ""
	}
	var version string
	if _, err := fmt.Sscanf(string(out), "Redis server v=%s", &version); err != nil {
		return string(out)
	}
	return version
}
