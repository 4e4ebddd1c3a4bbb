package supervise

import (
	"os"
	"os/exec"
	"syscall"
	"time"
)

// A process is the running command. Its methods differ between systems; those that signal it are
// in signal_unix.go and signal_other.go.
type process struct {
	cmd       *exec.Cmd
	token     string        // of the lease
	grace     time.Duration // how long the command has to end if distlock is killed
	say       func(string)  // see Supervisor.Say
	exited    chan struct{} // closed when the command has ended, after code and endSignal are set
	code      int           // the command's exit code, or 128+N after signal N
	endSignal os.Signal     // the signal that ended the command, or nil

	// ignoresDaemons means that a process which has left for a session of its own does not count as one of the
	// command. It is set only after the command has ended, and a request to end clears it.
	ignoresDaemons bool

	changed chan struct{}  // receives after a process that the command started has ended
	stopped chan os.Signal // the signals that stopped the command
	direct  chan os.Signal // signals that a terminal sent to the command's process group

	system
}

// endOfReports marks the end of the signals in process.direct: as the answer to askForReports, and when the watchdog
// ends. Sending it to a process does nothing.
const endOfReports = syscall.Signal(0)

// start starts cmd, whose standard streams are files.
func start(cmd *exec.Cmd, token string, grace time.Duration, say func(string)) (*process, error) {
	p := &process{
		cmd: cmd, token: token, grace: grace, say: say, exited: make(chan struct{}), changed: make(chan struct{}, 1),
		stopped: make(chan os.Signal, 16), direct: make(chan os.Signal, 16),
	}
	if err := p.launch(); err != nil {
		return nil, err
	}
	go p.wait() // ends with the last child process
	return p, nil
}

// reportTimeout bounds the wait for a watchdog that gets no processor time.
const reportTimeout = 5 * time.Second

// awaitReports handles the signals from the terminal up to endOfReports.
func (p *process) awaitReports(handle func(os.Signal)) {
	timeout := time.After(reportTimeout)
	for {
		select {
		case sig := <-p.direct:
			if sig == endOfReports {
				return
			}
			handle(sig)
		case <-timeout:
			return
		}
	}
}
