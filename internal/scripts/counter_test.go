package scripts_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/lilith/distlock/internal/scripts"
)

// raise is a call of the script that raises the counter alone.
func raise(hint any, ttl time.Duration) call {
	return call{script: scripts.Raise, keys: []string{fence}, args: []any{hint, ttl}}
}

func claim(proposal int) call {
	return call{script: scripts.Claim, keys: []string{fence}, args: []any{proposal, short}}
}

// grantedAhead is like granted, for a counter that is ahead of the node's clock.
func grantedAhead(counter any) outcome {
	return outcome{reply: counter, lock: text(own, short), fence: ahead(counter)}
}

func ahead(counter any) content { return content{value: counter, ttl: counterTTL(short), ahead: true} }

// counterScenarios are those of acquire that depend on the fencing counter.
var counterScenarios = append([]scenario{
	{
		name: "counter: without a hint it starts at the node's clock",
		call: acquire(own, short, scripts.None),
		want: granted(now{}),
	},
	{
		name:  "counter: without a hint it catches up with the node's clock",
		given: []command{set(fence, 41, short)},
		call:  acquire(own, short, scripts.None),
		want:  granted(now{}),
	},
	{
		name:  "counter: the node's clock never lowers it",
		given: []command{set(fence, 9000000000000000, short)},
		call:  acquire(own, short, scripts.None),
		want:  grantedAhead(9000000000000001),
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
		call: acquire(own, 20*time.Second, scripts.None),
		want: outcome{reply: now{}, lock: text(own, 20*time.Second), fence: text(now{}, counterTTL(time.Minute))},
	},

	{
		name:  "accept: a proposal that is ahead of the node's clock is kept until the clock reaches it",
		given: []command{set(lock, own, short), set(fence, 41, short)},
		call:  call{scripts.Accept, own, []string{lock, fence}, []any{own, 9000000000000000, short}},
		want:  outcome{reply: 1, lock: text(own, short), fence: ahead(9000000000000000)},
	},

	// The scripts of the counter alone.
	{
		name:  "claim: it raises the counter to the proposal, once",
		given: []command{set(fence, 41, short)},
		call:  claim(50),
		want:  outcome{reply: 1, fence: text(50, counterTTL(short))},
		again: &outcome{reply: 0, fence: text(50, counterTTL(short))},
	},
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
				name: "long TTL: acquire for " + ttl.String(), call: acquire(own, ttl, scripts.None),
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

func TestANodeTakesOnlyAHintWithinASecondOfItsClock(t *testing.T) {
	const clock, second = 1790000000500000, 1000000
	const stoppedClock = `local redis = (function(real)
	  local function call(name, ...) return name == 'TIME' and {'1790000000', '500000'} or real.call(name, ...) end
	  return {call = call, pcall = real.pcall, error_reply = real.error_reply}
	end)(redis)
	`
	doubted := func(answer any) []any { return []any{"noted", answer, 0, "", clock, 0} }
	onEachServer(t, func(t *testing.T, s server) {
		s.prelude += stoppedClock
		r := &runner{T: t, server: s}
		for _, c := range []struct {
			counter     int
			hint        any
			want, again any
		}{
			{0, clock - second, clock - second, []any{"again", clock - second}},
			{41, clock + second, clock + second, []any{"again", clock + second}},
			{clock, clock, clock + 1, []any{"again", clock + 1}},
			{0, clock - second - 1, doubted(0), doubted([]any{"again", 0})},
			{41, clock + second + 1, doubted(42), doubted([]any{"again", 42})},
			{41, "9223372036854775807", doubted(42), doubted([]any{"again", 42})},
		} {
			if r.do("FLUSHALL"); c.counter > 0 {
				r.do(set(fence, c.counter, short)...)
			}
			r.expect(c.want, acquire(own, short, c.hint))
			r.expect(c.again, acquire(own, short, c.hint))
		}
		r.expect(doubted(43), raise(1, short))
	})
}
