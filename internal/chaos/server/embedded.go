package server

import (
	"context"
	"crypto/fips140"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/alicebob/miniredis/v2/server"
	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/recovery"
)

// An Embedded server is a miniredis server. It adds what the library needs to notice a restart or a promotion: LASTSAVE and
// the fields of INFO, also for scripts. It has its own clock.
type Embedded struct {
	replication replication

	mu     sync.Mutex // guards the following fields; held briefly
	m      *miniredis.Miniredis
	addr   string
	client *redis.Client

	runID     string
	began     time.Time
	skew      time.Duration // offset of its clock
	beganSkew time.Duration // offset of its clock at the start
	loaded    int           // keys at the start
	lastSave  time.Time     // by its clock, without the skew
	condition Refusal
	role      role

	previousBegan time.Time // began of the previous process

	remembered []savedKey // the elements are not modified
}

// Dial implements [Server].
func (e *Embedded) Dial(ctx context.Context) (net.Conn, error) {
	e.mu.Lock()
	addr := e.addr
	e.mu.Unlock()
	var d net.Dialer
	return d.DialContext(ctx, "tcp", addr)
}

// Pipe is Dial without a socket, which costs less. A write blocks until the other end reads.
func (e *Embedded) Pipe() (conn net.Conn, err error) {
	e.mu.Lock()
	m := e.m
	e.mu.Unlock()
	fips140.WithoutEnforcement(func() { conn, err = m.Dial() }) // as in Start
	return conn, err
}

// Admin implements [Server].
func (e *Embedded) Admin() *redis.Client {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.client
}

// Crash implements [Server].
func (e *Embedded) Crash(context.Context) error {
	e.mu.Lock()
	m, client := e.m, e.client
	e.mu.Unlock()
	err := client.Close()
	m.Close()
	return err
}

// Erase implements [Server].
func (e *Embedded) Erase() error { return e.load(nil) }

// Restore implements [Server].
func (e *Embedded) Restore() error {
	e.mu.Lock()
	remembered := e.remembered
	e.mu.Unlock()
	if remembered == nil {
		return ErrNoSnapshot
	}
	return e.load(remembered)
}

