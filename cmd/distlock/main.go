// Command distlock runs a command while it holds a lock on Redis, shows the state of
// a lock, and demonstrates and tests the library.
//
//	distlock run --node redis://10.0.0.1 --key nightly-report -- ./report --full
//
// runs ./report on one machine at a time, however many machines start it. One --node
// is a lock on one Redis server; several are a quorum of independent servers. If the
// lease is lost, the command is terminated. `distlock run --help` lists the exit codes.
//
// Go programs can use the library, which can do all that this command does.
//
// Limits: a command may still run when the next holder starts if it or distlock is paused
// for longer than the lease, if the key is deleted, or if it needs more than a third of --ttl
// to end. A resource that must not be written then has to check DISTLOCK_FENCING_TOKEN.
package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9/logging"
	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/cmd/distlock/internal/chaoscmd"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/cmd/distlock/internal/input"
	"github.com/lilith/distlock/cmd/distlock/internal/output"
	"github.com/lilith/distlock/cmd/distlock/internal/supervise"
)

func main() {
	supervise.RunWatchdog() // in the watchdog process it does not return
	chaos.Worker()          // in a client process of a chaos run it does not return
	os.Exit(execute(os.Args, os.Stdout, os.Stderr))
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
	root.Writer, root.ErrWriter = stdout, stderr
	err := unknownCommand(root, args)
	if err == nil {
		args, err = cleanArgs(root, args)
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

// subcommandHelp is the flag parser's help with the options before the description, which is longer
// than a screen for some subcommands.
const subcommandHelp = `NAME:
   {{template "helpNameTemplate" .}}

USAGE:
   {{template "usageTemplate" .}}

OPTIONS:{{template "visibleFlagTemplate" .}}{{if .Description}}

DESCRIPTION:
   {{template "descriptionTemplate" .}}{{end}}
`

func newRoot(command []string) *cli.Command {
	subcommands := []*cli.Command{
		newRun(command), newStatus(), newList(), newCheck(), newRelease(), newDemo(), newChaos(), newCompletion(), newVersion(),
	}
	for _, sub := range subcommands {
		sub.CustomHelpTemplate = subcommandHelp
		sub.HideHelpCommand = true
		sub.DisableSliceFlagSeparator = true // the parser would split a password with a comma in it
		if sub.OnUsageError == nil {
			sub.OnUsageError = onUsageError
		}
	}
	return &cli.Command{
		Name:  "distlock",
		Usage: "run a command on one machine at a time, by a lock on Redis",
		UsageText: "distlock run --node URL [--node URL ...] --key KEY [options] -- COMMAND [ARG ...]\n" +
			"distlock status --node URL [--node URL ...] --key KEY [--json]\n" +
			"distlock list --node URL [--node URL ...] --prefix PREFIX [--json]\n" +
			"distlock check --node URL [--node URL ...] [--prefix PREFIX]\n" +
			"distlock release --node URL [--node URL ...] --key KEY --token TOKEN\n" +
			"distlock demo\n" +
			"distlock chaos [options]",
		Version:         version(),
		Commands:        subcommands,
		Action:          noCommand,
		OnUsageError:    onUsageError,
		ExitErrHandler:  func(context.Context, *cli.Command, error) {}, // execute exits
		HideHelpCommand: true,
	}
}

// unknownCommand returns an error for a misspelt command. Otherwise the parser would complain about
// its flags. An argument that may have a secret is left to noCommand.
func unknownCommand(root *cli.Command, args []string) error {
	if len(args) < 2 {
		return nil
	}
	name := args[1]
	if name == "" || strings.HasPrefix(name, "-") || strings.ContainsAny(name, ":@=") || root.Command(name) != nil {
		return nil
	}
	text := fmt.Sprintf("there is no command %q", name)
	if similar := cli.SuggestCommand(root.Commands, name); root.Command(similar) != nil {
		text += fmt.Sprintf("; did you mean %q?", similar)
	}
	return exit.Usagef("%s; see distlock --help", text)
}

// cleanArgs applies [input.Clean] to the arguments of the subcommand.
func cleanArgs(root *cli.Command, args []string) ([]string, error) {
	if len(args) < 2 || root.Command(args[1]) == nil {
		return args, nil
	}
	sub := root.Command(args[1])
	clean, err := input.Clean(args[2:], sub.Flags)
	switch {
	case err != nil && sub.Name == "chaos":
		return nil, chaoscmd.NoRun(err)
	case err != nil:
		return nil, exit.Usagef("%v", err)
	}
	return append(args[:2:2], clean...), nil
}

// noCommand runs if the arguments name no command of distlock.
func noCommand(_ context.Context, cmd *cli.Command) error {
	if cmd.Args().Present() { // not repeated: it may be a URL with a password
		return exit.Usagef("the first argument must name a command of distlock, such as run; see distlock --help")
	}
	cmd.Writer = cmd.ErrWriter
	if err := cli.ShowRootCommandHelp(cmd); err != nil {
		return err
	}
	return exit.Usagef("the command is missing: name a command of distlock, such as run")
}

// invalidValue matches the flag parser's error for an invalid value. The value may be a URL with a
// password, so it is not repeated.
var invalidValue = regexp.MustCompile(`(?s)^invalid value .* for flag -([\w-]+): .*$`)

// unknownFlag matches the flag parser's error for an unknown flag. The second group is what cannot be a
// part of a flag's name.
var unknownFlag = regexp.MustCompile(`(?s)^flag provided but not defined: -([a-z-]*)(.*)$`)

// onUsageError converts an error of the flag parser.
func onUsageError(_ context.Context, cmd *cli.Command, err error, _ bool) error {
	replacement := "the value of --$1 cannot be read"
	switch text := err.Error(); {
	case strings.HasSuffix(text, "can't duplicate this flag"):
		replacement = "--$1 is given twice: it takes one value"
	case strings.Contains(text, "duration"):
		replacement += " (a duration has a unit, as in 500ms, 30s, 15m, 1h30m or 7d)"
	}
	text := invalidValue.ReplaceAllString(err.Error(), replacement)
	switch match := unknownFlag.FindStringSubmatch(text); {
	case match == nil:
	case match[2] == "":
		text = "there is no flag --" + match[1]
	case strings.HasPrefix(match[2], " "):
		text = "a flag and its value are one argument: look for quotation marks around both"
	default:
		text = "an argument begins with a dash, but is no flag"
	}
	return exit.Usagef("%s; see %s --help", text, cmd.FullName())
}
