package node_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/test/redistest"
)

// newMockNode returns a node whose server answers each script with the result of answer. It does not know
// other commands, like Redis 5 with HELLO.
func newMockNode(t *testing.T, answer func(request []string) string) *node.Node {
	t.Helper()
	addr := redistest.NewMock(t, func(request []string) string {
		if redistest.IsScript(request) {
			return answer(request)
		}
		return "-ERR unknown command\r\n"
	})
	return newNode(t, redistest.NewClient(t, addr))
}

// permanent has errors for which a retry is useless, as several servers word them.
var permanent = []string{
	// Redis 5
	"NOAUTH Authentication required.",
	"ERR unknown command `EVALSHA`, with args beginning with: `6b1b`, `2`, ",
	"ERR Protocol error: unauthenticated multibulk length",
	// Redis 6 adds a prefix to an error inside a script.
	"NOPERM this user has no permissions to run the 'evalsha' command or its subcommand",
	"NOPERM this user has no permissions to access one of the keys used as arguments",
	"ERR Error running script (call to f_6b1b): @user_script:12: @user_script: 12: The user executing the script can't run this command or subcommand",
	"ERR Error running script (call to f_6b1b): @user_script:12: -NOPERM this user has no permissions",
	"ERR Error running script (call to f_6b1b): @user_script:12: WRONGTYPE Operation against a key holding the wrong kind of value",
	// Redis 7
	"WRONGPASS invalid username-password pair or user is disabled.",
	"WRONGTYPE Operation against a key holding the wrong kind of value script: 6b1b, on @user_script:12.",
	"ERR The user executing the script can't run this command or subcommand script: 6b1b, on @user_script:12.",
	// Redis 7.2, Redis 8 and Valkey
	"ERR ACL failure in script: User app has no permissions to run the 'get' command script: 6b1b, on @user_script:12.",
	"ERR ACL failure in script: No permissions to access a key script: 6b1b, on @user_script:12.",
	// Others
	"DENIED Redis is running in protected mode because protected mode is enabled and no password is set for the default user.",
	"MOVED 1234 127.0.0.1:7001",
	"ERR DB index is out of range",
	"ERR unsupported command 'evalsha'",
	"ERR This Redis command is not allowed from script: BUSYGROUP",
	"ERR BUSYGROUP Consumer Group name already exists",
	"ERR CROSSSLOT Keys in request don't hash to the same slot",
	"ERR bad lua script for redis cluster, all the keys that the script uses should be passed using the KEYS array",
	"NOWRITE You can't write against a non-write redis",
	"ERR max requests limit exceeded.",
	"ERR Loading of scripts is disabled",
}

// passing has temporary errors.
var passing = []string{
	// Redis 5
	"LOADING Redis is loading the dataset in memory",
	"READONLY You can't write against a read only slave.",
	"MASTERDOWN Link with MASTER is down and slave-serve-stale-data is set to 'no'.",
	"NOREPLICAS Not enough good slaves to write.",
	"ERR max number of clients reached",
	// Redis 6
	"READONLY You can't write against a read only replica.",
	"ERR Error running script (call to f_6b1b): @user_script:12: @user_script: 12: -READONLY You can't write against a read only replica.",
	"ERR Error running script (call to f_6b1b): @user_script:12: @user_script: 12: -OOM command not allowed when used memory > 'maxmemory'.",
	"ERR Error running script (call to f_6b1b): @user_script:12: @user_script: 12: -MISCONF Redis is configured to save RDB snapshots, but it's currently unable to persist to disk.",
	// Redis 7 and later, and Valkey
	"READONLY You can't write against a read only replica. script: 6b1b, on @user_script:12.",
	"OOM command not allowed when used memory > 'maxmemory'. script: 6b1b, on @user_script:12.",
	"BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.",
	"BUSY Valkey is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.",
	"MISCONF Errors writing to the AOF file: No space left on device",
	"TRYAGAIN Multiple keys request during rehashing of slot",
	"ERR Attempted to access a non local key in a cluster node", // Valkey 9
	"ERR Script attempted to access a non local key in a cluster node script: 4e6d8fc8, on @user_script:9.",
	"ERR Error running script (call to f_4e6d8fc8): @user_script:9: Lua script attempted to access a non local key in a cluster node",
	"CLUSTERDOWN Hash slot not served",
	"ASK 1234 127.0.0.1:7001",
	// Services and other servers put a code behind ERR.
	"ERR READONLY you can't write against a read only instance",
	"ERR READONLY You can't write against a read only instance.",
	"ERR LOADING Redis is loading the dataset in memory",
	"ERR OOM command not allowed when used memory > 'maxmemory'",
	"ERR -CLUSTERDOWN The cluster is unavailable",
	"ERR readonly You can't write against a read only instance",
	"ERR Redis is loading the dataset in memory",
	"ERR running script (call to f_6b1b): READONLY You can't write against a read only slave.",
	"ERR Error running script (call to 6b1b): @user_script:2: -ERR MASTERDOWN Link with MASTER is down",
}

