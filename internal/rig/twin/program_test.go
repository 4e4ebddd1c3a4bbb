//go:build integration

package twin_test

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/lilith/distlock/internal/scripts"
)

// A step of a program is a command or a pause.
type step struct {
	args []any
	wait time.Duration
}

func (s step) String() string {
	if s.wait > 0 {
		return fmt.Sprintf("wait %v", s.wait)
	}
	words := make([]string, len(s.args))
	for i, a := range s.args {
		words[i] = fmt.Sprintf("%.60q", fmt.Sprint(a))
	}
	return strings.Join(words, " ")
}

// plain is a step with a command that is not a script.
func plain(words ...any) step { return step{args: words} }

// eval is a step that sends a script's source.
func eval(s *scripts.Script, keys int, words ...any) step {
	return step{args: append([]any{"EVAL", s.Source(), keys}, words...)}
}

// evalSHA is a step that sends a script's hash.
func evalSHA(s *scripts.Script, keys int, words ...any) step {
	return step{args: append([]any{"evalsha", s.SHA(), keys}, words...)}
}

// A generator makes a program from any bytes, as a fuzzer needs it.
type generator struct {
	data    []byte
	now     func() time.Duration // the clock that hints are made from
	isRedis bool                 // the program is for redis-server: more commands, and time passes
	runID   string
}

// maxSteps is the length of a program.
const maxSteps = 40

// randomBytes returns enough bytes for a program.
func randomBytes(seed uint64) []byte {
	r := rand.New(rand.NewPCG(seed, 40))
	data := make([]byte, 0, maxSteps*12)
	for len(data) < cap(data) {
		data = binary.LittleEndian.AppendUint64(data, r.Uint64())
	}
	return data
}

// below returns a number from 0 to n-1, and 0 after the end of the bytes.
func (g *generator) below(n int) int {
	if len(g.data) == 0 {
		return 0
	}
	b := g.data[0]
	g.data = g.data[1:]
	return int(b) % n
}

func pick[T any](g *generator, of ...T) T { return of[g.below(len(of))] }

var (
	locks = []string{"job", "{tag}job", "odd}job"}

	// Some are prefixes of others, or have bytes that are special to a protocol.
	tokens = []string{"web/0b6e3a52-7c1d-4e8f-9a30-5b2c6d4e8f1a", "worker-1", "worker-12", "", "worker-1\x00", "\r\n\xff{}%s"}

	entries = []string{ // of a queue
		"pdistlock:wake:one", "pdistlock:wake:two", "cdistlock:wake:one", "pdistlock:wake:gone", "cdistlock:wake:gone",
		"p", "x",
	}
	channels = []string{"distlock:wake:one", "distlock:wake:two"} // have a subscriber

	counters = []string{ // valid ones and malformed ones
		"0", "1", "41", "5000", "007", "1767225600123456",
		"9007199254740989", "9007199254740990", "9007199254740991", "9007199254740992", "9007199254740993",
		"9223372036854775807", "", "malformed", "-5", "+5", "1.5", "0x10", " 7", "7 ", "--7", "1_0", "0x", "e",
	}

	// The Lua of miniredis and that of Redis read these numbers differently.
	redisCounters = []string{
		"1e3", "3\x004", "99999999999999999999", "inf", "-inf", "nan", "-nan", "infinity", "0x1p4", "0x1.8", "1e400", "+-3", "\v4\f",
		"3\x00 4", "0X1F", "1e18", "0x7fffffffffffffff", "1.", ".5", ".", "+.5e1", "1e", "Infinity", "INF", "nan(1)", "- 5", "1e-400",
	}
)

// program returns steps until max or the end of the bytes.
func (g *generator) program(run func(step)) {
	next := pick(g, g.next, g.next, g.nextWithReaders)
	for range maxSteps {
		if len(g.data) == 0 {
			return
		}
		run(next())
	}
}

func (g *generator) next() step {
	lock := pick(g, locks...)
	token := pick(g, tokens...)
	lockAndFence := []any{lock, scripts.FenceKey(lock), scripts.SuccessKey(lock)}
	switch g.below(30) {
	case 0, 1, 2, 3, 4:
		return g.acquire(lock, token)
	case 5:
		return g.script(scripts.Accept, lockAndFence[:2], token, g.proposal(), g.ttl())
	case 6, 7:
		return g.script(scripts.Extend, lockAndFence[:1+g.below(2)], token, g.ttl())
	case 8, 9, 10:
		return g.release(lock, token)
	case 11:
		return g.script(scripts.Inspect, lockAndFence[:1+g.below(3)])
	case 12:
		return g.script(scripts.Raise, lockAndFence[1:2], g.hint(), g.ttl())
	case 13, 14:
		return g.handOver(lock, token)
	case 15:
		return g.enqueue(lock)
	case 16, 17:
		return g.complete(lock, token)
	case 18:
		return step{wait: time.Duration(pick(g, 100, 200, 300, 1000, 10_000)) * time.Second}
	case 19, 20, 21, 22, 23, 24:
		return g.scored(token)
	default:
		return g.plain(lock, token)
	}
}

