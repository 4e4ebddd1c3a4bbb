package server

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// Executable returns a path of this program that works even if its file was replaced.
func Executable() (string, error) { return "/proc/self/exe", nil }

// A timer lets one goroutine sleep on a timerfd. Go's timers fire up to 1 ms late in an idle
// process. nanosleep occupies a thread for each connection, and switching between those threads
// takes more CPU time than the contestant does.
type timer struct {
	fd   int // of file; File.Fd may make it blocking
	file *os.File
}

func newTimer() (*timer, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("timerfd_create", err)
	}
	return &timer{fd, os.NewFile(uintptr(fd), "timerfd")}, nil
}

func (t *timer) sleepUntil(at time.Time) error {
	left := time.Until(at)
	if left <= 0 { // a value of 0 would disarm the timer
		return nil
	}
	if err := unix.TimerfdSettime(t.fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(int64(left))}, nil); err != nil {
		return os.NewSyscallError("timerfd_settime", err)
	}
	var expirations [8]byte
	_, err := t.file.Read(expirations[:])
	return err
}

func (t *timer) close() { _ = t.file.Close() }
