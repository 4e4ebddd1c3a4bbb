package main

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock/cmd/distlock/internal/exit"
)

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
	if meant := meantCommand(root, strings.ToLower(name)); meant != "" {
		text += fmt.Sprintf("; did you mean %q?", meant)
	}
	return exit.Usagef("%s; see distlock --help", text)
}

// synonyms has the names that other tools give to the commands.
var synonyms = map[string]string{
	"lock": "run", "acquire": "run", "exec": "run",
	"unlock": "release", "delete": "release", "del": "release", "rm": "release",
	"inspect": "status", "info": "status", "show": "status", "stat": "status",
	"ls": "list", "locks": "list",
}

// meantCommand returns the command that name is a synonym or a mistyping of, or "". The nearest name is
// not good enough: that of "lock" is "check", which exits with 0 and runs no job.
func meantCommand(root *cli.Command, name string) string {
	for _, sub := range root.Commands {
		if !sub.Hidden && isSlip(name, sub.Name) {
			return sub.Name
		}
	}
	for _, topic := range helpTopics() {
		if len(name) > 3 && strings.HasPrefix(topic.Name, name) {
			return "help " + topic.Name
		}
	}
	return synonyms[name]
}

// isSlip reports whether a and b differ by at most one letter that is wrong or missing, or by two
// neighbours that have changed places.
func isSlip(a, b string) bool {
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	return len(a) <= 1 && len(b) <= 1 || len(a) == 2 && b == a[1:]+a[:1]
}

// hostAfterH returns an error for the "-h HOST" of redis-cli. The parser would print the help and exit
// with 0, as after a job that has run.
func hostAfterH(root *cli.Command, args []string) error {
	i := slices.Index(args, "-h")
	if i < 0 || i+1 == len(args) || strings.HasPrefix(args[i+1], "-") || root.Command(args[i+1]) != nil {
		return nil
	}
	return exit.Usagef("-h shows the help, and takes no value: name a server with --node HOST:PORT")
}

// noCommand runs if the arguments name no command of distlock.
func noCommand(_ context.Context, cmd *cli.Command) error {
	if cmd.Args().Present() { // not repeated: it may be a URL with a password
		return exit.Usagef("the first argument must name a command of distlock; see distlock --help")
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
var unknownFlag = regexp.MustCompile(`(?s)^flag provided but not defined: -([A-Z]$|[a-z-]*)(.*)$`)

// timeoutIsNoWait is for users of flock, whose --timeout limits the wait for the lock.
const timeoutIsNoWait = "--timeout ends the program once it has run for that long; to limit the wait for the lock, use --wait"

// onUsageError converts an error of the flag parser.
func onUsageError(_ context.Context, cmd *cli.Command, err error, _ bool) error {
	text := err.Error()
	invalid, unknown := invalidValue.FindStringSubmatch(text), unknownFlag.FindStringSubmatch(text)
	switch {
	case invalid != nil:
		text = whyInvalid(invalid[1], text)
	case unknown == nil:
	case unknown[2] == "" && cmd.Root() == cmd:
		text = "there is no flag " + flagName(unknown[1]) + " before a command: name the command first, then its flags"
	case unknown[2] == "":
		text = "there is no flag " + flagName(unknown[1])
	case strings.HasPrefix(unknown[2], " "):
		text = "a flag and its value are one argument: look for quotation marks around both"
	default:
		text = "an argument begins with a dash, but is no flag"
	}
	text += "; see " + cmd.FullName() + " --help"
	if invalid != nil && invalid[1] == "timeout" {
		text += "\n" + timeoutIsNoWait
	}
	return exit.Usagef("%s", text)
}

// flagName returns name with the dashes that it was most likely typed with.
func flagName(name string) string {
	if len(name) == 1 {
		return "-" + name
	}
	return "--" + name
}

// whyInvalid explains the parser's error about the value of a flag.
func whyInvalid(flag, parserError string) string {
	text := "the value of --" + flag + " cannot be read"
	switch {
	case strings.HasSuffix(parserError, "can't duplicate this flag"):
		return "--" + flag + " is given twice: it takes one value"
	case strings.Contains(parserError, "duration"):
		return text + " (a duration has a unit, as in 500ms, 30s, 15m, 1h30m or 7d)"
	}
	return text
}
