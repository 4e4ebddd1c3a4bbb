// Command distlock runs a program while it holds a lock on Redis, shows the state of
// a lock, and demonstrates and tests the library.
//
//	distlock run --node redis://10.0.0.1 --key nightly-report -- ./report --full
//
// runs ./report on one machine at a time, however many machines start it. One --node
// is a lock on one Redis server; several are a quorum of independent servers. If the
// lease is lost, the program is terminated. `distlock --help` leads to the full reference.
//
// Go programs can use the library, which can do all that this command does.
//
// Limits: a program may still run when the next holder starts if it or distlock is paused
// for longer than the lease, if the key is deleted, or if --grace is set to more than a third of
// --ttl. A resource that must not be written then has to check DISTLOCK_FENCING_TOKEN.
package main

import (
	"cmp"
	"context"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9/logging"
	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/cmd/distlock/internal/chaoscmd"
	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/cmd/distlock/internal/input"
	"github.com/lilith/distlock/cmd/distlock/internal/output"
	"github.com/lilith/distlock/cmd/distlock/internal/supervise"
	"github.com/lilith/distlock/internal/help"
)

func main() {
	supervise.RunWatchdog() // in the watchdog process it does not return
	chaos.Worker()          // in a client process of a chaos run it does not return
	supervise.Exit(execute(os.Args, os.Stdout, os.Stderr))
}

// execute runs the program and returns the exit code.
func execute(args []string, stdout, stderr io.Writer) int {
	// go-redis logs to stderr, which belongs to the locked command. The votes have the same errors.
	logging.Disable()
	args, command := splitCommand(args)
	if len(args) > 1 && args[1] == "help" {
		args = append(append(args[:1:1], args[2:]...), "--help")
	}
	root := newRoot(command)
	if slices.Contains(args, "--help") { // Otherwise "distlock signals -- job" would exit with 0, as if the job had run.
		root.Commands = append(root.Commands, helpTopics()...)
	}
	root.Writer, root.ErrWriter = stdout, stderr
	err := cmp.Or(unknownCommand(root, args), hostAfterH(root, args))
	if err == nil {
		args, err = cleanArgs(root, args)
	}
	if err == nil && len(command) > 0 && !slices.Contains(args, "run") {
		output.Message(stderr, "warning: what follows -- is ignored: only distlock run runs a program")
	}
	if err == nil {
		err = root.Run(context.Background(), args)
	}
	if err == nil {
		return 0
	}
	if strings.HasPrefix(err.Error(), "No help topic") { // the parser repeats the argument, which may be a secret
		err = exit.Usagef("--help takes no argument but the name of a command; see distlock --help")
	}
	if invalid := connect.InvalidVariable(err); invalid != nil {
		err = usageOf(args[1], invalid)
	}
	output.Message(stderr, err.Error())
	return exit.Code(err)
}

// splitCommand splits args at the first "--". The flag parser must not see the arguments of the
// other program. command is nil if there is no "--".
func splitCommand(args []string) (own, command []string) {
	i := slices.Index(args, "--")
	if i < 0 {
		return args, nil
	}
	return args[:i], slices.Clip(args[i+1:])
}

const rootUsage = `Example: run a backup, unless another machine is running it.
  distlock run --node redis.example.com:6379 --key backup -- ./backup.sh

Usage:
  distlock run --node URL --key KEY [options] -- PROGRAM [ARG ...]
  distlock COMMAND [options]
  distlock COMMAND --help
  distlock help TOPIC`

const rootDescription = `Help topics:
  connecting            addresses, passwords, TLS and the format of values
  signals               what distlock run does on signals and Ctrl-C
  nesting               a distlock run inside another one
  guard-prefix          which runs share a failover guard`

func init() { help.Install() }

func newRoot(command []string) *cli.Command {
	subcommands := []*cli.Command{
		newRun(command), newStatus(), newList(), newCheck(), newRelease(), newDemo(), newChaos(), newCompletion(), newVersion(),
	}
	for _, sub := range subcommands {
		sub.HideHelpCommand = true
		sub.DisableSliceFlagSeparator = true // the parser would split a password with a comma in it
		if sub.OnUsageError == nil {
			sub.OnUsageError = onUsageError
		}
	}
	return &cli.Command{
		Name:            "distlock",
		Usage:           "run a program on one machine at a time, using a lock in Redis",
		UsageText:       rootUsage,
		Description:     rootDescription,
		Version:         version(),
		Commands:        subcommands,
		Action:          noCommand,
		OnUsageError:    onUsageError,
		ExitErrHandler:  func(context.Context, *cli.Command, error) {}, // execute exits
		HideHelpCommand: true,
	}
}

// cleanArgs applies [input.Clean] to the arguments of the subcommand.
func cleanArgs(root *cli.Command, args []string) ([]string, error) {
	if len(args) < 2 || root.Command(args[1]) == nil {
		return args, nil
	}
	sub := root.Command(args[1])
	clean, err := input.Clean(args[2:], sub.Flags)
	if err != nil {
		return nil, usageOf(sub.Name, err)
	}
	return append(args[:2:2], clean...), nil
}

// usageOf gives err the exit code that the named subcommand has for a wrong flag.
func usageOf(subcommand string, err error) error {
	if subcommand == "chaos" {
		return chaoscmd.NoRun(err)
	}
	return exit.Usagef("%v", err)
}
