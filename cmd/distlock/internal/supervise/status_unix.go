//go:build unix

package supervise

import "syscall"

// A change is what wait4 reports of a child process.
type change int

const (
	hasEnded change = iota
	hasStopped
	hasContinued
)

// changeOf decodes a status of wait4, and returns the signal that has stopped the process, if any.
// sigcont is the system's number of SIGCONT.
//
// The methods of [syscall.WaitStatus] are right only on Linux. On macOS and the BSDs they take a stop by
// SIGSTOP for a continuation. On macOS they also take a continuation for a stop, and on FreeBSD for an end.
func changeOf(status uint32, sigcont syscall.Signal) (change, syscall.Signal) {
	const stopped = 0x7f // in the low byte; the next byte has the signal
	switch status {
	case 0xffff, // Linux, NetBSD, OpenBSD
		uint32(sigcont)<<8 | stopped, // macOS: as if SIGCONT had stopped the process
		uint32(sigcont):              // FreeBSD: as if SIGCONT had ended it
		return hasContinued, 0
	}
	if status&0xff == stopped {
		return hasStopped, syscall.Signal(status >> 8 & 0xff)
	}
	return hasEnded, 0
}
