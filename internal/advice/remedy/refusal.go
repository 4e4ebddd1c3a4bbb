package remedy

import (
	"cmp"
	"errors"
	"regexp"
	"strconv"
	"strings"

	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/transport"
)

// This file explains a command that a server has renamed, lacks, or forbids in scripts. acl.go explains permissions.

var (
	refusedInScript = regexp.MustCompile(`(?i)not allowed from script|command called from (Lua )?script|not supported for scripts`)
	refusedCommand  = regexp.MustCompile(`(?i)(unknown|unsupported) command|command .*not (allowed|available|support)`)
	namedCommand    = regexp.MustCompile("(?i)command[a-z: ]*['`\"](\\w+)['`\"]")
	failedLine      = regexp.MustCompile(`user_script: ?(\d+)`)
	calledCommand   = regexp.MustCompile(`redis\.call\('(\w+)'`)
)

// A scriptError is the refusal of a command that a script has called. It has the server's own text.
type scriptError struct {
	error
	command   string // "" if it is not known
	isGuarded bool   // the Locker has a failover guard
}

func (e scriptError) Unwrap() error { return e.error }

// InScript returns the error of the script with that source, marked with what [For] needs to explain a refused command.
// Redis does not name the command, but the line that calls it. So no line of a script may call two different ones.
func InScript(err error, source string, hasFailoverGuard bool) error {
	if !IsRefusedCommand(err) {
		return err
	}
	marked := scriptError{error: err, isGuarded: hasFailoverGuard}
	number, _ := strconv.Atoi(submatch(failedLine, err.Error()))
	for line := range strings.Lines(source) {
		if number--; number == 0 {
			marked.command = submatch(calledCommand, line)
		}
	}
	return marked
}

// IsRefusedCommand reports whether err says that the server does not offer a command, whatever the user's permissions.
func IsRefusedCommand(err error) bool {
	if !transport.IsAnswer(err) {
		return false
	}
	_, bare := Split(err)
	return refusedInScript.MatchString(bare.Error()) || refusedCommand.MatchString(bare.Error())
}

// AllowCommand is the remedy that all refused commands share.
const AllowCommand = "allow it (see rename-command in the server's configuration), or use another server"

var (
	withoutFencing = wording.Messagef("if nothing checks fencing tokens, set %s", wording.NoFencing)
	withoutGuard   = wording.Messagef("%s; set %s to the number of replicas; %s", persist, wording.MinReplicas, leaveGuardOut)

	withoutRestartGuard = wording.Messagef("%s; %s", persist, leaveGuardOut)
	leaveGuardOut       = wording.Messagef("wait for the longest TTL; and only then leave the guard out")
)

const persist = "turn on appendonly and appendfsync always while the server runs"

// neededBy says what fails without a command, for those that have no remedy of their own.
var neededBy = map[string]string{
	"GET": "all locks", "SET": "all locks", "DEL": "all locks", "EXISTS": "all locks", "PTTL": "all locks", "PEXPIRE": "all locks",
	"ZADD": "readers and notifications", "ZREM": "readers and notifications", "ZRANGE": "readers, notifications and listings",
	"ZSCORE": "readers", "PUBLISH": "notifications", "SCAN": "listings",
}

// RefusedCommand returns the name of the command that err refuses, or "" if that is not known.
func RefusedCommand(err error) string {
	if !IsRefusedCommand(err) {
		return ""
	}
	_, bare := Split(err)
	inScript, _ := errors.AsType[scriptError](bare)
	return cmp.Or(strings.ToUpper(submatch(namedCommand, bare.Error())), inScript.command)
}

// refusalRemedy returns the remedy for a refused command, or the zero Remedy for any other error.
func refusalRemedy(err error) Remedy {
	inScript, _ := errors.AsType[scriptError](err)
	switch command := RefusedCommand(err); {
	case command == "TIME" && inScript.isGuarded:
		return say("the failover guard and fencing tokens need TIME in scripts, which this server refuses: %s. "+
			"To do without it, %s. Also, %s", AllowCommand, withoutGuard, withoutFencing)
	case command == "TIME":
		return say("fencing tokens need TIME in scripts, which this server refuses: %s. Otherwise %s", withoutFencing, AllowCommand)
	case command == "INFO" && inScript.error != nil && !inScript.isGuarded:
		return say("%s needs INFO in scripts, which this server refuses: %s. To do without it, %s",
			wording.RestartGuard, AllowCommand, withoutRestartGuard)
	case command == "INFO":
		return say("%s and %s need INFO in scripts, which this server refuses: %s. To do without it, %s",
			wording.RestartGuard, wording.FailoverGuard, AllowCommand, withoutGuard)
	case neededBy[command] != "":
		return say("%s need the command %s, which this server refuses: %s", neededBy[command], command, AllowCommand)
	case refusedInScript.MatchString(err.Error()):
		return say("the server refuses a command of a script, most likely TIME or INFO: %s. Fencing tokens need TIME: %s. "+
			"%s and %s need INFO in scripts. To do without it, %s",
			AllowCommand, withoutFencing, wording.RestartGuard, wording.FailoverGuard, withoutGuard)
	}
	return Remedy{}
}