// scored returns a command with scores, sent by a script: a client of RESP3 would receive scores in
// another form. No script of the library writes its key, so no score depends on the clock.
func (g *generator) scored(token string) step {
	score := pick(g, "0", "-3", "41", "1790000000123", "1790000000123456")
	words := pick(g,
		[]any{"ZADD", score, token}, []any{"ZADD", score, token}, []any{"ZADD", score, token},
		[]any{"ZSCORE", token}, []any{"ZREM", token}, []any{"GET"}, []any{"PEXPIRE", 150_000},
		[]any{"ZREMRANGEBYSCORE", pick(g, "-inf", "-inf", "0", "little"), score},
		[]any{"ZRANGE", pick(g, 0, -1, -2), -1, "WITHSCORES"},
		[]any{"SET", token, "NX"},
	)
	const source = `local reply = redis.pcall(ARGV[1], KEYS[1], unpack(ARGV, 2))
		if type(reply) == 'table' and reply.err then return string.match(reply.err, '%u+') end
		return reply`
	return plain(append([]any{"EVAL", source, 1, "scored"}, words...)...)
}

func (g *generator) acquire(lock, token string) step {
	keys := []any{lock, scripts.TombstoneKey(lock, token), scripts.FenceKey(lock)}
	count := pick(g, 3, 3, 3, 3, 3, 2, 1)
	args := g.guard(token, g.ttl(), g.hint())
	if count > 1 && g.below(4) == 0 {
		args = append(args, slices.Repeat([]any{scripts.None}, scripts.ContendArgs-1-len(args))...)
		args = append(args, pick(g, entries...), pick[any](g, 0, int64(1e10)), g.ttl(), 0, pick(g, scripts.Yield, scripts.None))
		return g.script(scripts.Contend, append(keys[:count], scripts.QueueKey(lock)), args...)
	}
	if len(args) == 3 && count < 3 {
		args = args[:2+g.below(2)]
	}
	return g.script(scripts.Acquire, keys[:count], args...)
}

// guard adds the arguments of a restart guard, or none.
func (g *generator) guard(args ...any) []any {
	if g.isRedis && g.below(2) == 1 {
		args = append(args, scripts.None) // of the recovery
		args = append(args, pick(g, g.runID, scripts.None, "c0ffee"), pick(g, scripts.Never, "0", "-3", "100000"))
	}
	return args
}

func (g *generator) bury() string {
	return pick(g, scripts.BuryIfMissing, scripts.BuryAlways, scripts.BuryResumed)
}

func (g *generator) release(lock, token string) step {
	keys := []any{lock, scripts.TombstoneKey(lock, token), scripts.ReadersKey(lock), scripts.QueueKey(lock)}
	args := []any{token, g.ttl(), g.bury(), pick(g, entries...)}
	return g.script(scripts.Release, keys[:pick(g, 1, 3, 4)], args[:2+g.below(3)]...)
}

// complete is mostly a success of the token, and sometimes a copy of another's.
func (g *generator) complete(lock, token string) step {
	keys := []any{lock, scripts.TombstoneKey(lock, token), scripts.SuccessKey(lock), scripts.QueueKey(lock)}
	args := []any{token, g.ttl(), pick(g, token, token, tokens[0]) + "/completed", pick(g, g.ttl(), "0"), g.bury(), pick(g, entries...)}
	return g.script(scripts.Complete, keys[:1+g.below(4)], args[:4+g.below(3)]...)
}

func (g *generator) handOver(lock, token string) step {
	successor := pick(g, tokens...)
	keys := []any{
		lock, scripts.TombstoneKey(lock, token), scripts.TombstoneKey(lock, successor),
		scripts.ReadersKey(lock), scripts.QueueKey(lock), scripts.FenceKey(lock),
	}
	args := g.guard(token, g.ttl(), g.bury(), successor, g.ttl(), g.hint())
	return g.script(scripts.HandOver, keys[:5+min(1, g.below(4))], args...)
}

