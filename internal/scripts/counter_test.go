package scripts_test

import (
	"context"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/scripts"
)

// raise is a call of the script that raises the counter alone.
func raise(hint any, ttl time.Duration) call {
	return call{script: scripts.Raise, keys: []string{fence}, args: []any{hint, ttl}}
}

// grantedAhead is like granted, for a counter that is ahead of the node's clock.
func grantedAhead(counter any) outcome {
	return outcome{reply: counter, lock: text(own, short), fence: ahead(counter)}
}

func ahead(counter any) content { return content{value: counter, ttl: counterTTL(short), ahead: true} }

// counterScenarios are those of acquire that depend on the fencing counter.
var counterScenarios = append([]scenario{
	{
		name:  "counter: a larger hint is taken",
		given: []command{set(fence, 41, short)},
		call:  acquire(own, short, 1000),
		want:  granted(1000),
	},
	{
		name:  "counter: a smaller hint raises it by one",
		given: []command{set(fence, 5000, short)},
		call:  acquire(own, short, 1000),
		want:  granted(5001),
	},
	{
		name:  "counter: an equal hint raises it by one",
		given: []command{set(fence, 1000, short)},
		call:  acquire(own, short, 1000),
		want:  granted(1001),
	},

	// The node's clock.
	{
		name: "counter: without one and without a hint it starts at the node's clock",
		call: acquire(own, short, 0),
		want: granted(now{}),
	},
	{
		name: "counter: without one a hint 2 minutes behind is replaced by the node's clock",
		call: acquire(own, short, fromClock(-2*time.Minute)),
		want: granted(now{}),
	},
	{
		name: "counter: without one a hint 10 seconds behind is taken",
		call: acquire(own, short, fromClock(-10*time.Second)),
		want: granted(fromClock(-10 * time.Second)),
	},
	{
		name: "counter: without one a hint 59 minutes ahead is taken",
		call: acquire(own, short, fromClock(59*time.Minute)),
		want: grantedAhead(fromClock(59 * time.Minute)),
	},
	{
		name: "counter: without one a hint 62 minutes ahead is replaced by the node's clock",
		call: acquire(own, short, fromClock(62*time.Minute)),
		want: granted(now{}),
	},
	{
		name: "counter: without one the largest 64-bit hint is replaced by the node's clock",
		call: acquire(own, short, "9223372036854775807"),
		want: granted(now{}),
	},
	{
		name:  "counter: a hint 31 minutes behind is taken if it is larger",
		given: []command{set(fence, 41, short)},
		call:  acquire(own, short, fromClock(-31*time.Minute)),
		want:  granted(fromClock(-31 * time.Minute)),
	},
	{
		name:  "counter: a hint 59 minutes ahead is taken if it is larger",
		given: []command{set(fence, 41, short)},
		call:  acquire(own, short, fromClock(59*time.Minute)),
		want:  grantedAhead(fromClock(59 * time.Minute)),
	},
	{
		name:  "counter: a hint 62 minutes ahead is replaced by the node's clock",
		given: []command{set(fence, 41, short)},
		call:  acquire(own, short, fromClock(62*time.Minute)),
		want:  granted(now{}),
	},
	{
		name:  "counter: the node's clock never lowers it",
		given: []command{set(fence, 9000000000000000, short)},
		call:  acquire(own, short, 9000000000000002),
		want:  grantedAhead(9000000000000001),
	},
	{
		name:  "counter: a hint beyond 2^53 is replaced by the node's clock, however close it is",
		given: []command{set(fence, 9007199254740988, short)},
		call:  acquire(own, short, 9007199254740993),
		want:  grantedAhead(9007199254740989),
	},

	// The token of a lease whose key is set again.
	{
		name:  "counter: a lease that is set again keeps its fencing token",
		given: []command{set(fence, 41, short)},
		call:  acquire(own, short, -41),
		want:  granted(41),
	},
	{
		name:  "counter: a lease that is set again raises a smaller counter to its fencing token",
		given: []command{set(fence, 7, short)},
		call:  acquire(own, short, -41),
		want:  granted(41),
	},
	{
		name: "counter: a lease that is set again restores a missing counter",
		call: acquire(own, short, -41),
		want: granted(41),
	},
	{
		name:  "counter: a lease that is set again does not lower it",
		given: []command{set(fence, 42, short)},
		call:  acquire(own, short, -41),
		want:  granted(42),
	},

	// Large numbers and malformed ones.
	{
		name:  "counter: sixteen digits stay exact", // Lua prints this number as 1.7672256001235e+15
		given: []command{set(fence, 1767225600123456, short)},
		call:  acquire(own, short, 0),
		want:  granted(1767225600123457),
	},
	{
		name:  "counter: the largest is 2^53-1",
		given: []command{set(fence, 9007199254740990, short)},
		call:  acquire(own, short, 0),
		want:  grantedAhead(9007199254740991),
		again: &outcome{reply: failed("WRONGTYPE " + fence), lock: text(own, short), fence: ahead(9007199254740991)},
	},
	{
		name:  "counter: a list is an error, and the lock is not set",
		given: setList(fence, long),
		call:  acquire(own, short, 0),
		want:  outcome{reply: failed("WRONGTYPE"), fence: list(long)},
	},

	{
		name: "counter: after a lease of less than a minute it is kept as long as after a minute",
		call: acquire(own, 20*time.Second, 0),
		want: outcome{reply: now{}, lock: text(own, 20*time.Second), fence: text(now{}, counterTTL(time.Minute))},
	},

	{
		name:  "accept: a proposal that is ahead of the node's clock is kept until the clock reaches it",
		given: []command{set(lock, own, short), set(fence, 41, short)},
		call:  call{scripts.Accept, own, []string{lock, fence}, []any{own, 9000000000000000, short}},
		want:  outcome{reply: 1, lock: text(own, short), fence: ahead(9000000000000000)},
	},

	// The script alone.
	{
		name:  "raise: it raises the counter and keeps it for longer than the lease",
		given: []command{set(fence, 41, short)},
		call:  raise(0, long),
		want:  outcome{reply: 42, fence: text(42, counterTTL(long))},
		again: &outcome{reply: 43, fence: text(43, counterTTL(long))},
	},
	{
		name:  "raise: a list is an error",
		given: setList(fence, long),
		call:  raise(0, short),
		want:  outcome{reply: failed("WRONGTYPE"), fence: list(long)},
	},
}, malformedCounters()...)

