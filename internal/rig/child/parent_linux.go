package child

import (
	"os/exec"
	"syscall"
)

// endWithParent makes the kernel kill the process when its parent has ended.
func endWithParent(cmd *exec.Cmd) {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = new(syscall.SysProcAttr)
	}
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
}
