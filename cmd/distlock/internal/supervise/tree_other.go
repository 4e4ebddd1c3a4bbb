//go:build unix && !linux

package supervise

import (
	"errors"
	"syscall"
	"time"
)

// checkInterval is how often distlock looks for remaining processes of the command.
const checkInterval = 20 * time.Millisecond

// Limits is the part of the help that says what this system cannot do.
const Limits = `
  On this system, distlock knows only the program's process group, not processes
  that leave it. If distlock gets SIGKILL, the program keeps running.`

// adoptOrphans does nothing, because the system cannot do it.
func adoptOrphans() {}

func (p *process) find(syscall.Signal) (members, others []int) { return nil, nil }

// forbidden returns the ID of the command if distlock may not signal it, or 0.
func (p *process) forbidden() int {
	if errors.Is(syscall.Kill(p.cmd.Process.Pid, 0), syscall.EPERM) {
		return p.cmd.Process.Pid
	}
	return 0
}

// hasProcesses reports whether a process of the command's group remains.
func (p *process) hasProcesses() bool { return syscall.Kill(-p.group, 0) == nil }

// remaining describes the processes of the command that have not ended.
func (p *process) remaining() []string { return p.remainingGroup() }

// idle reports whether the command itself is stopped.
func (p *process) idle() bool { return p.halted.Load() && isStillStopped(p.cmd.Process.Pid) }

const orderReports = 0

// A watchdog exists on Linux only.
type watchdog struct{}

func (p *process) startWatchdog(int) (*watchdog, error) { return nil, nil }

func (w *watchdog) pid() int               { return 0 }
func (w *watchdog) expect(syscall.Signal)  {}
func (w *watchdog) order(byte) bool        { return false }
func (w *watchdog) stop()                  {}
func (w *watchdog) awaitReady() error      { return nil }
func (w *watchdog) ended() <-chan struct{} { return nil }

// A tripwire exists on Linux only.
type tripwire struct{}

func newTripwire() tripwire { return tripwire{} }

func (tripwire) arm(int) {}
func (tripwire) remove() {}

// RunWatchdog does nothing, because this system has no watchdog.
func RunWatchdog() {}
