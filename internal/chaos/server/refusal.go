package server

import (
	"strings"
	"sync/atomic"

	"github.com/lilith/distlock/internal/chaos/proxy"
)

// A Refusal is the code of the error with which a server answers commands.
type Refusal string

// Refusals.
const (
	None     Refusal = ""
	ReadOnly Refusal = "READONLY"
	Loading  Refusal = "LOADING"
	OOM      Refusal = "OOM"
	Misconf  Refusal = "MISCONF"
	NoAuth   Refusal = "NOAUTH"
	NoPerm   Refusal = "NOPERM"
)

// Error replies of Redis 7.0.
const (
	readOnlyText = "READONLY You can't write against a read only replica."
	loadingText  = "LOADING Redis is loading the dataset in memory"
	oomText      = "OOM command not allowed when used memory > 'maxmemory'."
	misconfText  = "MISCONF Redis is configured to save RDB snapshots, but it's currently unable to persist to disk. " +
		"Commands that may modify the data set are disabled, because this instance is configured to report errors " +
		"during writes if RDB snapshotting fails (stop-writes-on-bgsave-error option). " +
		"Please check the Redis logs for details about the RDB error."
	noAuthText    = "NOAUTH Authentication required."
	noAuthHello   = "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time"
	wrongPassText = "WRONGPASS invalid username-password pair or user is disabled."
	noScriptText  = "NOSCRIPT No matching script. Please use EVAL."
	noPermText    = "NOPERM this user has no permissions to run the '%s' command"
)

// writeCommands has the commands that change data. The value is true for those that need memory.
var writeCommands = func() map[string]bool {
	all := make(map[string]bool)
	for name := range strings.FieldsSeq("APPEND BITFIELD BITOP COPY DECR DECRBY GEOADD GEORADIUS GEOSEARCHSTORE " +
		"GETSET HINCRBY HINCRBYFLOAT HMSET HSET HSETEX HSETNX INCR INCRBY INCRBYFLOAT LINSERT LMOVE LPUSH LPUSHX LSET " +
		"MSET MSETEX MSETNX PFADD PFMERGE PSETEX RESTORE RPOPLPUSH RPUSH RPUSHX SADD SDIFFSTORE SET SETBIT SETEX " +
		"SETNX SETRANGE SINTERSTORE SORT SUNIONSTORE XADD XCLAIM XAUTOCLAIM XGROUP ZADD ZINCRBY ZINTERSTORE " +
		"ZDIFFSTORE ZRANGESTORE ZUNIONSTORE BLMOVE BRPOPLPUSH") {
		all[name] = true
	}
	for name := range strings.FieldsSeq("BLPOP BRPOP BLMPOP BZPOPMAX BZPOPMIN BZMPOP DEL EXPIRE EXPIREAT FLUSHALL " +
		"FLUSHDB GETDEL GETEX HDEL HEXPIRE HPEXPIRE HEXPIREAT HPEXPIREAT HPERSIST HGETDEL LMPOP LPOP LREM LTRIM " +
		"MIGRATE MOVE PERSIST PEXPIRE PEXPIREAT RENAME RENAMENX RPOP SMOVE SPOP SREM SWAPDB UNLINK XACK XDEL XTRIM " +
		"XREADGROUP XSETID ZMPOP ZPOPMAX ZPOPMIN ZREM ZREMRANGEBYLEX ZREMRANGEBYRANK ZREMRANGEBYSCORE") {
		all[name] = false
	}
	return all
}()

// refusesWrites returns the error of a server in the condition c for a command that changes data,
// or "" if the server executes it.
func refusesWrites(c Refusal, name string) string {
	takesMemory, isWrite := writeCommands[name]
	switch {
	case c == ReadOnly && isWrite:
		return readOnlyText
	case c == Misconf && isWrite:
		return misconfText
	case c == OOM && isWrite && takesMemory:
		return oomText
	}
	return ""
}

func isScript(name string) bool {
	switch name {
	case "EVAL", "EVALSHA", "EVAL_RO", "EVALSHA_RO", "FCALL", "FCALL_RO":
		return true
	}
	return false
}

// answers returns the function with which a proxy replies for a server in the condition c. The
// proxy does not know which scripts write, so it refuses all scripts if the server refuses writes.
func answers(c Refusal) func(command string) string {
	if c == None {
		return nil
	}
	return func(name string) string {
		if text := answer(c, name); text != "" {
			return "-" + text + "\r\n"
		}
		return ""
	}
}

func answer(c Refusal, name string) string {
	switch c {
	case Loading:
		if !proxy.IsHandshake(name) {
			return loadingText
		}
	case NoAuth:
		switch name {
		case "QUIT":
			return ""
		case "HELLO":
			return noAuthHello
		case "AUTH":
			return wrongPassText
		}
		return noAuthText
	case NoPerm:
		if isScript(name) || name == "SCRIPT" {
			return strings.Replace(noPermText, "%s", strings.ToLower(name), 1)
		}
	case ReadOnly, OOM, Misconf:
		if isScript(name) {
			name = "SET"
		}
		return refusesWrites(c, name)
	case None:
	}
	return ""
}

// WithoutScripts returns the function with which a proxy imitates a server whose script cache was
// flushed: it refuses each script by its hash until a client sends one in full.
func WithoutScripts() func(command string) string {
	var loaded atomic.Bool
	return func(name string) string {
		if name == "EVAL" || name == "SCRIPT" {
			loaded.Store(true)
		}
		if name != "EVALSHA" || loaded.Load() {
			return ""
		}
		return "-" + noScriptText + "\r\n"
	}
}
