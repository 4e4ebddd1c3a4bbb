//go:build integration

package scripts_test

import (
	"context"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/advice/remedy"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
)

func TestAUserWithoutPEXPIRELeavesNoQueue(t *testing.T) {
	redisServer := redistest.Start(t)
	redisServer.Do("ACL", "SETUSER", "limited", "on", ">pw", "~*", "+@all", "-pexpire")
	limited := redis.NewClient(&redis.Options{Addr: redisServer.Addr(), Username: "limited", Password: "pw"})
	defer limited.Close()
	r := &runner{T: t, server: server{client: limited}}
	err, _ := r.eval(enqueue(0)).(error)
	require.True(t, remedy.IsPermissionError(err), "%v", err)
	require.Empty(t, redisServer.Do("KEYS", "*"))
}

func TestAProcessIsQueuedByItsOwnClockUnlessThatIsWrong(t *testing.T) {
	client := redistest.Start(t).Client()
	// Redis's time is replaced, so that the test needs no quick machine.
	const now, waited = 1_800_000_000_000_000, 5_000_000
	source := "local real = redis; local redis = {pcall = real.pcall, call = function(command, ...) " +
		"if command == 'TIME' then return {'1800000000', '0'} end return real.call(command, ...) end}\n" + scripts.Enqueue.Source()
	for skew, used := range map[int64]int64{0: 0, -20_000: -20_000, 20_000: 20_000, -20_001: 0, 3_600_000_000: 0} {
		err := client.Eval(t.Context(), source, []string{lock, queue}, caller, waited, 60_000, scripts.TryIfFree, now-waited+skew).Err()
		require.NoError(t, err)
		require.EqualValues(t, now-waited+used, int64(client.ZScore(t.Context(), queue, caller).Val()), "skew %d", skew)
	}
}

func TestAHandOverNeedsNoMemoryOnAFullNode(t *testing.T) {
	r := &runner{T: t, server: server{client: redistest.Start(t).Client()}}
	r.do(set(lock, own, long)...)
	r.do(set(fence, 41, long)...)
	for _, c := range queued(long, first) {
		r.do(c...)
	}
	r.do("CONFIG", "SET", "maxmemory", 1)
	r.expect([]any{1, 42}, handOver(own, successor, scripts.BuryIfMissing, 0))
	r.match(successor, r.do("GET", lock), "lock")
	r.expect(failed("OOM"), enqueue(0))
	r.expect(1, releaseAndNotify(successor, caller))
}

func TestALeaseCanEndOnAFullNode(t *testing.T) {
	r := &runner{T: t, server: server{client: redistest.Start(t).Client()}}
	for _, c := range []call{release(own, scripts.BuryAlways), complete(long), complete(0), alone(complete(long)), spreadSuccess(), recordSuccess(own)} {
		r.do("CONFIG", "SET", "maxmemory", 0)
		r.do("FLUSHALL")
		r.do(set(lock, own, long)...)
		r.do("CONFIG", "SET", "maxmemory", 1)
		r.expect(1, c)
	}
}

func TestAReplicaRefusesToWrite(t *testing.T) {
	replica := redistest.Start(t)
	r := &runner{T: t, server: server{client: replica.Client()}}
	r.do(set(lock, own, long)...)
	replica.Demote()
	for _, c := range []call{handOver(own, successor, scripts.BuryIfMissing, 0), releaseAndNotify(own, caller), enqueue(0)} {
		r.expect(failed("READONLY"), c)
	}
	r.match(own, r.do("GET", lock), "lock")
}

func TestAReplicaRefusesAnExtensionOnlyIfItShowsALaterGrant(t *testing.T) {
	replica := redistest.Start(t)
	r := &runner{T: t, server: server{client: replica.Client()}}
	const token, minute = 41, 60_000_000 // the second is in µs
	now, readOnly := r.clock(), failed("READONLY")
	with := func(c call, rule string, number int) call {
		c.keys, c.args = []string{lock, fence}, append(c.args, scripts.None, scripts.None, rule, number)
		return c
	}
	lone, voter := with(extend(own, long), scripts.ByCounter, token), with(extend(own, long), scripts.ByOwner, token)
	resumed, shared := with(extend(own, long), scripts.ByAge, minute), with(extendShare(reader, long), scripts.ByAge, minute)
	moving := lone
	moving.keys = []string{lock}
	const free, success = "", other + "/completed"
	for name, c := range map[string]struct {
		call    call
		owner   string
		counter any // nil for none
		want    any
	}{
		"a later owner":                        {lone, other, token + 1, refused(long, other)},
		"a later success":                      {lone, success, token + 1, refused(long, success)},
		"a later owner that has released":      {lone, free, token + 1, 0},
		"readers after the lease's own grant":  {lone, otherReader, token, refused(long, otherReader)},
		"readers that may be earlier":          {lone, otherReader, token - 1, readOnly},
		"an earlier owner":                     {lone, other, token - 1, readOnly},
		"an owner with an equal counter":       {lone, other, token, readOnly},
		"an owner without a counter":           {lone, other, nil, readOnly},
		"foreign data for a counter":           {lone, other, "data", readOnly},
		"a missed extension":                   {lone, free, token, readOnly},
		"nothing":                              {lone, free, nil, readOnly},
		"a moving slot":                        {moving, other, token + 1, readOnly},
		"no rule":                              {extend(own, long), other, token + 1, readOnly},
		"a later owner, on a quorum":           {voter, other, token + 1, refused(long, other)},
		"a failed attempt, on a quorum":        {voter, free, token + 1, readOnly},
		"a later owner, for a resumed lease":   {resumed, other, now, refused(long, other)},
		"no owner, for a resumed lease":        {resumed, free, now, readOnly},
		"a later writer, for a reader":         {shared, other, now, refused(long, other)},
		"an earlier writer, for a reader":      {shared, other, now - 2*minute, readOnly},
		"a counter that is ahead of the clock": {shared, other, now + 60*minute, readOnly},
		"other readers, for a reader":          {shared, otherReader, now, readOnly},
	} {
		t.Run(name, func(t *testing.T) {
			r := &runner{T: t, server: r.server}
			r.do("REPLICAOF", "NO", "ONE")
			r.do("FLUSHALL")
			if c.owner == otherReader {
				r.expect(0, share(otherReader, long, scripts.None))
			} else if c.owner != free {
				r.do(set(lock, c.owner, long)...)
			}
			if c.counter != nil {
				r.do(set(fence, c.counter, long)...)
			}
			replica.Demote()
			r.expect(c.want, c.call)
		})
	}
}

