package supervise

import (
	"os"

	"golang.org/x/sys/unix"
)

// A tripwire makes the kernel kill a process group once distlock and its watchdog have both ended.
// No helper process could promise that, because whatever kills those two may kill the helper too.
//
// It is a pipe that only distlock and the watchdog have open, and that carries no data. When one end
// is closed for the last time, the kernel signals the owner of the other end (see O_ASYNC in
// fcntl(2)). Both ends are armed, because a process that dies may close either one first.
//
// PR_SET_PDEATHSIG would reach only the command's main process, and would fire while the watchdog
// is still granting the grace period.
//
// The nil tripwire does nothing.
type tripwire []*os.File

// newTripwire returns a tripwire that is not armed, or nil if distlock can open no more files.
func newTripwire() tripwire {
	r, w, err := os.Pipe()
	if err != nil {
		return nil
	}
	return tripwire{r, w}
}

// arm aims the tripwire at the group that the process leader leads, now or later. The kernel
// remembers the group and not its number, so a reused process ID is never hit.
func (t tripwire) arm(leader int) {
	for _, end := range t {
		if fcntl(end, unix.F_SETSIG, int(unix.SIGKILL)) == nil && fcntl(end, unix.F_SETOWN, -leader) == nil {
			_ = fcntl(end, unix.F_SETFL, unix.O_ASYNC)
		}
	}
}

// remove disarms the tripwire, also for the watchdog, and closes it.
func (t tripwire) remove() {
	for _, end := range t {
		_ = fcntl(end, unix.F_SETFL, 0)
	}
	for _, end := range t { // only now, or closing one end would trigger the other
		_ = end.Close()
	}
}

func fcntl(file *os.File, command, arg int) error {
	_, err := unix.FcntlInt(file.Fd(), command, arg)
	return err
}
