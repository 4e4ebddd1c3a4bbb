//go:build !unix

package child

import (
	"syscall"
)

func attributes() *syscall.SysProcAttr { return nil }

// Suspend returns an error: this system cannot stop a process.
func (p *Process) Suspend() error { return ErrUnsupported }

// Resume returns an error, like Suspend.
func (p *Process) Resume() error { return ErrUnsupported }
