//go:build integration && unix

package main

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/single"
)

// The tests in this file run two copies of the service as processes, on an embedded Redis. They have work
// of their own, and never call that of work.go.

const asService = "TEST_AS_SERVICE"

func TestMain(m *testing.M) {
	if os.Getenv(asService) == "" {
		os.Exit(m.Run())
	}
	go func() { // the input ends if the test is killed
		_, _ = io.Copy(io.Discard, os.Stdin)
		os.Exit(2)
	}()
	os.Exit(start(work{
		ship:     func(ctx context.Context, _ uint64) error { slog.Info("shipping"); return sleep(ctx, time.Second) },
		report:   func(context.Context) error { return nil },
		dispatch: func(ctx context.Context, _ func()) error { <-ctx.Done(); return nil },
	}))
}

func TestTwoCopiesGoThroughAnOutage(t *testing.T) {
	d := deploy(t, "-ttl", "6s")
	d.await("report written", 0)
	first := d.await("leading", 0)

	order, err := d.locker.Acquire(t.Context(), "order:42", distlock.WithTTL(time.Hour), distlock.WithWait(time.Minute))
	require.NoError(t, err)
	d.awaitStatus("42", http.StatusConflict)
	require.NoError(t, order.Release(t.Context()))

	heal, err := chaos.Inject(t.Context(), chaos.Crash{Node: 0}, d.redis, chaos.NewRecorder())
	require.NoError(t, err)
	for _, c := range d.copies {
		require.Equal(t, http.StatusServiceUnavailable, c.ship("42"))
	}
	require.Contains(t, d.await("stepped down", first.index).Cause, "lease lost")
	require.False(t, slices.ContainsFunc(d.log(), func(l line) bool { return l.Msg == "shipping" }), "it shipped without the lock")
	require.Equal(t, "myapp:dispatcher", d.await("distlock: lease lost", first.index).Key)
	healed := len(d.log())
	require.NoError(t, heal())

	require.Greater(t, d.await("leading", healed).FencingToken, first.FencingToken)
	d.awaitStatus("42", http.StatusNoContent)
	for _, c := range d.copies { // also the standby
		for _, msg := range []string{"distlock: locks are failing", "distlock: locks work again"} {
			for l := d.await(msg, 0); l.from != c; {
				l = d.await(msg, l.index+1)
			}
		}
		c.stop()
	}
}

func TestSIGTERMFinishesTheRequestAndLeavesNoLock(t *testing.T) {
	d := deploy(t, "-ttl", "1h") // so only a release frees a lock
	written, first := d.await("report written", 0), d.await("leading", 0)

	status := make(chan int, 1)
	go func() {
		code := http.StatusServiceUnavailable // on a busy machine, the node can miss its read timeout
		for code == http.StatusServiceUnavailable || code == http.StatusConflict {
			code = first.from.ship("42")
		}
		status <- code
	}()
	d.await("shipping", 0)
	require.NoError(t, first.from.cmd.Process.Signal(syscall.SIGTERM))
	d.await("stepped down", first.index)
	first.from.stop() // a second SIGTERM, during the request
	require.Equal(t, http.StatusNoContent, <-status)

	second := d.await("leading", first.index+1)
	require.NotSame(t, first.from, second.from)
	second.from.stop()

	entries, err := d.locker.List(t.Context(), "")
	require.NoError(t, err)
	require.Equal(t, "report:"+written.Night, entries[0].Key)
	for _, e := range entries {
		require.True(t, e.Completed, "%s is still locked", e.Key) // the success of a report stays for its period
	}
}

// A deployment is two copies of the service, and their Redis.
type deployment struct {
	t      *testing.T
	redis  *chaos.Cluster
	locker *distlock.Locker // the test's own
	copies []*process

	mu    sync.Mutex
	lines []line // of both copies
}

type process struct {
	t       *testing.T
	cmd     *exec.Cmd
	address string
	exited  chan struct{}
}

// A line is a record of a copy's log.
type line struct {
	Msg, Address, Cause, Night, Key string
	FencingToken                    int64 `json:"fencing_token"`

	from  *process
	index int
}

func deploy(t *testing.T, args ...string) *deployment {
	t.Helper()
	d := &deployment{t: t, redis: chaos.Embedded(t, 1)}
	var err error
	d.locker, err = single.New(d.redis.Dial()[0], distlock.Config{KeyPrefix: "myapp:"})
	require.NoError(t, err)
	t.Cleanup(func() { _ = d.locker.Close() })
	args = append(args, "-listen", "127.0.0.1:0", "-replicas", "0", "-redis", strings.TrimPrefix(d.redis.URLs()[0], "redis://"))
	for range 2 {
		from := len(d.log())
		p := d.start(args)
		p.address = d.await("listening", from).Address
		d.copies = append(d.copies, p)
	}
	return d
}

func (d *deployment) start(args []string) *process {
	p := &process{t: d.t, cmd: exec.CommandContext(d.t.Context(), os.Args[0], args...), exited: make(chan struct{})}
	p.cmd.Env = []string{asService + "=1"}
	_, err := p.cmd.StdinPipe()
	require.NoError(d.t, err)
	stderr, err := p.cmd.StderrPipe()
	require.NoError(d.t, err)
	require.NoError(d.t, p.cmd.Start())
	go func() {
		defer close(p.exited)
		for scanner := bufio.NewScanner(stderr); scanner.Scan(); {
			d.t.Logf("%d: %s", p.cmd.Process.Pid, scanner.Text())
			l := line{from: p}
			_ = json.Unmarshal(scanner.Bytes(), &l)
			d.mu.Lock()
			l.index = len(d.lines)
			d.lines = append(d.lines, l)
			d.mu.Unlock()
		}
		_ = p.cmd.Wait()
	}()
	d.t.Cleanup(func() { <-p.exited })
	return p
}

func (d *deployment) log() []line {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.lines
}

// await returns the first line with the message msg, from the given index on.
func (d *deployment) await(msg string, from int) line {
	d.t.Helper()
	find := func() int { return slices.IndexFunc(d.log()[from:], func(l line) bool { return l.Msg == msg }) }
	require.Eventually(d.t, func() bool { return find() >= 0 }, 3*time.Minute, 10*time.Millisecond, "no copy logs %q", msg)
	return d.log()[from+find()]
}

// awaitStatus asks each copy to ship an order until it gives the wanted answer.
func (d *deployment) awaitStatus(order string, want int) {
	d.t.Helper()
	for _, c := range d.copies {
		require.Eventually(d.t, func() bool { return c.ship(order) == want }, time.Minute, 10*time.Millisecond, "status %d", want)
	}
}

// ship returns the status of the answer, or 0 if there is none.
func (p *process) ship(order string) int {
	ctx, cancel := context.WithTimeout(p.t.Context(), time.Minute)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+p.address+"/orders/"+order+"/ship", nil)
	if err != nil {
		return 0
	}
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0
	}
	defer answer.Body.Close()
	return answer.StatusCode
}

func (p *process) stop() {
	p.t.Helper()
	_ = p.cmd.Process.Signal(syscall.SIGTERM) // it may have exited
	<-p.exited
	require.Zero(p.t, p.cmd.ProcessState.ExitCode())
}
