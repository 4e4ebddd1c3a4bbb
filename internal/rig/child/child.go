// Package child runs processes that can be killed and suspended. On Linux they end with this
// process, even if it is killed.
package child

import (
	"errors"
	"os"
	"os/exec"
	"runtime"
	"syscall"
)

// A Process is a child process that has been started.
type Process struct {
	process *os.Process
	done    chan struct{}
}

// Start starts cmd and then calls serve on another goroutine. serve must call cmd.Wait; if it
// reads the output of the process, it does so first.
func Start(cmd *exec.Cmd, serve func()) (*Process, error) {
	endWithParent(cmd)
	p := &Process{done: make(chan struct{})}
	started := make(chan error, 1)
	go func() { // ends with the process
		// The kernel kills the process when the thread that started it ends.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		defer close(p.done)
		err := cmd.Start()
		p.process = cmd.Process
		started <- err
		if err == nil {
			serve()
		}
	}()
	return p, <-started
}

// Pid returns the ID of the process.
func (p *Process) Pid() int { return p.process.Pid }

// Done returns a channel that is closed when the process has ended and serve has returned.
func (p *Process) Done() <-chan struct{} { return p.done }

// HasEnded reports whether Done is closed.
func (p *Process) HasEnded() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// Terminate sends SIGTERM, and does not wait for the process to end. It needs Unix.
func (p *Process) Terminate() error { return p.process.Signal(syscall.SIGTERM) }

// Kill ends the process and waits for Done. It returns nil if the process has already ended.
func (p *Process) Kill() error {
	err := p.process.Kill()
	<-p.done
	if errors.Is(err, os.ErrProcessDone) {
		return nil
	}
	return err
}
