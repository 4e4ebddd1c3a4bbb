//go:build unix

package supervise

import (
	"cmp"
	"errors"
	"os"
	"os/signal"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lilith/distlock/cmd/distlock/internal/exit"
)

// system has the fields of a process on Unix.
type system struct {
	group        int       // the command's process group
	watchdog     *watchdog // in the group, or nil
	replacements int       // of the watchdog
	groupWire    tripwire  // for the group of the first watchdog
	commandWire  tripwire  // for a group that the command leads, as under timeout(1) or without a watchdog
	terminal     *tty
	halted       atomic.Bool // the command itself is stopped
	exitedAt     time.Time   // set before process.exited is closed

	lastCtrlC, lastCtrlBackslash time.Time // on the lent terminal; zero if there was none
}

// launch starts the process in a group of its own, so that distlock can signal all of it.
func (p *process) launch() error {
	adoptOrphans()
	// Ctrl-Z would stop the command, but not distlock, which would keep the lock. The command
	// inherits this.
	signal.Ignore(syscall.SIGTSTP)
	p.groupWire, p.commandWire = newTripwire(), newTripwire()
	p.startFirstWatchdog()
	p.terminal = openTerminal()
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: p.watchdog.pid()}
	if p.terminal.free() && p.terminal.is(os.Stdin) && p.terminal.is(os.Stdout) {
		p.terminal.lent = true
		p.cmd.SysProcAttr.Foreground, p.cmd.SysProcAttr.Ctty = true, int(p.terminal.file.Fd())
	}
	err := p.startCommand()
	if err == nil {
		p.commandWire.arm(p.cmd.Process.Pid)
	}
	keyboard.lent.Store(p.terminal != nil && p.terminal.lent) // only now: until the start, Ctrl-C reaches distlock
	// After the start, so that the command does not inherit it: distlock may write to the terminal
	// and take it back from the background, and sees a Ctrl-Z that stopped its pipeline.
	signal.Ignore(syscall.SIGTTOU)
	signal.Notify(p.stopped, syscall.SIGTSTP)
	if err != nil {
		p.cleanUp()
		return err
	}
	if p.group = p.watchdog.pid(); p.group == 0 {
		p.group = p.cmd.Process.Pid
	}
	return nil
}

// startFirstWatchdog starts the watchdog whose group the command will join.
func (p *process) startFirstWatchdog() {
	w, err := p.startWatchdog(0)
	if err == nil {
		err = w.awaitReady()
	}
	switch {
	case err != nil:
		w.stop()
		p.warnOfNoWatchdog(err)
	case w != nil:
		p.watchdog = w
		p.groupWire.arm(w.pid())
	}
}

func (p *process) watchdogEnded() <-chan struct{} { return p.watchdog.ended() }

// maxReplacements keeps distlock from starting watchdogs for ever if each of them dies.
const maxReplacements = 10

// replaceWatchdog is called when the watchdog has ended. It does not wait until the new one is
// ready, because the watch must stay free to handle a lost lease.
func (p *process) replaceWatchdog() {
	p.watchdog.stop()
	p.watchdog = nil
	if !p.hasProcesses() {
		return
	}
	if p.replacements == maxReplacements {
		p.warnOfNoWatchdog(errors.New("too many of them have ended"))
		return
	}
	p.replacements++
	p.say("warning: the watchdog process has ended: starting another one")
	w, err := p.startWatchdog(p.group)
	if errors.Is(err, syscall.EPERM) { // The group no longer exists, because the command has left it.
		w, err = p.startWatchdog(0)
		p.group = cmp.Or(w.pid(), p.group)
	}
	if err != nil {
		p.warnOfNoWatchdog(err)
	}
	p.watchdog = w
}

func (p *process) warnOfNoWatchdog(err error) {
	p.say("warning: cannot start a watchdog process: " + err.Error() +
		"\nif distlock is killed, the program's process group gets SIGKILL at once, without --grace")
}

// wait waits for all child processes. These are the command, the watchdog, and orphans that
// distlock adopted or gets as the first process of a container.
func (p *process) wait() {
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, syscall.WUNTRACED|syscall.WCONTINUED, nil)
		change, stopSignal := changeOf(uint32(status), syscall.SIGCONT)
		switch {
		case errors.Is(err, syscall.EINTR):
		case err != nil: // no child is left
			return
		case change != hasEnded:
			if pid != p.cmd.Process.Pid {
				break
			}
			p.halted.Store(change == hasStopped)
			if change == hasStopped {
				p.stopped <- stopSignal
			}
		case pid == p.cmd.Process.Pid:
			p.code, p.exitedAt = status.ExitStatus(), time.Now()
			if status.Signaled() {
				p.code, p.endSignal = exit.Signal+int(status.Signal()), status.Signal()
			}
			close(p.exited)
		default:
			select {
			case p.changed <- struct{}{}:
			default: // one is enough
			}
		}
	}
}

// resume continues a command that was stopped by Ctrl-Z or because it used the terminal from
// the background. It returns false if the terminal belongs to another job.
func (p *process) resume(stopped os.Signal) bool {
	switch stopped {
	case syscall.SIGTSTP:
		_ = syscall.Kill(0, syscall.SIGCONT) // the other programs of distlock's pipeline
	case syscall.SIGTTIN, syscall.SIGTTOU:
		if !p.terminal.lend(p.group) {
			return false
		}
	default: // SIGSTOP was sent on purpose
		return true
	}
	p.continueAll()
	return true
}

// askForReports requests the signals that the terminal has sent to the command so far. They come from direct, followed by
// endOfReports. It returns false if there are none to wait for.
func (p *process) askForReports() bool {
	return p.terminal != nil && p.terminal.lent && p.watchdog.order(orderReports)
}

// noteLastKeystrokes notes the keystrokes that the watch has missed, because the command ended before
// their report. Without a watchdog, the only evidence is a command that died of a signal that distlock
// did not send.
func (p *process) noteLastKeystrokes() {
	switch {
	case p.askForReports():
		p.awaitReports(func(sig os.Signal) {
			if !isCopy(sig) {
				p.noteKeystroke(sig)
			}
		})
	case p.watchdog == nil && p.endSignal != nil && lastRequest(p.endSignal).IsZero():
		p.noteKeystroke(p.endSignal)
	}
}

// remainingGroup describes the processes of the command where they cannot be listed.
func (p *process) remainingGroup() []string {
	return []string{"the process group " + strconv.Itoa(p.group)}
}

// cleanUp is called once, after the watch has ended.
func (p *process) cleanUp() {
	p.terminal.takeBack()
	p.noteLastKeystrokes()
	p.terminal.close()
	p.groupWire.remove()
	p.commandWire.remove()
	p.watchdog.stop()
	signal.Stop(p.stopped)
	signal.Reset(syscall.SIGTSTP, syscall.SIGTTOU)
}
