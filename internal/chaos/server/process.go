package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/rig/child"
	"github.com/lilith/distlock/internal/rig/redisserver"
)

// A Process is a redis-server process that can be killed, stopped and restarted. Unlike a
// redisserver.Server it listens on a Unix socket only, so that clients cannot bypass its proxy.
type Process struct {
	program, dir, socket string
	absentMaster         *redisserver.Port // of the server while it is a replica; nil until then

	mu     sync.Mutex // guards the following fields; held briefly
	client *redis.Client
	run    *child.Process // nil before the first start
}

// NewProcess empties dir, the data directory of the process.
func NewProcess(program, dir, socket string) (*Process, error) {
	p := &Process{program: program, dir: dir, socket: socket}
	if err := RemoveAll(dir); err != nil {
		return nil, err
	}
	return p, os.MkdirAll(dir, 0o700)
}

func (p *Process) data() string  { return filepath.Join(p.dir, "data") }
func (p *Process) older() string { return filepath.Join(p.dir, "older") }
func (p *Process) log() string   { return filepath.Join(p.dir, "redis.log") }

// Dial implements [Server].
func (p *Process) Dial(ctx context.Context) (net.Conn, error) {
	var d net.Dialer
	return d.DialContext(ctx, "unix", p.socket)
}

// Admin implements [Server].
func (p *Process) Admin() *redis.Client {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.client
}

func (p *Process) current() (*child.Process, *redis.Client) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.run, p.client
}

// The admin client uses a separate Redis user, which faults of the default user do not affect.
const adminUser, adminPassword = "chaos", "chaos"

func (p *Process) args() []string {
	return []string{
		"--port", "0", "--unixsocket", p.socket, "--unixsocketperm", "700", "--tcp-backlog", "4096",
		"--dir", p.data(), "--logfile", "", "--loglevel", "warning", "--daemonize", "no",
		// The server writes before each reply, which is enough to survive a kill. A sync to disk
		// would matter only for a power failure.
		"--appendonly", "yes", "--appendfsync", "no", "--auto-aof-rewrite-min-size", "16mb",
		// A directory has the name of the snapshot, so that each snapshot fails: see Misconf.
		"--save", "", "--dbfilename", snapshotName,
		"--user", adminUser, "on", ">" + adminPassword, "allkeys", "allchannels", "allcommands",
	}
}

const snapshotName = "snapshot"

// Start implements [Server].
func (p *Process) Start(ctx context.Context) error {
	if err := os.MkdirAll(filepath.Join(p.data(), snapshotName), 0o700); err != nil {
		return err
	}
	log, err := os.Create(p.log())
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(p.program, p.args()...)
	cmd.Stdout, cmd.Stderr = log, log
	child.Detach(cmd)
	r, err := child.Start(cmd, func() { _ = cmd.Wait() }) // an error is expected: the process is usually killed
	if err != nil {
		return err
	}
	client := redis.NewClient(adminOptions(&redis.Options{
		Network: "unix", Addr: p.socket, Username: adminUser, Password: adminPassword,
	}))
	p.mu.Lock()
	p.run, p.client = r, client
	p.mu.Unlock()
	ready := func() bool {
		_, err := os.Stat(p.socket)
		return err == nil && client.Ping(ctx).Err() == nil
	}
	if err := redisserver.AwaitReady(ctx, r, ready); err != nil {
		output, _ := os.ReadFile(p.log())
		output = output[max(0, len(output)-1000):]
		return errors.Join(fmt.Errorf("%w: %s", err, bytes.TrimSpace(output)), p.Crash(ctx))
	}
	return nil
}

// Crash kills the process, waits for its end, and removes its socket.
func (p *Process) Crash(context.Context) error {
	r, client := p.current()
	if r == nil {
		return nil
	}
	_ = client.Close()
	if err := r.Kill(); err != nil {
		return err
	}
	if err := os.Remove(p.socket); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// HasExited reports whether the process has ended.
func (p *Process) HasExited() bool {
	r, _ := p.current()
	return r.HasEnded()
}

// Freeze stops the process, or continues it.
func (p *Process) Freeze(on bool) error {
	if !child.CanSuspend {
		return ErrUnsupported
	}
	r, _ := p.current()
	if on {
		return r.Suspend()
	}
	return r.Resume()
}

// Jump implements [Server].
func (p *Process) Jump(ctx context.Context, by time.Duration) error {
	return jumpAll(ctx, p.Admin(), by)
}

// SetClock implements [Server].
func (p *Process) SetClock() {}

// Permits implements [Server].
func (p *Process) Permits([]any) error { return nil }

// Close implements [Server].
func (p *Process) Close(ctx context.Context) error {
	if p.absentMaster != nil {
		defer p.absentMaster.Release()
	}
	return p.Crash(ctx)
}
