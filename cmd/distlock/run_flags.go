package main

import (
	"context"
	"os"
	"slices"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/cmd/distlock/internal/supervise"
	"github.com/lilith/distlock/internal/owner"
)

const runDescription = `The lease is extended while the command runs. When the command ends, the lock is
released; see --keep for the exception. The command inherits distlock's environment, and
   DISTLOCK_KEY            the key
   DISTLOCK_TOKEN          the token of this lease
   DISTLOCK_FENCING_TOKEN  a number that is larger than that of every earlier owner;
                           a resource that the command writes to should refuse
                           smaller numbers than it has seen; 0 with --shared
   DISTLOCK_PERMIT         with --permits N, a number from 0 to N-1 that no other
                           holder has; otherwise 0
   DISTLOCK_LEASES         the leases of this run and those around it, for inner runs

If the lease cannot be renewed, the command gets SIGTERM before another owner can get the lock:
--grace earlier, but at most a third of --ttl. So a run outlasts an outage of about two thirds
of the rest of the TTL, 13s with the defaults. A longer --ttl lengthens that. For a command that
needs more than 10s to stop, raise --grace, and --ttl to three times as much.

A run never waits for a lease of a run around it. Unless it gets the lock at once, as a further
reader or with a free permit, it fails with 64, whatever --wait, --quiet and --held-code say.

With --once, all machines may start the same job at the same time, as by cron: one runs it,
and the others wait for the result. If the command fails, or its machine dies, another one
runs it. If it succeeds, the others exit with 0. A success counts for the period, from the
moment at which the command got the lock. Choose half of the time between two runs, such as
30m for an hourly job. A late run may otherwise prevent the next one. A run that has waited for
longer than the period, and than 10 seconds, says who holds the key, unless --quiet is given.
Use --timeout, so that a job that hangs does not stop all later runs.

Only one command runs under the lock. In "distlock run --once ... -- a && b", your shell runs b
without the lock, and on every machine. Write -- sh -c 'a && b' instead, and the same for a
pipe or a redirection. PATH is searched as by a shell, and a script without #! is run by /bin/sh.

distlock writes only to standard error, and only if something is wrong, or to say on a
terminal for whom it waits.

A first SIGINT, SIGTERM, SIGHUP or SIGQUIT goes to every process that the command started. The
lock is held until all of them have ended; distlock names those that take long. After a second
signal, after --timeout, or if the lease is lost, they get SIGTERM, and SIGKILL after the
grace period. A Ctrl-C typed in the command's terminal counts as a second one within 5
seconds, and SIGHUP never. Processes that a command leaves behind when it ends by itself do
not hold the lock. SIGUSR1 and SIGUSR2 go to the command alone. Ctrl-Z is ignored. A command
that is stopped for a whole TTL is ended.
Exit code 0 is a success also after a signal, so an interrupted job must exit with another.
` + supervise.Limits + `
`

// exitCodes is the part of the help that lists them.
const exitCodes = `Exit codes:
   the command's own, or 128+N if signal N ended it
   64   usage: a flag is missing or wrong, or an outer run holds the key
   69   unavailable: too few servers answered, or they rejected the request
   70   internal error
   75   held: another owner has the key; --held-code changes it
   79   lost: the lease was lost while the command ran; replaces the command's own code
   124  timeout: the command ran for longer than --timeout; replaces the command's own code
   126  the command cannot be run, or needs a terminal that another job has
   127  the command was not found
   128+N  signal N arrived before the command was started`

// maxPermits is the limit of [distlock.WithPermits].
const maxPermits = 1024

// distlockCodes are the codes below exit.CannotRun that distlock run may choose whatever its flags are.
var distlockCodes = []int{exit.Usage, exit.Unavailable, exit.Internal, exit.Held, exit.Lost}

func newRun(command []string) *cli.Command {
	return &cli.Command{
		Name:        "run",
		Usage:       "run a command while holding a lock",
		UsageText:   "distlock run --node URL [--node URL ...] --key KEY [options] -- COMMAND [ARG ...]",
		Description: runDescription + exitCodes,
		Flags:       append(connect.Flags(), runFlags()...),
		Action: func(ctx context.Context, cmd *cli.Command) error {
			j, err := jobOf(cmd, command)
			if err != nil {
				return err
			}
			return j.run(ctx)
		},
		OnUsageError: func(ctx context.Context, cmd *cli.Command, err error, isSubcommand bool) error {
			err = onUsageError(ctx, cmd, err, isSubcommand)
			if command == nil { // its flags may have been parsed as those of run
				err = exit.Usagef("%v; the command goes after --, as in -- ./report --full", err)
			}
			return err
		},
	}
}

