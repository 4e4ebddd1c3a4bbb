//go:build unix

package supervise

import (
	"os"
	"os/signal"
	"runtime"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

// ownSignals are the signals that distlock does not forward.
var ownSignals = []syscall.Signal{
	syscall.SIGKILL, syscall.SIGSTOP, // cannot be caught
	syscall.SIGTSTP, syscall.SIGTTIN, syscall.SIGTTOU, // job control, see launch
	syscall.SIGCHLD, syscall.SIGPIPE, // about distlock's own children and connections
	syscall.SIGURG, syscall.SIGPROF, // Go's runtime preempts and profiles with them
	32, 33, 34, // Go's runtime leaves them to the C library
}

// forwardedSignals returns the signals that distlock forwards to the command. SIGSEGV and its like
// are among them: Go delivers those only if a process has sent them, and still crashes at a fault.
func forwardedSignals() (all []os.Signal) {
	last := syscall.Signal(31)
	if runtime.GOOS == "linux" {
		last = 64 // SIGRTMAX
	}
	for sig := syscall.Signal(1); sig <= last; sig++ {
		if !slices.Contains(ownSignals, sig) {
			all = append(all, sig)
		}
	}
	return all
}

// surviveBrokenPipes keeps a write to a closed stderr from ending distlock before the command, and
// from replacing its exit code. It does not ignore SIGPIPE, because the command would inherit that.
func surviveBrokenPipes() { signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) }

// endsWait reports whether a signal ends the wait for the lock. Those do that would end a program
// without a handler. So does SIGWINCH if there is no window: then it is the STOPSIGNAL of an image.
func endsWait(sig os.Signal, onTerminal bool) bool {
	switch unix.SignalName(sig.(syscall.Signal)) { // not all systems have SIGINFO
	case "SIGCONT", "SIGINFO":
		return false
	case "SIGIO":
		return runtime.GOOS == "linux"
	case "SIGWINCH":
		return !onTerminal
	}
	return true
}

// endsQuietly reports whether a Go program that does not catch the signal dies of it, without a stack dump.
func endsQuietly(sig os.Signal) bool {
	return sig == syscall.SIGINT || sig == syscall.SIGTERM || sig == syscall.SIGHUP
}

func signalNumber(sig os.Signal) int {
	if s, ok := sig.(syscall.Signal); ok {
		return int(s)
	}
	return 0
}

// isTermination reports whether a signal is a request to end.
func isTermination(sig os.Signal) bool {
	return slices.Contains([]os.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT}, sig)
}

// mayReload reports whether some programs reload at the signal instead of ending.
func mayReload(sig os.Signal) bool { return sig == syscall.SIGHUP }

// fromTerminal reports whether a terminal sends the signal to the group in its foreground.
func fromTerminal(sig os.Signal) bool {
	return sig == syscall.SIGINT || sig == syscall.SIGQUIT || sig == syscall.SIGHUP
}

// forward sends the command a signal that distlock got. A request to end goes to every process that
// the command started, because a shell may end and leave its child running. Stopped processes are
// continued, so that they can handle it. direct means that the group already has the signal.
func (p *process) forward(sig os.Signal, direct bool) {
	s := sig.(syscall.Signal)
	if !isTermination(sig) {
		p.pass(s)
		return
	}
	p.ignoresDaemons = false
	if !direct {
		p.watchdog.expect(s)
	}
	p.signalAll(s, !direct)
	p.continueAll()
}

// pass sends the command itself a signal that is no request to end. A terminal that is not lent
// reports a new size only to distlock's group, so that signal goes to the command's whole group.
func (p *process) pass(sig syscall.Signal) {
	pid := p.cmd.Process.Pid
	if sig == syscall.SIGWINCH && p.terminal != nil && !p.terminal.lent {
		p.signalGroup(sig)
		if group, err := syscall.Getpgid(pid); err != nil || group == p.group {
			return
		}
	}
	select {
	case <-p.exited:
	default:
		_ = syscall.Kill(pid, sig)
	}
}

// signalAll signals the processes outside the group, and the group if wanted. It looks for the others first,
// because the command may start new ones that clean up after the signal. After a Ctrl-C it may find such a
// process too, as the group has the signal already.
func (p *process) signalAll(sig syscall.Signal, group bool) {
	members, others := p.find(sig)
	if group {
		p.signalGroup(sig)
		for _, id := range members {
			if now, err := syscall.Getpgid(id); err == nil && now != p.group { // it may have left before the signal
				others = append(others, id)
			}
		}
	}
	for _, id := range others {
		_ = syscall.Kill(id, sig)
	}
}

func (p *process) terminate() { p.forward(syscall.SIGTERM, false) }

func (p *process) kill() { p.signalAll(syscall.SIGKILL, true) }

// continueAll continues all processes that are stopped.
func (p *process) continueAll() { p.signalAll(syscall.SIGCONT, true) }

// signalGroup signals the group atomically, so it does not miss a process that is being forked. An
// error means that the group has ended.
func (p *process) signalGroup(sig syscall.Signal) { _ = syscall.Kill(-p.group, sig) }
