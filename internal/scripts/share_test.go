package scripts_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/scripts"
)

// The tokens of two readers, and of the waits of a reader and a writer.
const (
	reader        = own + "/shared"
	otherReader   = other + "/shared"
	waitingReader = "11111111-3e5a-4b6c-8d7e-0f1a2b3c4d5e/waiting"
	waitingWriter = "22222222-3e5a-4b6c-8d7e-0f1a2b3c4d5e/waiting"
)

func share(token string, ttl time.Duration, pass string) call {
	return call{scripts.Share, token, []string{lock, scripts.TombstoneKey(lock, token), waitingWriters}, []any{token, ttl, pass}}
}

func extendShare(token string, ttl time.Duration) call {
	return call{scripts.ExtendShare, token, []string{lock}, []any{token, ttl}}
}

func unshare(token string) call {
	return call{scripts.Unshare, token, []string{lock, scripts.TombstoneKey(lock, token), queue}, []any{token, short}}
}

func announce(key, token string) call {
	return call{scripts.Announce, token, []string{key}, []any{token, short}}
}

func withdraw(key, token string) call {
	as := map[string]string{waitingWriters: scripts.AsWriter, waitingReaders: scripts.AsReader}[key]
	return call{scripts.Withdraw, token, []string{key, lock, queue}, []any{token, as}}
}

// onEachEmptyServer runs test, and requires that it leaves no key without an expiry.
func onEachEmptyServer(t *testing.T, test func(r *runner)) {
	onEachServer(t, func(t *testing.T, s server) {
		r := &runner{T: t, server: s}
		test(r)
		require.Empty(t, r.keysWithoutExpiry())
	})
}

func TestTheKeyOfReadersEndsWithTheirLastLease(t *testing.T) {
	onEachEmptyServer(t, func(r *runner) {
		const round = 900000000 * time.Millisecond // some servers print it with an exponent
		r.expect(0, share(reader, round, scripts.None))
		r.expect([]any{"again", 0}, share(reader, short, scripts.None))
		r.expect(0, share(otherReader, short, scripts.None))
		r.expect(1, extendShare(reader, 0))
		r.expect(refused(round, reader), acquire(own, short, 0))
		r.expect(1, unshare(reader))
		r.expect(refused(short, otherReader), acquire(own, short, 0))
		r.expect(0, extendShare(reader, long))
		r.expect(0, unshare(reader))
		r.expect([]any{"released"}, share(reader, short, scripts.None))
		r.expect(1, extendShare(otherReader, long))
		r.expect(refused(long, otherReader), release(own, scripts.BuryIfMissing))
		r.expect(1, unshare(otherReader))
		r.match(0, r.do("EXISTS", lock), "the key")
	})
}

func TestTheLeaseOfAReaderEndsWhileOthersKeepTheKey(t *testing.T) {
	onEachEmptyServer(t, func(r *runner) {
		r.expect(0, share(reader, short, scripts.None))
		r.expect(0, share(otherReader, long, scripts.None))
		r.do("PEXPIRE", lock, (long - 2*short).Milliseconds()) // time passes
		r.expect(0, extendShare(reader, long))
		r.expect(0, unshare(reader))
		r.expect(1, extendShare(otherReader, long))
		r.match(1, r.do("ZCARD", lock), "the leases that are left")
	})
}

func TestAClockThatIsSetBackCreatesNoReader(t *testing.T) {
	onEachEmptyServer(t, func(r *runner) {
		r.expect(0, share(reader, short, scripts.None))
		r.do("PEXPIRE", lock, week.Milliseconds())
		r.expect(0, extendShare(otherReader, long))
	})
}