// load replaces the data of a server that is not running.
func (e *Embedded) load(keys []savedKey) error {
	m := newMiniredis()
	for _, k := range keys {
		if err := k.restore(m); err != nil {
			return err
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.m = m
	return nil
}

func newMiniredis() *miniredis.Miniredis {
	m := miniredis.NewMiniRedis()
	m.ClockTTL(true)
	return m
}

// firstAge is the uptime of a server at its first start. It has no leases to wait for, so no test has to sit out its pause.
const firstAge = recovery.Pause + recovery.AgeUncertainty

// Start implements [Server].
func (e *Embedded) Start(ctx context.Context) error {
	e.mu.Lock()
	m := e.m // after a crash it still has the keys, which have aged
	e.mu.Unlock()
	var age time.Duration
	if m == nil {
		m, age = newMiniredis(), firstAge
	}
	loaded := len(m.Keys())
	m.Ctx, m.CtxCancel = context.WithCancel(context.Background())
	// miniredis names scripts by SHA-1. Its goroutines inherit the exemption.
	var err error
	fips140.WithoutEnforcement(func() { err = m.StartAddr("127.0.0.1:0") })
	if err != nil {
		return err
	}
	expiry := &expiryClock{m: m}
	m.Server().SetPreHook(func(c *server.Peer, name string, args ...string) bool {
		expiry.beforeCommand(c)
		return e.hook(c, name, args...)
	})
	client := redis.NewClient(adminOptions(&redis.Options{Addr: m.Addr()}))
	e.mu.Lock()
	e.m, e.addr, e.client = m, m.Addr(), client
	e.previousBegan = e.began
	e.runID, e.began, e.beganSkew, e.loaded = newID(), time.Now().Add(-age), e.skew, loaded
	e.lastSave, e.role = e.began, role{id: newID()}
	e.mu.Unlock()
	if err := client.ScriptFlush(ctx).Err(); err != nil { // a new process has no cached scripts
		return errors.Join(err, e.Crash(ctx))
	}
	return nil
}

// Promote implements [Server]. The replica is as old as the master that it replaces.
func (e *Embedded) Promote(context.Context) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.began, e.role = e.previousBegan, e.role.promoted()
	return nil
}

// newID returns a run_id or a master_replid.
func newID() string {
	id := make([]byte, 20)
	_, _ = rand.Read(id) // never fails
	return hex.EncodeToString(id)
}

// nowLocked returns the time of the server's clock.
func (e *Embedded) nowLocked() time.Time { return time.Now().Add(e.skew) }

// hook handles some commands instead of miniredis, including those from scripts.
func (e *Embedded) hook(c *server.Peer, name string, args ...string) bool {
	if name == "WAIT" && len(args) == 2 {
		return e.wait(c, args[0], args[1])
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case name == "INFO" && (len(args) == 0 || strings.EqualFold(args[0], "server")):
		c.WriteBulk(e.infoLocked())
	case name == "INFO" && strings.EqualFold(args[0], "replication"):
		c.WriteBulk(e.role.info(int(e.replication.count.Load())))
	case name == "INFO" && strings.EqualFold(args[0], "persistence"):
		c.WriteBulk(fmt.Sprintf("# Persistence\r\nrdb_last_load_keys_loaded:%d\r\n", e.loaded))
	case name == "LASTSAVE":
		c.WriteInt(int(e.lastSave.Add(e.beganSkew).Unix()))
	case name == "TIME":
		now := e.nowLocked()
		c.WriteStrings([]string{strconv.FormatInt(now.Unix(), 10), strconv.Itoa(now.Nanosecond() / 1000)})
	default:
		text := refusesWrites(e.condition, name)
		if text != "" {
			c.WriteError(text)
		}
		return text != ""
	}
	return true
}

// infoLocked returns the server section of INFO. Like Redis it computes the uptime from whole
// seconds of the wall clock, so it may be one second too high.
func (e *Embedded) infoLocked() string {
	now := e.nowLocked()
	return fmt.Sprintf("# Server\r\nredis_version:7.0.15\r\nredis_mode:standalone\r\nrun_id:%s\r\n"+
		"server_time_usec:%d\r\nuptime_in_seconds:%d\r\n", e.runID, now.UnixMicro(), now.Unix()-e.began.Add(e.beganSkew).Unix())
}

// Remember implements [Server].
func (e *Embedded) Remember(ctx context.Context) error {
	keys, err := snapshot(ctx, e.Admin())
	if err != nil {
		return err
	}
	e.mu.Lock()
	e.remembered = keys
	e.mu.Unlock()
	return nil
}

// Jump moves the server's clock. As with a machine's clock, this changes TIME and INFO too.
func (e *Embedded) Jump(_ context.Context, by time.Duration) error {
	e.mu.Lock()
	e.skew += by
	m := e.m
	e.mu.Unlock()
	m.FastForward(by)
	return nil
}

// SetClock implements [Server].
func (e *Embedded) SetClock() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.skew, e.beganSkew = 0, 0
}

// Refuse implements [Server].
func (e *Embedded) Refuse(_ context.Context, c Refusal) (func(string) string, error) {
	refuses := c
	switch c {
	case ReadOnly, OOM, Misconf:
	default:
		refuses = None
	}
	e.mu.Lock()
	m := e.m
	e.mu.Unlock()
	m.Lock() // waits for running scripts
	e.mu.Lock()
	e.condition = refuses
	e.mu.Unlock()
	m.Unlock()
	if refuses != None {
		return nil, nil // hook refuses the writes, including those of scripts
	}
	return answers(c), nil
}

// Permits implements [Server].
func (e *Embedded) Permits([]any) error { return nil }

// Close implements [Server].
func (e *Embedded) Close(context.Context) error {
	e.mu.Lock()
	m, client := e.m, e.client
	e.mu.Unlock()
	if m == nil {
		return nil
	}
	err := client.Close()
	m.Close()
	if errors.Is(err, redis.ErrClosed) { // the server has crashed
		return nil
	}
	return err
}
