//go:build !unix

package supervise

import (
	"os"
	"time"
)

// checkInterval is the interval at which distlock checks the command.
const checkInterval = time.Second

// Limits is the part of the help that says what this system cannot do.
const Limits = `
  This system is not tested, and has no such signals: distlock kills the program
  at once. Processes that the program has started go on without the lock.`

// system is empty, because there are no process groups.
type system struct{}

func (p *process) launch() error { return p.startCommand() }

func (p *process) wait() {
	_ = p.cmd.Wait() // ProcessState has the result
	p.code = p.cmd.ProcessState.ExitCode()
	close(p.exited)
}

func (p *process) resume(os.Signal) bool { return true }

func (p *process) hasProcesses() bool { return false }

func (p *process) remaining() []string { return nil }

func (p *process) forbidden() int { return 0 }

func (p *process) idle() bool { return false }

func (p *process) askForReports() bool { return false }

func (p *process) watchdogEnded() <-chan struct{} { return nil }

func (p *process) replaceWatchdog() {}

func (p *process) cleanUp() {}

// RunWatchdog does nothing, because this system has no watchdog.
func RunWatchdog() {}
