package supervise

import (
	"cmp"
	"errors"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
)

// A Supervisor runs a command under a lease.
type Supervisor struct {
	Signals <-chan os.Signal  // from [CatchSignals]
	Grace   time.Duration     // between SIGTERM and SIGKILL
	TTL     time.Duration     // a command that is stopped for this long is ended
	Timeout time.Duration     // a command that has run for this long is ended; 0 for no limit
	Say     func(text string) // writes a message for the operator, unless text is ""; must not block

	NoFencing bool   // the command gets no fencing token, not even that of an outer run
	LongerTTL string // lines that follow the advice to raise --ttl, each after a line end

	// HasFailed reports whether the command fails its liveness probe. It may block for as long as a probe takes.
	HasFailed func() bool
}

// SafeGrace returns the longest time that a command can have between the end of its lease and the expiry of its key.
// It leaves two thirds of the TTL for renewals.
func SafeGrace(ttl time.Duration) time.Duration { return (ttl / 3).Truncate(time.Millisecond) }

// Command returns a command with the standard streams of distlock, or an error with an exit code if
// the program is not found.
func Command(args []string) (*exec.Cmd, error) {
	cmd := exec.Command(args[0], args[1:]...)
	if cmd.Err != nil {
		path, found := lookLikeShell(args[0])
		if !found {
			return nil, startError(args[0], "", cmd.Err)
		}
		cmd.Path, cmd.Err = path, nil
	}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	return cmd, nil
}

// Run runs cmd, with the lease in its environment, until it has ended. If the lease is lost
// meanwhile, Run says so, ends the command and sets lost. ended is an [exit.Error], also for code 0.
func (s Supervisor) Run(cmd *exec.Cmd, lease *distlock.Handle) (lost bool, ended error) {
	const fencingToken = "DISTLOCK_FENCING_TOKEN="
	cmd.Env = append(
		cmd.Environ(),
		"DISTLOCK_KEY="+lease.Key(),
		"DISTLOCK_TOKEN="+lease.Token(),
		fencingToken+strconv.FormatInt(lease.FencingToken(), 10),
		"DISTLOCK_PERMIT="+strconv.Itoa(lease.Permit()),
	)
	if s.NoFencing {
		cmd.Env = slices.DeleteFunc(cmd.Env, func(variable string) bool { return strings.HasPrefix(variable, fencingToken) })
	}
	p, err := start(cmd, lease.Token(), s.Grace, s.Say)
	if err != nil {
		return false, startError(cmd.Args[0], cmd.Path, err)
	}
	w := watch{Supervisor: s, process: p, reported: make(map[os.Signal]bool)}
	lost = w.untilEnd(lease)
	p.cleanUp()                          // not deferred: after a panic, the watchdog must end the command
	if p.code == 0 && w.phase < forced { // a command that distlock had to end has outlived nothing
		p.forgetOutlivedKeystrokes()
	}
	if p.code != 0 && w.phase == running { // it has failed by itself
		s.Say(failureHint(cmd.Path))
	}
	return lost, &exit.Error{Code: cmp.Or(w.code, p.code)}
}

// HasExpired reports whether the lease has run out by the local clock, as opposed to a loss that the
// servers have reported.
func HasExpired(lease *distlock.Handle) bool {
	lost, ok := errors.AsType[*distlock.InvalidLockError](lease.Err())
	return ok && lost.Op == "hold"
}
