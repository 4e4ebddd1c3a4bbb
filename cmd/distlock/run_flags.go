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
	"github.com/lilith/distlock/internal/advice/reword"
	"github.com/lilith/distlock/internal/lease"
	"github.com/lilith/distlock/internal/owner"
)

// maxPermits is the limit of [distlock.WithPermits].
const maxPermits = 1024

// usualGrace is the default of --grace, unless --ttl is too short for it.
const usualGrace = 10 * time.Second

// distlockCodes are the codes below exit.CannotRun that distlock run may choose whatever its flags are.
var distlockCodes = []int{exit.Usage, exit.Unavailable, exit.Internal, exit.Held, exit.Lost}

func newRun(command []string) *cli.Command {
	const guardUsage = "delay new locks for `TIME` after a failover; give at least the longest --ttl, " +
		"and add --min-replicas and a --wait longer than TIME (default: off)"
	return &cli.Command{
		Name:        "run",
		Usage:       "run a program while holding a lock",
		UsageText:   runUsage,
		Description: runDescription,
		Flags:       slices.Concat(connect.Flags(), connect.GuardFlags(guardUsage), runFlags(), probeFlags()),
		Action: func(ctx context.Context, cmd *cli.Command) error {
			j, err := jobOf(cmd, command)
			if err != nil {
				return err
			}
			return j.run(ctx)
		},
		OnUsageError: func(ctx context.Context, cmd *cli.Command, err error, isSubcommand bool) error {
			return withoutSeparator(onUsageError(ctx, cmd, err, isSubcommand), command)
		},
	}
}

// withoutSeparator adds to an error about the arguments that "--" is missing, if it is. The command and
// its flags have then been parsed as arguments of run. With a command, the advice would make a stray
// word the program, as "true" in "--quiet true -- job".
func withoutSeparator(err error, command []string) error {
	if command != nil {
		return err
	}
	return exit.Usagef("%v\nthe program goes after --, as in -- ./report --full", err)
}

func runFlags() []cli.Flag {
	const common, sharing, results = "", "Several holders", "Other options"
	duration := func(group, name string, value time.Duration, usage string) cli.Flag {
		flag := &cli.DurationFlag{Category: group, Name: name, Value: value, Usage: usage}
		if value != 0 {
			flag.DefaultText = value.String()
		}
		return flag
	}
	return []cli.Flag{
		duration(common, "once", 0, "skip the program if it has succeeded on any machine within `PERIOD`; "+
			"see Scheduled jobs below"),
		duration(common, "wait", 0, "wait up to `TIME` for the lock, or for a Redis that is down "+
			"(default: no wait, except with --once)"),
		duration(common, "timeout", 0, "end the program once it has run for `TIME`"),
		duration(common, "ttl", 30*time.Second, "free a dead machine's lock after `TIME`"),
		duration(connect.Faults, "restart-guard", 0, "take no lock on a server for `TIME` after its restart; "+
			"give at least the longest --ttl (default: off)"),
		connect.NoRecoveryFlag(connect.Faults),
		duration(connect.Faults, "renew-every", 0, "renew the lock every `TIME`, such as 250ms, to stop the program "+
			"sooner if its key is deleted (default: at most a third of --ttl)"),
		duration(connect.Faults, "grace", 0, "give the program a grace period of `TIME` between SIGTERM and SIGKILL "+
			"(default: "+usualGrace.String()+", at most a third of --ttl)"),
		&cli.IntFlag{
			Category: sharing, Name: "permits", Value: 1, Config: cli.IntegerConfig{Base: 10},
			Usage: "admit up to `N` runs at a time", DefaultText: "1",
		},
		&cli.BoolFlag{
			Category: sharing, Name: "shared",
			Usage: "take a read lock; any number of runs with --shared can hold it together, but no other run can",
		},
		&cli.BoolFlag{Category: results, Name: "quiet", Usage: "print nothing if the lock is held or the job is done"},
		&cli.BoolFlag{
			Category: results, Name: "verbose",
			Usage: "say why the run waits or is skipped, even without a terminal; report a long wait every minute",
		},
		&cli.IntFlag{
			Category: results, Name: "held-code", Value: exit.Held, DefaultText: "75",
			Usage: "exit with `N` if the lock is held; if you give this flag and the program itself fails with N, exit with 1",
		},
		connect.NoFencingFlag(results),
		&cli.StringFlag{Category: results, Name: "owner", Usage: "the holder's `NAME` that others see", DefaultText: "the host's name"},
		&cli.BoolFlag{
			Category: results, Name: "keep",
			Usage: "keep the lock for one more --ttl if the program succeeds; for a scheduled job, prefer --once",
		},
	}
}