func malformedCounters() []scenario {
	var all []scenario
	for _, counter := range []string{
		"", "malformed", "-5", "+5", "1.5", "1e3", "0x10", " 7", "7 ", "nan", "inf", other,
		"9007199254740991", "9007199254740992", "9007199254740993", "9223372036854775807", "99999999999999999999",
	} {
		all = append(all, scenario{
			name:      "counter: " + strconv.Quote(counter) + " is an error, and the lock is not set",
			given:     []command{set(fence, counter, long)},
			call:      acquire(own, short, 1000),
			want:      outcome{reply: failed("WRONGTYPE " + fence), fence: text(counter, long)},
			redisOnly: len(counter) == 20, // miniredis's Lua reads no number above 2^63
		})
	}
	return all
}

// longTTLScenarios have TTLs that end in many zeros, or make a counter's TTL do so. Some versions
// of Redis write such numbers in exponent form.
func longTTLScenarios() []scenario {
	var all []scenario
	for _, ttl := range []time.Duration{
		100 * time.Hour, 125 * time.Hour, 250 * time.Hour, 720 * time.Hour, 1_000_000 * time.Second,
		900_000_000*time.Millisecond - 4*time.Minute, 10_000_000*time.Second - 4*time.Minute,
	} {
		lease := outcome{reply: 1, lock: text(own, ttl), fence: text(41, counterTTL(ttl))}
		given := []command{set(lock, own, short), set(fence, 41, short)}
		toSuccessor := handOver(own, successor, scripts.BuryIfMissing, 0)
		toSuccessor.args[4] = ttl
		handedOver := outcome{reply: []any{1, 42}, lock: text(successor, ttl), fence: text(42, counterTTL(ttl))}
		handedOverAgain := handedOver
		handedOverAgain.reply = []any{refused(ttl, successor), []any{"again", 42}}
		handedOverAgain.tombstone = text("", long)
		all = append(all,
			scenario{
				name: "long TTL: acquire for " + ttl.String(), call: acquire(own, ttl, 0),
				want: outcome{reply: now{}, lock: text(own, ttl), fence: text(now{}, counterTTL(ttl))},
			},
			scenario{name: "long TTL: extend by " + ttl.String(), given: given, call: extend(own, ttl), want: lease},
			scenario{
				name: "long TTL: accept for " + ttl.String(), given: given,
				call: call{scripts.Accept, own, []string{lock, fence}, []any{own, 41, ttl}},
				want: outcome{reply: 1, lock: text(own, short), fence: text(41, counterTTL(ttl))},
			},
			scenario{
				name: "long TTL: hand over for " + ttl.String(), given: given, call: toSuccessor,
				want: handedOver, again: &handedOverAgain,
			},
		)
	}
	return all
}

