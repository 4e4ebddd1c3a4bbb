package supervise

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/cmd/distlock/internal/output"
)

// A phase is a state of the command. Its phases follow each other in this order:
//
//	running ─→ exiting ─→ ending ─→ forced ─→ killed
//
// Any of them can be skipped. In all but the first, distlock waits until every process that the
// command started has ended, and renews the lease meanwhile. process.ignoresDaemons is the exception.
type phase int

const (
	running phase = iota
	exiting       // the command was cut off, or it ended soon after a signal
	ending        // the processes got a signal to end
	forced        // they got a second one, and are killed after the grace period
	killed
)

// recently is how long ago an ambiguous signal may have been to count as a request to end. Some
// interactive programs do not end at Ctrl-C, and some services reload at SIGHUP.
const recently = 5 * time.Second

// A watch supervises a running command.
type watch struct {
	Supervisor
	process *process

	phase            phase
	lastSignal       time.Time          // time of the last signal
	lastFromTerminal time.Time          // time of the last signal from the terminal
	stoppedSince     time.Time          // zero if the command is not stopped
	deadline         <-chan time.Time   // the end of the grace period
	overdue          <-chan time.Time   // when to name the processes that have not ended
	code             int                // if not 0, it replaces the command's exit code
	reported         map[os.Signal]bool // the signals from the terminal that have counted
	forbidden        bool               // reportForbidden has written its message
}

// untilEnd waits until the command has ended. If it was cut off, untilEnd also waits for the
// processes that it started. If the lease is lost, it ends the command and returns true.
func (w *watch) untilEnd(handle *distlock.Handle) (lost bool) {
	done, exited := handle.Done(), w.process.exited
	ticker := time.NewTicker(max(w.TTL/4, checkInterval))
	defer ticker.Stop()
	var timeout <-chan time.Time
	if w.Timeout > 0 {
		timeout = time.After(w.Timeout)
	}
	onLost := func() {
		done, lost = nil, true
		w.onLost(handle)
	}
	for {
		select {
		case sig := <-w.Signals:
			w.onSignal(sig)
		case sig := <-w.process.direct:
			w.onReport(sig)
		case sig := <-w.process.stopped:
			if !w.process.resume(sig) {
				w.code = cmp.Or(w.code, exit.CannotRun)
				w.terminate("ending the program: it uses the terminal, which belongs to another job; " +
					"run distlock in the foreground, or redirect the program's input and output")
			}
		case <-done:
			onLost()
		case <-timeout:
			w.onTimeout()
		case <-w.deadline:
			w.deadline, w.phase = nil, killed
			w.Say("killing the program: it has not ended within " + w.Grace.String())
			w.expectEnd()
		case <-w.overdue:
			w.reportRemaining()
		case <-exited:
			exited = nil
			ticker.Reset(checkInterval)
			select {
			case <-done: // both channels were ready
				onLost()
			default:
				w.onExit()
			}
			w.expectEnd()
		case <-w.watchdogEnded():
			w.process.replaceWatchdog()
		case <-w.process.changed:
		case <-ticker.C:
			w.checkStopped()
		}
		if w.phase == killed {
			w.process.kill() // again, as a process may have started another one
		}
		if exited == nil && (w.phase == running || !w.process.hasProcesses()) {
			return lost
		}
	}
}

// watchdogEnded returns a channel that is closed when the watchdog needs a successor. It needs none
// once distlock kills the group, and with it the watchdog.
func (w *watch) watchdogEnded() <-chan struct{} {
	if w.phase == killed {
		return nil
	}
	return w.process.watchdogEnded()
}

// onSignal handles a signal to distlock. A hung command would ignore SIGTERM until the kubelet's
// SIGKILL, after which nobody releases the lock. The probe is judged before the command gets the
// signal, because a healthy command may close its port as soon as it begins to shut down.
func (w *watch) onSignal(sig os.Signal) {
	if sig == syscall.SIGTERM && w.phase == running && w.HasFailed() {
		w.terminate("ending the program: it fails its liveness probe")
		return
	}
	w.forward(sig, false)
}

// onReport handles a signal that the command's group has got from the terminal. It may be a copy
// of a signal to distlock. Two reports of one signal are two keystrokes, however close they are.
func (w *watch) onReport(sig os.Signal) {
	if isCopy(sig) && !w.reported[sig] {
		return
	}
	w.reported[sig] = true
	w.process.noteKeystroke(sig)
	w.forward(sig, true)
}

// forward sends the command a signal. After a second request to end, SIGKILL follows.
func (w *watch) forward(sig os.Signal, direct bool) {
	w.process.forward(sig, direct)
	if !isTermination(sig) {
		return
	}
	w.reportForbidden()
	again := w.phase == ending || !w.lastFromTerminal.IsZero() && (w.phase == exiting || time.Since(w.lastFromTerminal) < recently)
	w.lastSignal = time.Now()
	switch {
	case mayReload(sig):
	case again:
		w.terminate("ending the program after a second signal")
	case direct:
		w.lastFromTerminal = w.lastSignal
	default:
		w.phase = max(w.phase, ending)
		w.expectEnd()
	}
}