func runFlags() []cli.Flag {
	duration := func(name string, value time.Duration, usage string) cli.Flag {
		return &cli.DurationFlag{Name: name, Value: value, HideDefault: value == 0, Usage: usage}
	}
	return []cli.Flag{
		&cli.StringFlag{
			Name: "owner", HideDefault: true,
			Usage: "the `NAME` that others see while this machine holds the lock (default: the host's name)",
		},
		duration("ttl", 30*time.Second, "how long the key outlives its last renewal; raise it to outlast a longer outage of Redis"),
		duration("once", 0, "run the command only if it has not succeeded within the last `PERIOD`, "+
			"here or on another machine"),
		duration("timeout", 0, "end the command once it has run for `TIME`, and exit with 124 (default: no limit)"),
		duration("wait", 0, "how long to wait for a lock that is held "+
			"(default: no wait; with --keep half a second; with --once without limit)"),
		&cli.IntFlag{
			Name: "permits", Value: 1, Config: cli.IntegerConfig{Base: 10},
			Usage: "admit up to `N` runs of the key at a time",
		},
		&cli.BoolFlag{Name: "shared", Usage: "lock for reading: runs with --shared admit each other and exclude all others"},
		duration("restart-guard", 0, "ignore the votes of servers that restarted less than `TIME` ago, "+
			"because they may have lost a lock; use at least the longest TTL of the key (default: off)"),
		&cli.BoolFlag{
			Name: "keep",
			Usage: "if the command succeeds, keep the lock for one more TTL, " +
				"so that no other machine runs the command again before that",
		},
		duration("grace", 10*time.Second, "time between SIGTERM and SIGKILL, "+
			"after a second signal, --timeout or the loss of the lease; see below for its effect on the lease"),
		&cli.IntFlag{
			Name: "held-code", Value: exit.Held,
			Usage: "exit with code `N` if another owner has the key; with this flag, the command's own N becomes 1",
		},
		&cli.BoolFlag{Name: "quiet", Usage: "write nothing if another owner has the key, so that cron sends no mail"},
	}
}

// jobOf reads the flags of run. It returns an error before acquiring the lock if the command does
// not exist.
func jobOf(cmd *cli.Command, command []string) (*job, error) {
	t, err := connect.ParseWithKey(cmd)
	if err != nil {
		return nil, err
	}
	t.Config.Owner = ownerOf(cmd)
	t.Config.TTL = cmd.Duration("ttl")
	t.Config.RestartGuard = cmd.Duration("restart-guard")
	j := &job{
		Target:      t,
		wait:        cmd.Duration("wait"),
		waitSet:     cmd.IsSet("wait"),
		grace:       cmd.Duration("grace"),
		timeout:     cmd.Duration("timeout"),
		once:        cmd.Duration("once"),
		keep:        cmd.Bool("keep"),
		permits:     cmd.Int("permits"),
		shared:      cmd.Bool("shared"),
		heldCode:    cmd.Int("held-code"),
		heldCodeSet: cmd.IsSet("held-code"),
		quiet:       cmd.Bool("quiet"),
		stderr:      cmd.Root().ErrWriter,
	}
	if err := j.checkFlags(cmd); err != nil {
		return nil, err
	}
	if len(command) == 0 {
		return nil, exit.Usagef("the command is missing: give it after --, as in -- ./report --full")
	}
	if _, err := t.Config.Validate(); err != nil {
		return nil, exit.FromLock(err)
	}
	j.command, err = supervise.Command(command)
	return j, err
}

// checkFlags returns the error of a value that is out of range, or of flags that do not go together.
func (j *job) checkFlags(cmd *cli.Command) error {
	sharing := "--permits"
	if j.shared {
		sharing = "--shared"
	}
	switch {
	case j.Config.TTL <= 0:
		return exit.Usagef("--ttl is %v: it must be at least 10ms; leave it out for the default", j.Config.TTL)
	case j.wait < 0:
		return exit.Usagef("--wait is %v: it must not be negative; leave it out for one attempt", j.wait)
	case j.grace < 0:
		return exit.Usagef("--grace is %v: it must not be negative; 0 kills at once", j.grace)
	case cmd.IsSet("once") && j.once <= 0:
		return exit.Usagef("--once is %v: it must be positive; give half of the time between two runs", j.once)
	case cmd.IsSet("timeout") && j.timeout <= 0:
		return exit.Usagef("--timeout is %v: it must be positive; leave it out for no limit", j.timeout)
	case j.keep && j.once > 0:
		return exit.Usagef("--once and --keep do not go together: --once is enough")
	case j.permits < 1 || j.permits > maxPermits:
		return exit.Usagef("--permits is %d: it must be from 1 to %d", j.permits, maxPermits)
	case j.shared && cmd.IsSet("permits"):
		return exit.Usagef("--shared and --permits do not go together: readers have no limit, and permits no writer")
	case j.once > 0 && (j.shared || cmd.IsSet("permits")):
		return exit.Usagef("--once and %s do not go together: --once admits one run at a time", sharing)
	case j.keep && (j.shared || cmd.IsSet("permits")):
		return exit.Usagef("--keep and %s do not go together: the kept lock would not prevent another run", sharing)
	case j.keep && j.wait >= j.Config.TTL:
		return exit.Usagef("--wait is %v, but --keep holds the lock for only %v: the command would run again; "+
			"use a longer --ttl or a shorter --wait", j.wait, j.Config.TTL)
	case j.heldCode < 0 || j.heldCode >= exit.CannotRun || j.heldCode != exit.Held && slices.Contains(distlockCodes, j.heldCode):
		return exit.Usagef("--held-code is %d: it must be from 0 to 125, and none of distlock's other exit codes", j.heldCode)
	case j.heldCode == exit.TimedOut && j.timeout > 0:
		return exit.Usagef("--held-code is %d, which is the exit code of --timeout: choose another one", j.heldCode)
	}
	return nil
}

// ownerOf returns --owner, or else the host's name if that is a valid owner.
func ownerOf(cmd *cli.Command) string {
	if cmd.IsSet("owner") {
		return cmd.String("owner")
	}
	if name, err := os.Hostname(); err == nil && len(name) <= owner.MaxLength && owner.IsPlain(name) {
		return name
	}
	return ""
}