// enqueue enters the queue or notifies the next process. The waits differ by more than a test
// takes, so that the order in the queue is the same on a server whose time passes.
func (g *generator) enqueue(lock string) step {
	keys := []any{lock, scripts.QueueKey(lock)}
	if g.below(3) == 0 {
		return g.script(scripts.Enqueue, keys, []any{scripts.PassOn, pick(g, tokens...)}[:1+g.below(2)]...)
	}
	switch g.below(4) {
	case 0: // Only one process waits for permits, because their places are rounded, and two could swap.
		return g.script(scripts.Enqueue, keys, entries[0], int64(5e10), g.ttl(), scripts.TryIfNew, 0, pick(g, 2, 4, 1024))
	case 1:
		return g.script(scripts.Enqueue, keys, scripts.PassOn, pick(g, "permit:1:token", "permit:3:token", "permit:token"))
	}
	return g.script(scripts.Enqueue, keys, pick(g, entries...), pick[any](g, 0, "0", int64(1e10), "100000000000"), g.ttl())
}

func (g *generator) script(s *scripts.Script, keys []any, args ...any) step {
	words := append(append([]any{}, keys...), args...)
	if g.below(3) == 0 {
		return eval(s, len(keys), words...)
	}
	return evalSHA(s, len(keys), words...)
}

// ttl returns mostly TTLs that are 50 s more than a multiple of 100 s. Pauses are multiples of
// 100 s, so no key expires within the time that a test takes.
func (g *generator) ttl() any {
	switch g.below(20) {
	case 0:
		if g.isRedis { // miniredis takes some of these for integers
			return pick[any](g, "-0", "05", "+50000", "12345678901234567890", "9223372036854775807", "1e5", "0x10")
		}
		return pick[any](g, 0, -5, "0")
	case 1:
		return pick[any](g, 0, -5, "0")
	}
	s := pick(g, 150, 250, 450, 3650, 500_050)
	ms := int64(s) * 1000
	return pick[any](g, fmt.Sprint(ms), ms, int(ms))
}

// hint returns hints that a node takes and hints that it doubts. A real server's clock goes on during a
// test, so it gets none that is near that clock.
func (g *generator) hint() any {
	us, hour := g.now().Microseconds(), time.Hour.Microseconds()
	hints := []any{scripts.None, scripts.None, 0, 42, "1000", us - hour, fmt.Sprint(us + hour), "9223372036854775807", -7, -us}
	if !g.isRedis {
		hints = append(hints, us, fmt.Sprint(us), us-999_000, us+999_000, us+1_001_000)
	}
	return pick(g, hints...)
}

func (g *generator) proposal() any {
	return pick[any](g, 0, 1, "42", 43, 5001, g.now().Microseconds(), "9007199254740990", "9007199254740993", "007")
}

// plain returns a command of an operator, a test or a fault.
func (g *generator) plain(lock, token string) step {
	fence, queue := scripts.FenceKey(lock), scripts.QueueKey(lock)
	key := pick(g, lock, fence, scripts.TombstoneKey(lock, token), queue, scripts.SuccessKey(lock))
	switch g.below(24) {
	case 0, 1, 2:
		value := pick(g, counters...)
		if g.isRedis && g.below(2) == 1 {
			value = pick(g, redisCounters...)
		}
		return plain("SET", fence, value, "PX", g.ttl())
	case 3:
		return plain("set", key, token)
	case 4:
		return plain("SET", key, token, "NX", "px", g.ttl())
	case 5:
		return plain("set", key, token, "ex", 250, pick(g, "nx", "NX", "huh"))
	case 6:
		return plain("del", lock, key)
	case 7:
		return plain("PEXPIRE", key, g.ttl())
	case 8:
		return plain("exists", lock, key, "none")
	case 9:
		return plain("hset", key, "field", "value")
	case 10:
		return plain("type", key)
	case 11:
		return plain("script", "flush")
	case 12:
		return plain("script", "load", pick(g, scripts.Acquire, scripts.Extend).Source())
	case 13:
		return plain("script", "exists", scripts.Acquire.SHA(), scripts.Release.SHA(), "f00")
	case 14:
		return plain("pttl", key)
	case 15:
		return plain("FLUSHALL")
	case 16:
		if g.isRedis { // miniredis looks for the script before it checks the number of keys
			return plain("evalsha", scripts.Inspect.SHA(), pick[any](g, 7, -1, "x", 3))
		}
		return plain("get", "none")
	case 17, 18:
		return plain("zadd", pick(g, key, queue), pick(g, "0", "1", "9e15", "much"), pick(g, entries...))
	case 19:
		return plain("zrange", pick(g, key, queue), pick(g, 0, 1, -1), pick(g, -1, 0, 15))
	case 20:
		return plain("zrem", pick(g, key, queue), pick(g, entries...))
	case 21:
		return plain("publish", pick(g, "distlock:wake:one", "gone"), token)
	default:
		return plain("get", key)
	}
}