func TestReadersAndWritersTakeTurns(t *testing.T) {
	onEachEmptyServer(t, func(r *runner) {
		r.expect(1, announce(waitingWriters, waitingWriter))
		r.expect([]any{"deferred", within(short)}, share(reader, short, waitingReader))
		r.expect(1, announce(waitingReaders, waitingReader))
		r.expect(0, alone(acquire(own, short, 0)))
		r.expect(refused(short, own), share(reader, short, scripts.Overtake))
		r.expect(refused(short, own), extendShare(reader, short))
		r.expect(refused(short, own), unshare(otherReader))
		r.expect(1, withdraw(waitingWriters, waitingWriter))
		r.match(0, r.do("EXISTS", waitingWriters), "the waiting writers")

		r.expect(1, announce(waitingWriters, waitingWriter))
		r.expect(1, releaseAndNotify(own, ""))
		r.match(0, r.do("EXISTS", waitingReaders), "the waiting readers")
		if !r.isRedis { // on Redis the reservation ends in real time
			r.expect(refused(time.Second, waitingReader), acquire(other, short, 0))
			r.expect([]any{"deferred", within(short)}, share(reader, short, scripts.None))
			r.expect(0, share(reader, short, waitingReader))
			r.expect(1, unshare(reader))
		}
		r.expect(1, withdraw(waitingReaders, waitingReader))
		r.match(0, r.do("EXISTS", lock), "the reservation")
	})
}

func TestNoScriptOfReadersChangesAForeignLock(t *testing.T) {
	calls := []call{share(reader, long, scripts.Overtake), extendShare(reader, long), unshare(reader), withdraw(waitingReaders, waitingReader)}
	onEachServer(t, func(t *testing.T, s server) {
		r := &runner{T: t, server: s}
		all := foreignData(lock)
		all["readers, no expiry"] = []command{{"ZADD", lock, 1, reader}}
		for what, commands := range all {
			for _, c := range calls {
				r.do("FLUSHALL")
				for _, command := range commands {
					r.do(command...)
				}
				data := r.describe(lock)
				r.eval(c)
				require.Equal(t, data, r.describe(lock), "%s: %s", c.script.Name, what)
			}
		}
	})
}

func TestSurveyReadsEachPermit(t *testing.T) {
	onEachEmptyServer(t, func(r *runner) {
		keys := []string{lock, scripts.PermitKey(lock, 1), scripts.PermitKey(lock, 2)}
		r.expect(0, share(reader, short, scripts.None))
		r.do(set(keys[2], other, long)...)
		r.expect([]any{reader, within(short), "", -2, other, within(long)}, call{scripts.Survey, "", keys, nil})
		r.expect([]any{[]any{1}}, call{scripts.Survey, "", keys, []any{2, 1}})
		r.expect([]any{reader, within(short), "", -2, other, within(long)}, call{scripts.Survey, "", keys, []any{2, scripts.None}})
		r.expect([]any{reader, within(short)}, call{scripts.Survey, "", keys[:1], []any{2, 1}})
	})
}

// A script blocks the server, so the holders of a large semaphore must not cost a command each.
func TestSurveyFindsTheFreePermitsAmongManyInFewCommands(t *testing.T) {
	const permits, mostCommands = 1000, 200
	limited := fmt.Sprintf(`local redis = (function(real, left)
	  local function counted(call) return function(...) left = left - 1 assert(left >= 0, 'too many commands') return call(...) end end
	  return {call = counted(real.call), pcall = counted(real.pcall)}
	end)(redis, %d)
	`, mostCommands)
	onEachServer(t, func(t *testing.T, s server) {
		s.prelude += limited
		r, free := &runner{T: t, server: s}, []any{31, 32, 500, permits - 1}
		r.do("FLUSHALL")
		keys := make([]string, permits)
		for i := range keys {
			if keys[i] = scripts.PermitKey(lock, i); !slices.Contains(free, any(i)) {
				r.do(set(keys[i], other, long)...)
			}
		}
		r.expect([]any{free}, call{scripts.Survey, "", keys, []any{8, 1}})
		r.expect([]any{free[:3]}, call{scripts.Survey, "", keys, []any{3}})
	})
}
