package demo

import (
	"context"
	"crypto/fips140"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/alicebob/miniredis/v2"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/internal/rig/redisserver"
)

const nodeCount = 5

// A state has the nodes of the demo, and prints its steps and claims. Its print methods are
// safe for concurrent use.
type state struct {
	nodes  []*miniredis.Miniredis
	ports  []*redisserver.Port
	addrs  []string // kept while nodes are down
	dial   Dialer
	opened []io.Closer

	mu     sync.Mutex
	out    io.Writer
	began  time.Time
	claims int
	failed []string // false claims
	token  int64    // the largest fencing token so far
}

// newState starts the nodes.
func newState(out io.Writer, dial Dialer) (*state, error) {
	d := &state{dial: dial, out: out, began: time.Now()}
	for range nodeCount {
		if err := d.startNode(); err != nil {
			d.close()
			return nil, fmt.Errorf("starting a node: %w", err)
		}
	}
	d.print("%d Redis nodes, independent of each other: %s", nodeCount, strings.Join(d.addrs, ", "))
	return d, nil
}

// startNode adds a node on a reserved port. The system could give any other port to another program
// while the node is down, and the node could then not restart.
func (d *state) startNode() error {
	port, err := redisserver.ReservePort()
	if err != nil {
		return err
	}
	d.ports = append(d.ports, port)
	node := miniredis.NewMiniRedis()
	// miniredis names scripts by SHA-1. Its goroutines inherit the exemption.
	fips140.WithoutEnforcement(func() { err = node.StartAddr(port.Addr()) })
	if err != nil {
		return err
	}
	node.ClockTTL(true) // keys expire with real time
	d.nodes = append(d.nodes, node)
	d.addrs = append(d.addrs, node.Addr())
	return nil
}

func (d *state) close() {
	for _, conn := range d.opened {
		_ = conn.Close()
	}
	for _, node := range d.nodes {
		node.Close()
	}
	for _, port := range d.ports {
		port.Release()
	}
}

// open returns a Locker with connections of its own, as in another process. The node timeout is
// long in case the machine is busy.
func (d *state) open(cfg distlock.Config) (*distlock.Locker, error) {
	if cfg.TTL == 0 {
		cfg.TTL = 30 * time.Second
	}
	cfg.NodeTimeout = cfg.TTL / 4
	cfg.RetryDelay, cfg.MaxRetryDelay = 20*time.Millisecond, 100*time.Millisecond
	locker, conn, err := d.dial(d.addrs, cfg)
	d.opened = append(d.opened, conn)
	return locker, err
}

// acquire waits for a lock that another part of the step releases soon.
func acquire(ctx context.Context, locker *distlock.Locker, key string, opts ...distlock.Option) (*distlock.Handle, error) {
	return locker.WaitForLock(ctx, key, 30*time.Second, opts...)
}

// waitForAllNodes waits until h has its key on every node. Acquire returns when a majority has
// granted it.
func (d *state) waitForAllNodes(ctx context.Context, h *distlock.Handle) error {
	for d.holders(h.Key(), h.Token(), 0, 1, 2, 3, 4) < nodeCount {
		select {
		case <-ctx.Done():
			return fmt.Errorf("%q is not on all nodes: %w", h.Key(), ctx.Err())
		case <-time.After(time.Millisecond):
		}
	}
	return nil
}

// holders returns how many of the given nodes hold key for token.
func (d *state) holders(key, token string, up ...int) int {
	n := 0
	for _, i := range up {
		if value, err := d.nodes[i].Get(key); err == nil && value == token {
			n++
		}
	}
	return n
}

func (d *state) heading(n int, title string) {
	d.line("")
	d.line(fmt.Sprintf("%d. %s", n, title))
}

// print prints a line without a claim.
func (d *state) print(format string, args ...any) {
	d.line("         " + fmt.Sprintf(format, args...))
}

// claim prints a claim, and records it if it is false.
func (d *state) claim(ok bool, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	mark := "  ok     "
	d.mu.Lock()
	d.claims++
	if !ok {
		mark = "  FALSE  "
		d.failed = append(d.failed, text)
	}
	d.mu.Unlock()
	d.line(mark + text)
}

// claimNil claims that the operation described by text succeeded.
func (d *state) claimNil(err error, text string) {
	if err != nil {
		text += ": " + err.Error()
	}
	d.claim(err == nil, "%s", text)
}

// claimHigher claims that the lease's fencing token is larger than all previous ones.
func (d *state) claimHigher(h *distlock.Handle) {
	d.mu.Lock()
	before := d.token
	d.token = max(d.token, h.FencingToken())
	d.mu.Unlock()
	d.claim(h.FencingToken() > before, "fencing token %d is higher than all before it", h.FencingToken())
}

func (d *state) line(text string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	text = strings.TrimRight(fmt.Sprintf("%7.3fs  %s", time.Since(d.began).Seconds(), text), " ")
	_, _ = fmt.Fprintln(d.out, text)
}

// verdict prints a summary. It returns an error that lists the false claims.
func (d *state) verdict() error {
	d.line("")
	d.mu.Lock()
	claims, failed := d.claims, d.failed
	d.mu.Unlock()
	if len(failed) == 0 {
		d.line(fmt.Sprintf("All %d claims held.", claims))
		return nil
	}
	d.line(fmt.Sprintf("%d of %d claims are false.", len(failed), claims))
	return exit.Errorf(exit.False, "demo: false: %s", strings.Join(failed, "\ndemo: false: "))
}
