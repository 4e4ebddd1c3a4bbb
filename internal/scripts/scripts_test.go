package scripts_test

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
)

// TestScripts runs every scenario on miniredis, on redis-server, and on redis-server with the
// number format of Redis 7.2.4.
//
// Each call is made twice: by EVAL on a server that knows no script, then by EVALSHA. After each
// the keys must be as the scenario says, and no key may have lost its expiry.
func TestScripts(t *testing.T) {
	scenarios := slices.Concat(
		acquireScenarios, counterScenarios, longTTLScenarios(), guardScenarios, acceptScenarios, extendScenarios,
		confirmScenarios,
		releaseScenarios, notifyScenarios, handOverScenarios, enqueueScenarios, inspectScenarios, oneKeyScenarios,
		completeScenarios, contendScenarios, recognizeScenarios(),
	)
	onEachServer(t, func(t *testing.T, s server) {
		for _, scenario := range scenarios {
			if !scenario.redisOnly || s.isRedis {
				t.Run(scenario.name, func(t *testing.T) { scenario.run(t, s) })
			}
		}
	})
}

// A server runs the scripts, each behind the text in prelude.
type server struct {
	client  *redis.Client
	isRedis bool
	prelude string
}

// onEachServer runs a test on miniredis, and with the tag integration also on real servers.
func onEachServer(t *testing.T, test func(t *testing.T, s server)) {
	t.Run("miniredis", func(t *testing.T) {
		client := redis.NewClient(&redis.Options{Addr: miniredis.RunT(t).Addr()})
		t.Cleanup(func() { _ = client.Close() })
		test(t, server{client: client})
	})
	if !tier.Integration {
		return
	}
	t.Run("redis", func(t *testing.T) { test(t, server{client: redistest.Start(t).Client(), isRedis: true}) })
	t.Run("redis with the numbers of 7.2.4", func(t *testing.T) {
		test(t, server{client: redistest.Start(t).Client(), isRedis: true, prelude: exponents})
	})
}

// exponents makes redis.call pass numbers as Redis 7.2.0 to 7.2.4 do: in exponent form where they
// end in eight or more zeros.
const exponents = `local redis = (function(real)
  local function format(v)
    if type(v) ~= 'number' then return v end
    local text = string.format('%.0f', v)
    local digits, zeros = string.match(text, '^(%d-)(0*)$')
    if not digits or #zeros < 8 or digits == '' then return text end
    local rest = string.sub(digits, 2)
    return string.sub(digits, 1, 1) .. (rest ~= '' and '.' .. rest or '') .. 'e+' .. (#text - 1)
  end
  local function wrap(call)
    return function(...)
      local args = {...}
      for i = 1, #args do args[i] = format(args[i]) end
      return call(unpack(args))
    end
  end
  return setmetatable({call = wrap(real.call), pcall = wrap(real.pcall)}, {__index = real})
end)(redis)
`

// The lock of all scenarios, and the tokens of the caller, of another holder, and of the holder
// after a hand-over.
const (
	lock      = "report:2026-11"
	own       = "own/0b6e3a52-7c1d-4e8f-9a30-5b2c6d4e8f1a"
	other     = "91c4d7f0-3e5a-4b6c-8d7e-0f1a2b3c4d5e"
	successor = "5d1be3c9-successor"
)

var (
	fence   = scripts.FenceKey(lock)
	success = scripts.SuccessKey(lock)
	queue   = scripts.QueueKey(lock)

	waitingReaders = scripts.ReadersKey(lock)
	waitingWriters = scripts.WritersKey(lock)
)

// TTLs differ by far more than slack, which is the time that a scenario may take.
const (
	slack = time.Minute
	short = 10 * time.Minute
	long  = time.Hour
	week  = 7 * 24 * time.Hour

	noExpiry = time.Duration(-1)
)

// counterTTL returns how long a counter is kept after a lease of ttl began. Some scripts round the
// node's clock down to seconds.
func counterTTL(ttl time.Duration) time.Duration { return ttl + 4*time.Minute + time.Second }

// A scenario is one script call with the state of Redis before and after it.
type scenario struct {
	name       string
	given      []command
	subscribed []string // queue entries whose channels have a subscriber
	call       call
	want       outcome

	// again is the outcome of a second call. If nil, it is the same as the first, except that
	// a repeated acquisition answers {'again', counter}.
	again *outcome

	redisOnly bool // miniredis does not support it
}

