// Package redisserver runs redis-server processes for tests, chaos runs and benchmarks.
package redisserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lilith/distlock/internal/rig/child"
	"github.com/lilith/distlock/internal/rig/resp"
)

// Program is the name of the server's executable on the PATH.
const Program = "redis-server"

// StartTimeout is how long a server may take to start.
const StartTimeout = 30 * time.Second

// StockSavePoints is the setting "save" of a server that runs with the stock redis.conf. With any
// save point, a clean shutdown writes a snapshot.
const StockSavePoints = "3600 1 300 100 60 10000"

var errExited = errors.New("redis-server exited during its start")

// Options configures a server. Unless Args say otherwise, it stores nothing on disk.
type Options struct {
	Dir      string   // working directory
	Config   string   // path of a configuration file, or ""
	Args     []string // override the file and the defaults
	Detached bool     // see child.Detach
}

// A Server is a redis-server process on a reserved port of 127.0.0.1.
type Server struct {
	options Options
	port    *Port
	process atomic.Pointer[child.Process] // the latest one
}

// Start starts a server and waits until it answers.
func Start(o Options) (*Server, error) {
	for attempt := 1; ; attempt++ {
		port, err := ReservePort()
		if err != nil {
			return nil, err
		}
		s := &Server{options: o, port: port}
		if err = s.launch(nil); err == nil {
			return s, nil
		}
		port.Release()
		if !errors.Is(err, errExited) || attempt == 20 { // another program may have taken the port
			return nil, err
		}
	}
}

// Restart starts a killed server again on its port. The args are added for this start only.
func (s *Server) Restart(args ...string) error {
	for attempt := 1; ; attempt++ {
		if err := s.launch(args); !errors.Is(err, errExited) || attempt == 100 {
			return err
		}
		time.Sleep(10 * time.Millisecond) // the port may still be in use
	}
}

// launch starts the process and waits until it answers.
func (s *Server) launch(extra []string) error {
	args := slices.Concat([]string{
		"--port", strconv.Itoa(s.Port()), "--bind", "127.0.0.1", "--dir", s.options.Dir,
		"--save", "", "--appendonly", "no", "--loglevel", "warning", "--daemonize", "no",
	}, s.options.Args, extra)
	if s.options.Config != "" {
		args = slices.Insert(args, 0, s.options.Config)
	}
	cmd := exec.Command(Program, args...)
	if s.options.Detached {
		child.Detach(cmd)
	}
	process, err := child.Start(cmd, func() { _ = cmd.Wait() }) // the process is usually killed
	if err != nil {
		return err
	}
	s.process.Store(process)
	if err = s.AwaitAnswer(); err != nil {
		s.Kill()
	}
	return err
}

// AwaitAnswer waits until the server answers, even if only to refuse.
func (s *Server) AwaitAnswer() error {
	ctx, cancel := context.WithTimeout(context.Background(), StartTimeout)
	defer cancel()
	process := s.process.Load()
	if err := AwaitReady(ctx, process, func() bool { return s.answers(process.Pid()) }); err != nil {
		return fmt.Errorf("no answer from %s: %w", s.Addr(), err)
	}
	return nil
}

// AwaitPong waits until the server answers PING with PONG, which it does once it has loaded its data.
func (s *Server) AwaitPong() error {
	ctx, cancel := context.WithTimeout(context.Background(), StartTimeout)
	defer cancel()
	err := AwaitReady(ctx, s.process.Load(), func() bool {
		_, err := s.ask(time.Second, "PING")
		return err == nil
	})
	if err != nil {
		return fmt.Errorf("no PONG from %s: %w", s.Addr(), err)
	}
	return nil
}

// AwaitReady polls until a redis-server process is ready. It fails if the process or ctx ends first.
func AwaitReady(ctx context.Context, process *child.Process, ready func() bool) error {
	for !ready() {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-process.Done():
			return errExited
		case <-time.After(5 * time.Millisecond):
		}
	}
	return nil
}

// answers reports whether the process speaks Redis on the port. If another server has taken the port
// first, its INFO names another process.
func (s *Server) answers(pid int) bool {
	info, err := s.ask(time.Second, "INFO", "server")
	_, refuses := errors.AsType[resp.Error](err)
	return refuses || strings.Contains(info, fmt.Sprintf("\nprocess_id:%d\r", pid))
}

// ask sends one command on a new connection, and returns the text of its reply.
func (s *Server) ask(timeout time.Duration, command ...string) (string, error) {
	conn, err := net.DialTimeout("tcp", s.Addr(), timeout)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(timeout))
	if _, err := io.WriteString(conn, resp.Array(command...)); err != nil {
		return "", err
	}
	replies := resp.NewScanner(conn)
	if !replies.Scan() {
		return "", cmp.Or(replies.Err(), io.ErrUnexpectedEOF)
	}
	reply, _ := resp.Parse(replies.Bytes())
	if err, refused := reply.(resp.Error); refused {
		return "", err
	}
	return fmt.Sprint(reply), nil
}

// Addr returns host:port.
func (s *Server) Addr() string { return s.port.Addr() }

// Port returns the port of Addr.
func (s *Server) Port() int { return s.port.Number }

// Suspend stops the process. The kernel still accepts connections, but nothing replies.
func (s *Server) Suspend() error { return s.process.Load().Suspend() }

// Resume continues the process after Suspend.
func (s *Server) Resume() error { return s.process.Load().Resume() }

// ShutDown stops the server with SIGTERM, as a service manager does, and waits for its end. The
// server saves its data first if it is configured to. The port stays reserved. It needs Unix.
func (s *Server) ShutDown() error {
	process := s.process.Load()
	if err := process.Terminate(); err != nil {
		return fmt.Errorf("shutting down %s: %w", s.Addr(), err)
	}
	select {
	case <-process.Done():
		return nil
	case <-time.After(StartTimeout):
		return fmt.Errorf("%s still runs %v after SIGTERM", s.Addr(), StartTimeout)
	}
}

// Kill kills the process, unless it has ended, and waits for its end. The port stays reserved.
func (s *Server) Kill() { _ = s.process.Load().Kill() }

// Close kills the process and releases its port.
func (s *Server) Close() {
	s.Kill()
	s.port.Release()
}
