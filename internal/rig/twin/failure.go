package twin

import (
	"errors"
	"slices"
	"strings"
)

// An Error is an error reply of the node. It implements redis.Error, as error replies of go-redis do.
type Error string

func (e Error) Error() string { return string(e) }

// RedisError implements redis.Error.
func (Error) RedisError() {}

// ErrDown is returned by a node that has crashed.
var ErrDown = errors.New("twin: the node is down")

const (
	errNoScript  Error = "NOSCRIPT No matching script. Please use EVAL."
	errWrongType Error = "WRONGTYPE Operation against a key holding the wrong kind of value"
	errNoInteger Error = "ERR value is not an integer or out of range"
	errSyntax    Error = "ERR syntax error"
)

// A Failure makes a node refuse some commands with an error of Redis 7.0.
type Failure struct {
	// Text is the error. {command} in it stands for the command's name.
	Text  string
	Stops Stops

	// Long, if not empty, is the error for a command of more than ten words.
	Long string

	// Commands are the refused commands in lower case, or nil for all. A refused command is not
	// examined: EVALSHA of an unknown script does not return NOSCRIPT.
	Commands []string
}

// Stops determines which commands a [Failure] refuses.
type Stops uint8

// Within a script, Writes and Growth refuse a command and do not undo earlier ones.
const (
	ByName Stops = iota // those of Failure.Commands, but none within scripts
	Writes              // commands that write, even if they would change nothing
	Growth              // SET, HSET and ZADD; in a script only before the first write
)

// Common failures of Redis. Unlike a Node, Redis also refuses PING if it is Misconfigured, and
// replies to INFO and TIME while it is Loading.
var (
	Loading         = &Failure{Text: "LOADING Redis is loading the dataset in memory"}
	Unauthenticated = &Failure{
		Text: "NOAUTH Authentication required.",
		Long: "ERR Protocol error: unauthenticated multibulk length",
	}
	NoPermission = &Failure{
		Text:     "NOPERM this user has no permissions to run the '{command}' command",
		Commands: []string{"eval", "evalsha"},
	}
	NoKeyPermission = &Failure{
		Text: "NOPERM this user has no permissions to access one of the keys used as arguments",
		Commands: []string{
			"eval", "evalsha", "get", "set", "del", "exists", "pttl", "pexpire", "hset", "type",
			"zadd", "zrange", "zrem", "zremrangebyscore", "zscore",
		},
	}
	ReadOnly      = &Failure{Text: "READONLY You can't write against a read only replica.", Stops: Writes}
	Misconfigured = &Failure{
		Text: "MISCONF Redis is configured to save RDB snapshots, but it's currently unable to persist to disk. " +
			"Commands that may modify the data set are disabled, because this instance is configured to report errors " +
			"during writes if RDB snapshotting fails (stop-writes-on-bgsave-error option). " +
			"Please check the Redis logs for details about the RDB error.",
		Stops: Writes,
	}
	OutOfMemory = &Failure{Text: "OOM command not allowed when used memory > 'maxmemory'.", Stops: Growth}
)

// Fail makes the node fail with f until the next call of Fail, over restarts too. nil ends a failure.
func (n *Node) Fail(f *Failure) { n.failure = f }

// FailWith makes the node refuse the commands, or all if none is named, with an error of this text.
func (n *Node) FailWith(text string, commands ...string) {
	n.failure = &Failure{Text: text, Commands: commands}
}

// A demand is what a command needs from its node.
type demand uint8

const (
	reads  demand = iota
	writes        // but needs no memory
	grows         // writes and needs memory
)

// refuses returns the error for a command, or "" if it is allowed. wrote is true if a
// command that writes was allowed earlier in the script.
func (f *Failure) refuses(command string, d demand, wrote bool) string {
	var refused bool
	switch {
	case f == nil:
	case f.Stops == Writes:
		refused = d != reads
	case f.Stops == Growth:
		refused = d == grows && !wrote
	default:
		refused = f.Commands == nil || slices.Contains(f.Commands, command)
	}
	if !refused {
		return ""
	}
	return strings.ReplaceAll(f.Text, "{command}", command)
}
