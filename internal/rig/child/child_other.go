//go:build !unix

package child

import (
	"errors"
	"os/exec"
)

// CanSuspend reports whether this system can suspend a process.
const CanSuspend = false

// Suspend returns an error: this system cannot stop a process.
func (p *Process) Suspend() error { return errors.ErrUnsupported }

// Resume returns an error, like Suspend.
func (p *Process) Resume() error { return errors.ErrUnsupported }

// Detach does nothing: this system has no process groups.
func Detach(*exec.Cmd) {}
