// Package exit has the exit codes of distlock, and the error that carries one to main.
package exit

import (
	"errors"
	"fmt"

	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/output"
	"github.com/lilith/distlock/internal/health"
)

// Exit codes of distlock itself. Where possible they are from sysexits(3), which few programs use,
// so they can rarely be confused with those of the command.
const (
	False       = 1   // demo: a claim was false; check: unsafe, or risky with --strict; run: see --held-code
	Usage       = 64  // EX_USAGE
	Unavailable = 69  // EX_UNAVAILABLE: the nodes grant no lock, and not because another owner has it
	Internal    = 70  // EX_SOFTWARE
	Held        = 75  // EX_TEMPFAIL: try again later
	Lost        = 79  // the first code after those of sysexits
	TimedOut    = 124 // as in timeout(1)
	CannotRun   = 126 // as in a shell
	NotFound    = 127 // as in a shell
	Signal      = 128 // plus the number of the signal, as in a shell
)

// An Error ends the program with an exit code.
type Error struct {
	Code int
	Text string // if it is empty, nothing is printed
}

func (e *Error) Error() string { return e.Text }

// Errorf returns an [Error] with the given code.
func Errorf(code int, format string, args ...any) error {
	return &Error{code, fmt.Sprintf(format, args...)}
}

// Usagef returns an [Error] about a flag or an argument.
func Usagef(format string, args ...any) error {
	return Errorf(Usage, format, args...)
}

// FromLock returns an error of the library with its exit code, in the operator's words. It returns
// nil for nil.
func FromLock(err error) error {
	code := Unavailable // also if the wait ended before a request was sent
	switch {
	case err == nil:
		return nil
	case errors.Is(err, distlock.ErrInvalidArgument):
		code = Usage
	case errors.Is(err, distlock.ErrLost):
		code = Lost
	case errors.Is(err, health.ErrUndecided), errors.Is(err, health.ErrNeverExpires): // No owner is doing the work.
	case errors.Is(err, distlock.ErrHeld):
		code = Held
	}
	return &Error{code, output.Error(err)}
}

// Code returns the exit code for the result of a subcommand.
func Code(err error) int {
	var own *Error
	var parser cli.ExitCoder
	switch {
	case err == nil:
		return 0
	case errors.As(err, &own):
		return own.Code
	case errors.As(err, &parser): // an argument after --help
		return Usage
	default:
		return Internal
	}
}