func TestOnlyErrorsThatAPauseCannotFixAreRejected(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		n := newMockNode(t, func(request []string) string { return "-" + request[3] + "\r\n" })
		for rejected, messages := range map[bool][]string{true: permanent, false: passing} {
			for _, message := range messages {
				for name, call := range calls {
					req := request("mine")
					req.Key = message
					r := start(n, call(req))
					require.Equal(t, backend.Unreachable, r.Outcome, "%s: %s", name, message)
					require.Equal(t, rejected, r.Rejected, "%s: %s", name, message)
					require.ErrorContains(t, r.Err, message, name)
					require.False(t, r.MaySet, "%s: %s: the node has answered", name, message)
				}
			}
		}
	})
}

func TestErrorsContainARemedy(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		n := newMockNode(t, func(request []string) string { return "-" + request[3] + "\r\n" })
		for message, remedy := range map[string]string{
			"MOVED 1234 127.0.0.1:7001":             "use redis.NewClusterClient",
			"ERR unknown command 'EVALSHA'":         "enable EVAL",
			"ERR INFO is not supported for scripts": "leave the guard out",
			"ERR NOAUTH Authentication required":    "needs a password",

			"ERR bad lua script for redis cluster, first parameter of redis.call/redis.pcall must be a literal": "script_check_enable",
			"ERR command 'TIME' not support for your account":                                                   "NoFencing",
			"ERR client ip is not in whitelist":                                                                 "allowed addresses",
			"ERR eval/evalsha command keys must in same slot":                                                   "hash tag",
			"ERR Invalid password":                                                                              "check the Password",
			"ERR illegal address":                                                                               "allowed addresses",
			"NOWRITE You can't write against a non-write redis":                                                 "account",
			"ERR max daily request limit exceeded":                                                              "quota",
			"ERR DB capacity quota exceeded":                                                                    "raise it",
		} {
			req := request("mine")
			req.Key = message
			require.ErrorContains(t, n.Do(background, node.Acquire(req)).Err, remedy)
		}
	})
}

// An answer that no script gives may come from a proxy or another program's mock.
func TestAnUnexpectedAnswerIsNoVote(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		n := newMockNode(t, func(request []string) string { return request[3] })
		for name, answer := range map[string]string{
			"a string":                  "$7\r\ngranted\r\n",
			"a status":                  "+OK\r\n",
			"no value":                  "$-1\r\n",
			"an empty array":            "*0\r\n",
			"an array of a number":      "*1\r\n:1\r\n",
			"an unknown word":           "*2\r\n$5\r\nmaybe\r\n:1\r\n",
			"a grant without a counter": "*1\r\n$7\r\ngranted\r\n",
			"a grant with a word":       "*2\r\n$7\r\ngranted\r\n$1\r\n1\r\n",
			"a refusal without a PTTL":  "*1\r\n$7\r\nrefused\r\n",
			"a refusal with a word":     "*2\r\n$7\r\nrefused\r\n$1\r\n5\r\n",
			"a hand-over with one half": "*1\r\n:1\r\n",
			"an array with an error":    "*1\r\n-ERR failed\r\n",
		} {
			for call, newCall := range calls {
				req := request("mine")
				req.Key = answer
				r := start(n, newCall(req))
				require.Equal(t, backend.Unreachable, r.Outcome, "%s: %s", call, name)
				require.Error(t, r.Err, "%s: %s", call, name)
			}
			req := request("mine")
			req.Key = answer
			require.Equal(t, backend.Unreachable, start(n, handOver(req, request("next"))).Released.Outcome, "hand-over: %s", name)
		}
	})
}