// TestSlotsMatchRedis asks a server in Cluster mode for the slots of keys and their companions.
func TestSlotsMatchRedis(t *testing.T) {
	client := redistest.Start(t, "--cluster-enabled", "yes").Client()
	keys := append([]string{"123456789", "foo"}, braceKeys...)
	random := rand.New(rand.NewPCG(3, 4))
	for range 2000 {
		keys = append(keys, randomKey(random))
	}
	for _, key := range keys {
		pipe := client.Pipeline()
		slots := []*redis.IntCmd{pipe.ClusterKeySlot(context.Background(), key)}
		for _, name := range companions(key, key) {
			slots = append(slots, pipe.ClusterKeySlot(context.Background(), name))
		}
		_, err := pipe.Exec(context.Background())
		require.NoError(t, err)
		for _, slot := range slots {
			require.EqualValues(t, scripts.Slot(key), slot.Val(), "%q", key)
		}
	}
}

func TestReleaseNeedsNoPermissionsToTheQueue(t *testing.T) {
	redisServer := redistest.Start(t)
	for _, c := range []struct {
		permissions []any
		want        int
	}{
		{[]any{"-publish"}, 1},
		{[]any{"resetchannels"}, 1},
		{[]any{"-@sortedset"}, 1},
		{[]any{"-zrem"}, 2}, // the entry stays, and its process is notified
		{[]any{"-zrange"}, 1},
		{[]any{"-@pubsub", "-@sortedset", "resetchannels"}, 1},
	} {
		t.Run(c.permissions[0].(string), func(t *testing.T) {
			redisServer.Do(append([]any{"ACL", "SETUSER", "limited", "reset", "on", ">pw", "~*", "&*", "+@all"}, c.permissions...)...)
			r := &runner{T: t, server: server{client: redisServer.Client()}}
			r.do("FLUSHALL")
			for _, c := range append(queued(short, first, onCluster), set(lock, own, long)) {
				r.do(c...)
			}
			limited := redis.NewClient(&redis.Options{Addr: redisServer.Addr(), Username: "limited", Password: "pw"})
			defer limited.Close()
			(&runner{T: t, server: server{client: limited}}).expect(c.want, releaseAndNotify(own, caller))
			require.EqualValues(t, 0, r.do("EXISTS", lock))
		})
	}
}

func TestRecognizeDoesNotReadALargeValue(t *testing.T) {
	s := redistest.Start(t)
	s.Do(set(lock, strings.Repeat("x", 1<<20), long)...)
	r := &runner{T: t, server: server{client: s.Client()}}
	r.expect([]any{0, lock}, recognize)
	require.NotContains(t, s.Do("INFO", "commandstats"), "cmdstat_get:")
}

func TestRedisRejectsExponents(t *testing.T) {
	r := &runner{T: t, server: server{client: redistest.Start(t).Client(), prelude: exponents}}
	setFor := func(ms string) call {
		source := "return redis.call('SET', KEYS[1], 893700000, 'PX', " + ms + ")"
		return call{script: scripts.WithSource(source), keys: []string{lock}}
	}
	r.expect(failed("ERR value is not an integer"), setFor("900000000"))
	r.expect("OK", setFor("90000000"))
	r.match("893700000", r.do("GET", lock), "value")
}

// TestAnErrorIsNoFreeLock uses a user that may write the key but not read it.
func TestAnErrorIsNoFreeLock(t *testing.T) {
	redisServer := redistest.Start(t)
	redisServer.Do("ACL", "SETUSER", "limited", "on", ">pw", "~*", "&*", "+@all", "-get")
	limited := redis.NewClient(&redis.Options{Addr: redisServer.Addr(), Username: "limited", Password: "pw"})
	defer limited.Close()
	redisServer.Do(set(lock, other, long)...)
	for _, c := range []call{acquire(own, short, 0), extend(own, short), accept(own, 9), release(own, scripts.BuryIfMissing), inspect} {
		err := limited.Eval(context.Background(), c.script.Source(), c.keys, c.args...).Err()
		require.Error(t, err, c.script.Name)
	}
	require.Equal(t, other, redisServer.Do("GET", lock))
}
