package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock"
)

// Exit codes of distlock itself. Where possible they are from sysexits(3), which few programs use,
// so they can rarely be confused with those of the command.
const (
	exitFalse       = 1   // demo: a claim was false; run: the command's code was that of --held-code
	exitUsage       = 64  // EX_USAGE
	exitUnavailable = 69  // EX_UNAVAILABLE: too few nodes answered, or they rejected the request
	exitInternal    = 70  // EX_SOFTWARE
	exitHeld        = 75  // EX_TEMPFAIL: try again later
	exitLost        = 79  // the first code after those of sysexits
	exitCannotRun   = 126 // as in a shell
	exitNotFound    = 127 // as in a shell
	exitSignal      = 128 // plus the number of the signal, as in a shell
)

// distlockCodes are the codes below exitCannotRun that distlock run chooses itself.
var distlockCodes = []int{exitUsage, exitUnavailable, exitInternal, exitHeld, exitLost}

// exitCodes is the part of the help that lists them.
const exitCodes = `Exit codes:
   the command's own, or 128+N if signal N ended it
   64   usage: a flag is missing or wrong
   69   unavailable: too few servers answered, or they rejected the request
   70   internal error
   75   held: another owner has the key; --held-code changes it
   79   lost: the lease was lost while the command ran; replaces the command's own code
   126  the command cannot be run, or needs a terminal that another job has
   127  the command was not found
   128+N  signal N arrived before the command was started`

// An exitError is an error with the program's exit code. If the text is empty, nothing is printed.
type exitError struct {
	code int
	text string
}

func (e *exitError) Error() string { return e.text }

func usageError(format string, args ...any) error {
	return &exitError{exitUsage, fmt.Sprintf(format, args...)}
}

// invalidValue matches the flag parser's error for an invalid value. The value may be a URL with a
// password, so it is not repeated.
var invalidValue = regexp.MustCompile(`(?s)^invalid value .* for flag -([\w-]+): .*$`)

// onUsageError converts an error of the flag parser.
func onUsageError(_ context.Context, cmd *cli.Command, err error, _ bool) error {
	replacement := "the value of --$1 cannot be read"
	switch text := err.Error(); {
	case strings.HasSuffix(text, "can't duplicate this flag"):
		replacement = "--$1 is given twice: it takes one value"
	case strings.Contains(text, "duration"):
		replacement += " (a duration is written as 30s or 500ms)"
	}
	text := invalidValue.ReplaceAllString(err.Error(), replacement)
	// The parser writes "-ttl" instead of "--ttl".
	text = strings.Replace(text, "not defined: -", "not defined: --", 1)
	return usageError("%s; see %s --help", text, cmd.FullName())
}

// flagNames replaces the names of the library's fields by those of flags.
var flagNames = strings.NewReplacer(
	"distlock: invalid argument: ", "",
	"Config.NodeTimeout", "--node-timeout",
	"Config.TTL", "--ttl",
	"Config.RestartGuard", "--restart-guard",
	"Config.MinReplicas", "--min-replicas",
	"ReadTimeout", "read_timeout",
	"DialTimeout", "dial_timeout",
	"Config.Owner", "--owner",
	"set Username and Password of the client", "write them into its URL",
	"check Username and Password of the client", "check the user and the password in its URL",
	"check the Password of the client", "check the password in its URL",
	"use redis.NewClusterClient", "use --cluster",
	"redis.NewFailoverClient", "--sentinel",
	"redis.NewClient", "--node",
	"another key or Config.KeyPrefix", "another --key",
	"Config.KeyPrefix", "--key",
	"set Config.NoWakeups", "accept polling",
	"the client's SentinelAddrs, MasterName, SentinelUsername, SentinelPassword",
	"the URL's addresses, master_name, user, password",
	"MasterName", "master_name",
)

// lockError adds the exit code to an error of the library.
func lockError(err error) error {
	code := exitUnavailable // also if the wait ended before a request was sent
	switch {
	case err == nil:
		return nil
	case errors.Is(err, distlock.ErrInvalidArgument):
		return usageError("%s", flagNames.Replace(err.Error()))
	case errors.Is(err, distlock.ErrLost):
		code = exitLost
	case errors.Is(err, distlock.ErrHeld):
		code = exitHeld
	}
	text := flagNames.Replace(err.Error())
	if code != exitHeld {
		text += advice(text)
	}
	return &exitError{code, text}
}

// remedies has advice for errors of servers and clients.
var remedies = []struct{ problem, remedy string }{
	{"MOVED ", "the server belongs to a Redis Cluster: use --cluster instead of --node"},
	{"CROSSSLOT ", "the server belongs to a Redis Cluster: use --cluster instead of --node"},
	{"cluster support disabled", "the server belongs to no Redis Cluster: use --node instead of --cluster"},
	{"CLUSTERDOWN ", "the Redis Cluster does not serve this key: see redis-cli --cluster check; use --cluster to follow its masters"},
	{"unknown command 'sentinel'", "--sentinel names a Redis server: name a Sentinel, which usually has port 26379"},
	{"all sentinels", "check the address and the master_name in the URL of --sentinel"},
	{"READONLY ", "the server is a replica: name the master by --node, or find it by --sentinel"},
	{"NOAUTH ", "the server wants a password: write it into the URL, before the host, or for --sentinel as password=..."},
	{"WRONGPASS ", "the server does not know the user and password in the URL"},
	{"x509: ", "the server's certificate is not valid for the URL: use the name in it"},
	{"no answer within", "if the server is slow or far away, use a longer --node-timeout"},
	{"deadline exceeded", "if the server is slow or far away, use a longer --node-timeout"},
	{"i/o timeout", "if the server is slow or far away, use a longer --node-timeout"},
}

// advice returns a line of advice for an error, or "".
func advice(text string) string {
	for _, r := range remedies {
		if strings.Contains(text, r.problem) {
			return "\n" + r.remedy
		}
	}
	return ""
}

func codeOf(err error) int {
	var exit *exitError
	var parser cli.ExitCoder
	switch {
	case err == nil:
		return 0
	case errors.As(err, &exit):
		return exit.code
	case errors.As(err, &parser): // an argument after --help
		return exitUsage
	default:
		return exitInternal
	}
}

// credentials matches the part of a URL between the scheme and the host. It ends at the last "@",
// because users forget to encode characters of a password.
var credentials = regexp.MustCompile(`(?s)://.*@`)

// printMessage writes a message of distlock, with a prefix on each line. Messages do not quote
// URLs. As a precaution, credentials are removed.
func printMessage(w io.Writer, text string) {
	if text == "" {
		return
	}
	text = strings.TrimPrefix(credentials.ReplaceAllString(text, "://***@"), "distlock: ")
	text = printable(strings.ReplaceAll(text, "\t", "  "))
	_, _ = fmt.Fprintf(w, "distlock: %s\n", strings.ReplaceAll(text, "\n", "\ndistlock: "))
}
