package quorum_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
)

// calls returns how many scripts a server has run.
func calls(r *fixture, node int) (n int) {
	for line := range strings.Lines(fmt.Sprint(r.servers[node].Do("info", "commandstats"))) {
		for _, name := range []string{"evalsha", "eval"} {
			if rest, ok := strings.CutPrefix(line, "cmdstat_"+name+":calls="); ok {
				var c int
				_, err := fmt.Sscanf(rest, "%d,", &c)
				require.NoError(r.t, err)
				n += c
			}
		}
	}
	return n
}

func TestALockCostsEachNodeOneRequestToAcquireAndOneToRelease(t *testing.T) {
	onEachSize(t, func(t *testing.T, r *fixture) {
		l := r.locker(longTimeout) // a slow reply must not cause a second attempt
		r.warmUp(l)
		require.NoError(t, l.Close()) // waits for the replies of all nodes
		l = r.locker(longTimeout)
		before := make([]int, len(r.servers))
		for i := range before {
			before[i] = calls(r, i)
		}
		for lock := range 20 {
			h, err := l.Acquire(background, "k")
			require.NoError(t, err)
			require.NoError(t, h.Release(background))
			for i := range before { // wait for slow nodes before the next lock
				r.servers[i].Await(func() bool { return calls(r, i)-before[i] == 2*(lock+1) })
			}
		}
	})
}

func TestDifferentCountersNeedASecondRoundTrip(t *testing.T) {
	const high = int64(1) << 52 // larger than any hint from a clock
	for _, n := range []int{2, 3, 4, 5} {
		redistest.RunVirtual(t, fmt.Sprint(n), func(t *testing.T) {
			r := newFixture(t, n)
			l := r.locker(generous)
			r.warmUp(l)
			require.NoError(t, l.Close()) // waits for the replies of all nodes
			l = r.locker(generous)
			for i, s := range r.servers {
				s.Do("set", "{k}:fence", fmt.Sprint(high+int64(i)), "px", 600000)
				s.Do("script", "load", scripts.Accept.Source())
			}
			before := 0
			for i := range r.servers {
				before += calls(r, i)
			}
			h, err := l.Acquire(background, "k")
			require.NoError(t, err)
			require.Greater(t, h.FencingToken(), high)
			agreed := 0
			for _, s := range r.servers {
				if s.Do("get", "{k}:fence") == fmt.Sprint(h.FencingToken()) {
					agreed++
				}
			}
			require.GreaterOrEqual(t, agreed, n/2+1, "a quorum has stored the token")
			spent := -before
			for i := range r.servers {
				spent += calls(r, i)
			}
			require.LessOrEqual(t, spent, 2*n, "two round trips at most")
			require.NoError(t, h.Release(background))
			next, err := newLocker(r.t, r.newClients(), generous).Acquire(background, "k")
			require.NoError(t, err)
			require.Greater(t, next.FencingToken(), h.FencingToken())
			require.NoError(t, next.Release(background))
			r.requireGone()
		})
	}
}

// The explorer has one wrong clock at most. Here the client's is wrong, and so is that of a near node.
func TestIfNoTwoClocksAgreeAFarNodeDecidesTheToken(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		servers, clients := redistest.Minis(t, 3)
		now := time.Now().Add(time.Hour)
		servers[0].SetTime(now.Add(-30 * time.Minute))
		servers[1].SetTime(now)
		servers[2].SetTime(now)
		far := redistest.NewProxy(t, servers[2].Addr())
		far.Delay(20 * time.Millisecond)
		h, err := newLocker(t, []redis.UniversalClient{clients[0], clients[1], far.Client()}, longTimeout).Acquire(background, "k")
		require.NoError(t, err)
		require.WithinDuration(t, now, time.UnixMicro(h.FencingToken()), 10*time.Minute)
	})
}

func TestAnInvalidCounterIsRejectedAndNamed(t *testing.T) {
	for name, corrupt := range map[string][]any{
		"garbage":     {"set", "{k}:fence", "garbage"},
		"a hash":      {"hset", "{k}:fence", "f", "v"},
		"beyond 2^53": {"set", "{k}:fence", "9007199254740993"},
	} {
		redistest.RunVirtual(t, name, func(t *testing.T) {
			r := newFixture(t, 3)
			for _, s := range r.servers {
				s.Do(corrupt...)
			}
			_, err := r.locker(generous).Acquire(background, "k")
			require.ErrorIs(t, err, distlock.ErrRejected)
			require.ErrorContains(t, err, "WRONGTYPE")
			r.requireGone()
		})
	}
}