// TestFencingTokensRiseAfterTheCounterIsForgotten moves the node's clock between acquisitions. The
// clocks of the clients are up to three hours off: the script takes a hint that is up to a
// minute behind or an hour ahead, and replaces others.
func TestFencingTokensRiseAfterTheCounterIsForgotten(t *testing.T) {
	node := miniredis.RunT(t)
	node.ClockTTL(true)
	client := redis.NewClient(&redis.Options{Addr: node.Addr()})
	defer client.Close()
	random := rand.New(rand.NewPCG(1, 2))
	upTo := func(d time.Duration) time.Duration { return time.Duration(random.Int64N(int64(d) + 1)) }

	clock := time.UnixMicro(1_790_000_000_000_000)
	last, forgotten := int64(0), 0
	for range 3000 {
		offset := upTo(6*time.Hour) - 3*time.Hour
		if random.IntN(2) == 0 {
			offset = []time.Duration{-time.Minute, 0, time.Hour}[random.IntN(3)]
		}
		hint, ttl := clock.Add(offset).UnixMicro(), time.Millisecond+upTo([]time.Duration{time.Minute, time.Hour}[random.IntN(2)])
		node.SetTime(clock)
		if !node.Exists(fence) {
			forgotten++
		}
		token, err := client.Eval(context.Background(), scripts.Raise.Source, []string{fence}, hint, ttl.Milliseconds()).Int64()
		require.NoError(t, err)
		require.Greater(t, token, last, "at %v, with a hint from a clock that is %v ahead", clock, offset)
		last = token
		switch random.IntN(3) {
		case 0:
			clock = clock.Add(upTo(time.Minute))
		case 1:
			clock = clock.Add(upTo(4 * time.Hour))
		case 2:
			clock = clock.Add(node.TTL(fence) + time.Millisecond) // just after the counter has expired
		}
	}
	require.Greater(t, forgotten, 1000)
}

// TestAFastClientClockDoesNotAdvanceTheCounter uses a client whose clock gains on the node's, in
// steps that are too small to be noticed one at a time.
func TestAFastClientClockDoesNotAdvanceTheCounter(t *testing.T) {
	node := miniredis.RunT(t)
	node.ClockTTL(true)
	client := redis.NewClient(&redis.Options{Addr: node.Addr()})
	defer client.Close()
	clock := time.UnixMicro(1_790_000_000_000_000)
	for gained := time.Duration(0); gained < 3*time.Hour; gained += 20 * time.Second {
		node.SetTime(clock)
		hint := clock.Add(gained)
		token, err := client.Eval(context.Background(), scripts.Raise.Source, []string{fence}, hint.UnixMicro(), 1000).Int64()
		require.NoError(t, err)
		require.LessOrEqual(t, token, clock.Add(time.Hour).UnixMicro(), "with a clock that is %v ahead", gained)
		clock = clock.Add(20 * time.Second)
	}
}
