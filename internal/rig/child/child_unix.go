//go:build unix

package child

import (
	"os/exec"
	"syscall"
)

// CanSuspend reports whether this system can suspend a process.
const CanSuspend = true

// Suspend stops the process.
func (p *Process) Suspend() error { return p.process.Signal(syscall.SIGSTOP) }

// Resume continues the process after Suspend.
func (p *Process) Resume() error { return p.process.Signal(syscall.SIGCONT) }

// Detach gives cmd a process group of its own, so that a terminal's Ctrl-C does not reach it. The
// parent has to end the process.
func Detach(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} }