// jobOf reads the flags of run. It returns an error before acquiring the lock if the command does
// not exist.
func jobOf(cmd *cli.Command, command []string) (*job, error) {
	t, err := connect.ParseWithKey(cmd)
	switch {
	case err != nil && cmd.Args().Present():
		return nil, withoutSeparator(err, command)
	case err != nil:
		return nil, err
	}
	t.Config.Owner = ownerOf(cmd)
	t.Config.TTL = cmd.Duration("ttl")
	t.Config.NoFencing = cmd.Bool("no-fencing")
	t.Config.NoRecovery = cmd.Bool("no-recovery")
	t.Config.RestartGuard = cmd.Duration("restart-guard")
	if err := t.ParseGuard(cmd); err != nil {
		return nil, err
	}
	j := &job{
		Target:      t,
		wait:        cmd.Duration("wait"),
		waitSet:     cmd.IsSet("wait"),
		grace:       graceOf(cmd),
		renewEvery:  cmd.Duration("renew-every"),
		timeout:     cmd.Duration("timeout"),
		once:        cmd.Duration("once"),
		keep:        cmd.Bool("keep"),
		permits:     cmd.Int("permits"),
		shared:      cmd.Bool("shared"),
		heldCode:    cmd.Int("held-code"),
		heldCodeSet: cmd.IsSet("held-code"),
		quiet:       cmd.Bool("quiet"),
		verbose:     cmd.Bool("verbose"),
		stderr:      cmd.Root().ErrWriter,

		guardPrefixSet: cmd.IsSet("guard-prefix"),
	}
	if err := j.checkFlags(cmd); err != nil {
		return nil, err
	}
	if err := j.parseProbes(cmd); err != nil {
		return nil, err
	}
	if len(command) == 0 {
		return nil, exit.Usagef("the program is missing: give it after --, as in -- ./report --full")
	}
	if _, err := t.Config.Validate(); err != nil {
		return nil, exit.Usagef("%v", reword.Error(err, j.glossary()))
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
		return exit.Usagef("--ttl is %v: it must be at least 10ms; leave it out for 30s", j.Config.TTL)
	case j.wait < 0:
		return exit.Usagef("--wait is %v: it must not be negative; give the longest wait, or 0 for none", j.wait)
	case j.grace < 0:
		return exit.Usagef("--grace is %v: it must not be negative; 0 kills at once", j.grace)
	case j.renewEvery != 0 && j.renewEvery < lease.MinInterval:
		return exit.Usagef("--renew-every is %v: it must be at least %v; leave it out for the usual interval",
			j.renewEvery, lease.MinInterval)
	case cmd.IsSet("once") && j.once <= 0:
		return exit.Usagef("--once is %v: it must be positive; give the time between two runs, or half of it", j.once)
	case cmd.IsSet("timeout") && j.timeout <= 0:
		return exit.Usagef("--timeout is %v: it must be positive; leave it out for no limit\n%s", j.timeout, timeoutIsNoWait)
	case j.keep && j.once > 0:
		return exit.Usagef("--once and --keep do not go together: --once is enough")
	case j.quiet && j.verbose:
		return exit.Usagef("--quiet and --verbose do not go together: leave one of them out")
	case j.permits < 1 || j.permits > maxPermits:
		return exit.Usagef("--permits is %d: it must be from 1 to %d", j.permits, maxPermits)
	case j.shared && cmd.IsSet("permits"):
		return exit.Usagef("--shared and --permits do not go together: use only one of them")
	case j.once > 0 && (j.shared || cmd.IsSet("permits")):
		return exit.Usagef("--once and %s do not go together: --once admits one run at a time", sharing)
	case j.keep && (j.shared || cmd.IsSet("permits")):
		return exit.Usagef("--keep and %s do not go together: the kept lock would not prevent another run", sharing)
	case j.keep && j.wait >= j.Config.TTL:
		return exit.Usagef("--wait is %v, but --keep holds the lock for only %v: the program would run again; "+
			"use a longer --ttl or a shorter --wait%s", j.wait, j.Config.TTL, j.guardLimitNote())
	case j.heldCode < 0 || j.heldCode >= exit.CannotRun || j.heldCode != exit.Held && slices.Contains(distlockCodes, j.heldCode):
		return exit.Usagef("--held-code is %d: it must be from 0 to 125, and none of distlock's other exit codes", j.heldCode)
	case j.heldCode == exit.TimedOut && j.timeout > 0:
		return exit.Usagef("--held-code is %d, which is the exit code of --timeout: choose another one", j.heldCode)
	}
	return nil
}

// graceOf returns --grace, or else a time after which SIGKILL comes before another owner can start.
func graceOf(cmd *cli.Command) time.Duration {
	if cmd.IsSet("grace") {
		return cmd.Duration("grace")
	}
	return min(usualGrace, supervise.SafeGrace(cmd.Duration("ttl")))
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