type command []any

func set(key string, value any, ttl time.Duration) command {
	return command{"SET", key, value, "PX", ttl.Milliseconds()}
}

func setList(key string, ttl time.Duration) []command {
	return []command{{"RPUSH", key, "x"}, {"PEXPIRE", key, ttl.Milliseconds()}}
}

// A call runs a script. token is the one whose tombstone is checked afterwards.
type call struct {
	script *scripts.Script
	token  string
	keys   []string
	args   []any
}

// from returns c with more arguments, which begin at the given place.
func (c call) from(place int, args ...any) call {
	c.args = slices.Concat(c.args, slices.Repeat([]any{scripts.None}, place-1-len(c.args)), args)
	return c
}

// An outcome is the reply of a call, the message that it published, and the keys after it. The
// zero value of a key means that it does not exist.
type outcome struct {
	reply                         any
	message                       string // channel, space, payload; several with separator between them
	lock, fence, tombstone, queue content
	successorTombstone, success   content
}

// content is what a key holds.
type content struct {
	value any // of a string; members of a sorted set
	ttl   time.Duration
	kind  string // "" for a string
	ahead bool   // a counter that lasts longer than ttl, by its lead on the node's clock
}

func text(value any, ttl time.Duration) content { return content{value: value, ttl: ttl} }
func list(ttl time.Duration) content            { return content{ttl: ttl, kind: "list"} }

// Expected values that depend on the server or on the time.
type (
	within  time.Duration // a PTTL of this, less the time that the test has taken
	after   time.Duration // this in ms, plus the time that the test has taken
	now     struct{}      // the server's clock during the call, in µs
	runID   struct{}      // the server's run_id
	uptime  struct{}      // any uptime in seconds
	failed  string        // an error that begins with this
	members []string      // of a sorted set, in order
)

func refused(ttl time.Duration, token string) []any { return []any{"refused", within(ttl), token} }

func TestServersAnswerNOSCRIPTForAnUnknownScript(t *testing.T) {
	onEachServer(t, func(t *testing.T, s server) {
		err := s.client.EvalSha(context.Background(), scripts.Inspect.SHA(), []string{lock, fence}).Err()
		require.True(t, redis.HasErrorPrefix(err, "NOSCRIPT"), "%v", err)
	})
}

func TestScriptsWorkOnEachOthersKeys(t *testing.T) {
	onEachServer(t, func(t *testing.T, s server) {
		r := &runner{T: t, server: s}
		r.do(set(fence, 1, short)...)
		r.expect(2, acquire(own, short, 0))
		r.expect(refused(short, own), acquire(other, short, 0))
		r.expect(1, extend(own, long))
		r.expect(refused(long, own), extend(other, long))
		r.expect(1, accept(own, 9))
		r.expect([]any{own, within(long), 9, -1}, inspect)
		r.expect(refused(long, own), release(other, scripts.BuryAlways))
		r.expect(1, release(own, scripts.BuryIfMissing))
		r.expect([]any{"", -2, 9, -1}, inspect)
		r.expect(0, extend(own, long))
		r.expect([]any{"released"}, acquire(other, short, 0))
		r.expect(10, acquire("third", short, 0))
		r.expect(refused(short, "third"), release(own, scripts.BuryIfMissing))
		r.expect(refused(short, "third"), acquire(own, short, 0))
		r.expect(1, release("third", scripts.BuryAlways))
		r.expect([]any{"released"}, acquire("third", short, 0)) // a late copy of the request
		r.expect([]any{"released"}, acquire(own, short, 0))
		r.expect(11, acquire("fourth", short, 0))
		require.Empty(t, r.keysWithoutExpiry())
	})
}

func TestNoLineCallsTwoCommands(t *testing.T) {
	called := regexp.MustCompile(`redis\.call\(([^,)]*)`)
	scriptFiles, _ := filepath.Glob("*.lua")
	libraries, _ := filepath.Glob("lib/*.lua")
	require.NotEmpty(t, libraries)
	for _, file := range append(scriptFiles, libraries...) {
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		for line := range strings.Lines(string(source)) {
			for _, call := range called.FindAllStringSubmatch(line, -1) {
				require.Regexp(t, `^'[A-Z]+'$`, call[1], file)
				require.Equal(t, called.FindString(line), call[0], "%s: an error would not tell which was refused", file)
			}
		}
	}
}
