package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/server"
	"github.com/lilith/distlock/internal/chaos/workload"
	"github.com/lilith/distlock/internal/rig/child"
)

// NewProcess returns the client with the given index as a child process. It is not started. ca is the
// certificate of the nodes' authority, as PEM, or nil.
func NewProcess(s *Shared, index int, urls []string, ca []byte) Client {
	return &processClient{shared: s, index: index, urls: urls, ca: ca}
}

// A processClient is a client that runs in a process of its own. It implements [Client]: SIGSTOP
// pauses it and SIGKILL kills it. The other end of its pipes is in child.go.
type processClient struct {
	shared *Shared
	index  int
	urls   []string
	ca     []byte

	mu        sync.Mutex
	instance  *processInstance // the current one
	instances int              // how many were started
}

// A processInstance is one process.
type processInstance struct {
	shared *Shared
	config workload.Config
	child  *child.Process // done when all its messages are recorded
	ops    pendingOps
	audits sync.WaitGroup

	stopped    chan struct{} // capacity 1; gets a value when the workload has ended
	goroutines atomic.Int64  // that it has left

	mu     sync.Mutex
	in     io.WriteCloser // standard input of the process
	killed bool           // the process was killed, so its exit is no failure
	paused bool
}

// stopWithin is how long a process may take to release its locks and to close its Locker.
const stopWithin = 20 * time.Second

// Start implements [Client].
func (c *processClient) Start(context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	program, err := os.Executable()
	if err != nil {
		return err
	}
	p := &processInstance{shared: c.shared, config: c.shared.configFor(c.index, c.instances), stopped: make(chan struct{}, 1)}
	cmd := exec.Command(program)
	cmd.Env = append(os.Environ(), workerVariable+"=1")
	cmd.Stderr = os.Stderr
	child.Detach(cmd)
	if p.in, err = cmd.StdinPipe(); err != nil {
		return err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if p.child, err = child.Start(cmd, func() { p.serve(out, cmd.Wait) }); err != nil {
		return err
	}
	config := processConfig{
		Workload: p.config, Settings: lockerSettingsOf(p.config.Locker), Keys: c.shared.Keys(),
		URLs: c.urls, CA: c.ca, Began: historyStart(c.shared.Recorder),
	}
	if err := json.NewEncoder(p.in).Encode(config); err != nil {
		err = fmt.Errorf("chaos: start a client process: call chaos.Worker at the start of main or TestMain: %w", err)
		return errors.Join(err, p.kill())
	}
	c.instances++
	c.instance = p
	return nil
}

// historyStart returns the machine's time at the start of the history. It reads both clocks one
// after the other. On a busy machine a millisecond may pass in between, which is longer than a
// hand-over takes, so it uses the closest of 100 readings.
func historyStart(r Recorder) time.Duration {
	var best time.Duration
	tightest := time.Duration(math.MaxInt64)
	for range 100 {
		before := r.Now()
		machine := machineTime()
		if gap := r.Now() - before; gap < tightest {
			tightest, best = gap, machine-before-gap/2
		}
	}
	return best
}

// serve handles the messages of the process until it has ended.
func (p *processInstance) serve(out io.Reader, wait func() error) {
	messages := json.NewDecoder(out)
	var readErr error
	for readErr == nil {
		var message processMessage
		if readErr = messages.Decode(&message); readErr == nil {
			p.handle(message)
		}
	}
	err := wait()
	defer p.audits.Wait()
	p.shared.recordKilled(&p.ops)
	now := p.shared.Recorder.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.killed {
		p.shared.Recorder.Op(history.Op{
			Client: p.config.Name, Kind: history.OpRelease, Start: now, End: now, Outcome: history.Failed,
			Err: fmt.Sprintf("the client process exited unexpectedly: %v (read: %v)", err, readErr),
		})
	}
}

// handle handles one message of the process.
func (p *processInstance) handle(message processMessage) {
	switch {
	case message.Begin != nil:
		if p.ops.begin(*message.Begin) {
			holdForFault(func() bool { // meanwhile the process gets no replies
				p.mu.Lock()
				defer p.mu.Unlock()
				return p.killed || p.paused
			})
		}
	case message.End != nil:
		p.ops.end(*message.End)
		p.shared.Recorder.Op(*message.End)
	case message.Vote != nil:
		p.shared.OnVote(*message.Vote)
	case message.Goroutines != nil:
		p.goroutines.Store(int64(*message.Goroutines))
		select {
		case p.stopped <- struct{}{}:
		default:
		}
	case message.Ask == nil:
	case message.Ask.Kind == workload.Audit: // it must not delay the messages of other workers
		p.audits.Go(func() { p.answer(*message.Ask) })
	default:
		p.answer(*message.Ask)
	}
}

func (p *processInstance) answer(r workload.Request) {
	p.send(processReply{Worker: r.Worker, Reply: p.shared.Resources.Answer(r)})
}

// send writes a message to the process. It ignores errors: serve notices that a process has ended.
// The pipe has room for all messages that a paused process may get.
func (p *processInstance) send(r processReply) {
	p.mu.Lock()
	defer p.mu.Unlock()
	_ = json.NewEncoder(p.in).Encode(r)
}

// kill kills the process and waits until all its messages are recorded.
func (p *processInstance) kill() error {
	p.mu.Lock()
	p.killed = true
	p.mu.Unlock()
	return p.child.Kill()
}

// pause pauses or resumes the process.
func (p *processInstance) pause(on bool) error {
	if !child.CanSuspend {
		return server.ErrUnsupported
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	signal := p.child.Resume
	if on {
		signal = p.child.Suspend
	}
	if err := signal(); err != nil {
		return err
	}
	p.paused = on
	return nil
}

func (c *processClient) current() *processInstance {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.instance
}

// Stop implements [Client]. If the workload does not end in time, Stop kills its process and returns an error.
func (c *processClient) Stop() error {
	p := c.current()
	if p == nil {
		return nil
	}
	p.send(processReply{Stop: true})
	timer := time.NewTimer(stopWithin)
	defer timer.Stop()
	select {
	case <-p.stopped:
		return nil
	case <-p.child.Done(): // serve has recorded that, unless a fault has killed it
		return nil
	case <-timer.C:
		return errors.Join(fmt.Errorf("chaos: %s did not end within %v", p.config.Name, stopWithin), p.kill())
	}
}

// Goroutines implements [Client].
func (c *processClient) Goroutines() int { return int(c.current().goroutines.Load()) }

// Close implements [Client].
func (c *processClient) Close() error {
	if p := c.current(); p != nil {
		return p.kill()
	}
	return nil
}

// SetKeys implements [Client].
func (c *processClient) SetKeys(keys workload.Keys) { c.current().send(processReply{Keys: &keys}) }

// Uses implements [Client].
func (c *processClient) Uses(keys []string) bool { return c.current().ops.uses(keys) }

// Name implements [Client].
func (c *processClient) Name() string { return c.current().config.Name }

// Pause implements [Client].
func (c *processClient) Pause(context.Context) error { return c.current().pause(true) }

// Resume implements [Client].
func (c *processClient) Resume(context.Context) error { return c.current().pause(false) }

// Crash implements [Client].
func (c *processClient) Crash(context.Context) error { return c.current().kill() }

// Await returns when an operation of the given kind begins, or when ctx ends.
func (c *processClient) Await(ctx context.Context, kind history.OpKind) error {
	return c.current().ops.await(ctx, kind)
}
