package supervise

import "golang.org/x/sys/unix"

// isStillStopped reports whether a process that wait4 has reported as stopped is so now. macOS does not
// wake a blocked wait4 when a child continues, so only the process table tells.
func isStillStopped(pid int) bool {
	const stopped = 4 // SSTOP of sys/proc.h
	info, err := unix.SysctlKinfoProc("kern.proc.pid", pid)
	return err == nil && info.Proc.P_stat == stopped
}