// onLost ends the command, and says why the lease was lost.
func (w *watch) onLost(handle *distlock.Handle) {
	why := output.Error(handle.Err())
	if HasExpired(handle) {
		why += "\nto outlast a longer outage or pause, raise --ttl"
		if ttl := handle.Info().TTL; w.Grace > SafeGrace(ttl) {
			why += fmt.Sprintf("\nanother holder may start %v after the end of the lease, before --grace is over: "+
				"for all of it, set --ttl %v", SafeGrace(ttl), 3*w.Grace)
		}
		why += w.LongerTTL
	}
	if w.phase >= forced {
		w.Say(why)
		return
	}
	w.terminate(why + "\nending the program")
}

// onTimeout ends the command. The run has failed even if the command handles SIGTERM and exits with 0.
func (w *watch) onTimeout() {
	w.code = cmp.Or(w.code, exit.TimedOut)
	w.Say(fmt.Sprintf("--timeout %v is over", w.Timeout))
	w.terminate("ending the program")
}

// onExit is called when the command itself has ended.
func (w *watch) onExit() {
	if w.process.hasProcesses() {
		w.awaitSignals()
	}
	endSignal := w.process.endSignal
	isUnsignaled := endSignal == nil && time.Since(w.lastSignal) > recently
	if w.phase != running || isUnsignaled && !reportsCutOff(w.process.code) {
		return
	}
	w.phase = exiting
	// Only the exit code suggests a signal. That signal has not reached a daemon, which would keep the lock for life.
	w.process.ignoresDaemons = isUnsignaled
	// A terminal sends its signals to the whole group, so only others must be forwarded.
	if endSignal != nil && !fromTerminal(endSignal) {
		w.process.terminate()
	}
}

// reportsCutOff reports whether code is the one with which timeout(1) or a shell says that a signal has ended its
// child. The processes of that child may still be at work. They get no signal from distlock, because timeout has
// sent them one, and a second one could interrupt their clean-up.
//
// SIGPIPE cuts no job off: it is how the first program of "list | head" normally ends.
func reportsCutOff(code int) bool {
	const lastSignal = 64 // SIGRTMAX. Higher codes, such as the 255 of ssh, are ordinary failures.
	sig := syscall.Signal(code - exit.Signal)
	return code == exit.TimedOut || sig > 0 && sig <= lastSignal && sig != syscall.SIGPIPE
}

// signalDelay is how long a signal may take to arrive here, if the command got it too and ended at once.
const signalDelay = 50 * time.Millisecond

// awaitSignals handles the signals that may be why the command ended. Its other processes are to get them, too.
func (w *watch) awaitSignals() {
	if w.process.askForReports() {
		w.process.awaitReports(w.onReport)
	} else {
		time.Sleep(signalDelay)
	}
	for range len(w.Signals) {
		w.forward(<-w.Signals, false)
	}
}

// terminate sends SIGTERM to all processes. After the grace period they are killed.
func (w *watch) terminate(why string) {
	if w.phase >= forced {
		return
	}
	w.phase = forced
	w.process.terminate()
	w.deadline = time.After(w.Grace)
	w.Say(why)
	w.reportForbidden()
}

// expectEnd schedules reportRemaining. Only a second signal bounds the wait after a first one, and a
// process may outlast even SIGKILL. The operator must learn what keeps distlock from ending.
func (w *watch) expectEnd() {
	const earliest, latest = time.Second, 10 * time.Second
	w.overdue = time.After(min(max(w.Grace, earliest), latest))
}

// reportRemaining names the processes that distlock is waiting for.
func (w *watch) reportRemaining() {
	const most = 10
	names := w.process.remaining()
	if len(names) == 0 {
		return
	}
	if len(names) > most {
		names = append(names[:most], fmt.Sprintf("and %d more", len(names)-most))
	}
	advice := fmt.Sprintf("the lock is held until they have ended: end them, "+
		"or send SIGTERM twice to distlock (process %d), which then kills them after --grace", os.Getpid())
	switch w.phase {
	case forced:
		advice = "they get SIGKILL when --grace is over"
	case killed:
		advice = "SIGKILL has not ended them: look for a disk or a network file system that hangs, or end them as root"
	default:
	}
	w.Say("still waiting for processes of the program: " + strings.Join(names, ", ") + "\n" + advice)
}

// reportForbidden reports once that a process ignores distlock, because it runs as another user.
func (w *watch) reportForbidden() {
	if w.forbidden {
		return
	}
	if pid := w.process.forbidden(); pid != 0 {
		w.forbidden = true
		w.Say(fmt.Sprintf("process %d runs as another user, so distlock cannot end it: run distlock itself as that user, "+
			"for instance with sudo", pid))
	}
}

// checkStopped ends a command that has been stopped for a whole TTL, because it would keep the lock
// for ever.
func (w *watch) checkStopped() {
	switch {
	case w.phase >= forced || !w.process.idle():
		w.stoppedSince = time.Time{}
	case w.stoppedSince.IsZero():
		w.stoppedSince = time.Now()
	case time.Since(w.stoppedSince) >= w.TTL:
		w.terminate(fmt.Sprintf("ending the program: it has been stopped for %v and would keep the lock", w.TTL))
	}
}
