//go:build integration

package main_test

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/bench/internal/peer"
	"github.com/lilith/distlock/bench/internal/servertest"
)

// locksPerRound is short enough that both libraries of a round meet the same noise.
const locksPerRound = 100

// BenchmarkScripts compares the time that Redis spends in the scripts of a fenced lock with that
// of redislock. An iteration is a round in which each library acquires and releases free locks.
// The metrics are medians of the rounds.
func BenchmarkScripts(b *testing.B) {
	b.Run("keys=new", func(b *testing.B) { compareScripts(b, math.MaxInt) })
	b.Run("keys=reused", func(b *testing.B) { compareScripts(b, locksPerRound) })
}

func compareScripts(b *testing.B, keys int) {
	addr := servertest.StartReady(b, 1)[0].Addr()
	ourRound, theirRound := scriptTimer(b, peer.Distlock, addr, keys), scriptTimer(b, peer.Redislock, addr, keys)
	var ours, theirs, ratios []float64
	for b.Loop() {
		our, their := ourRound(), theirRound()
		ours, theirs, ratios = append(ours, our), append(theirs, their), append(ratios, our/their)
	}
	b.ReportMetric(0, "ns/op") // leaves it out
	for unit, values := range map[string][]float64{"distlock-µs": ours, "redislock-µs": theirs, "ratio": ratios} {
		slices.Sort(values)
		b.ReportMetric(values[len(values)/2], unit)
	}
}

// scriptTimer returns a function that runs one round and returns the server's µs for each lock.
func scriptTimer(b *testing.B, c peer.Contestant, addr string, keys int) func() float64 {
	lockers, err := c.Open(peer.Settings{Addrs: []string{addr}, TTL: 30 * time.Second}, 1)
	require.NoError(b, err)
	admin := redis.NewClient(&redis.Options{Addr: addr})
	b.Cleanup(func() {
		require.NoError(b, peer.CloseAll(lockers))
		require.NoError(b, admin.Close())
	})
	ctx, locks := b.Context(), 0
	return func() float64 {
		require.NoError(b, admin.ConfigResetStat(ctx).Err())
		for range locksPerRound {
			locks++
			lock, err := lockers[0].Acquire(ctx, c.Name+strconv.Itoa(locks%keys))
			require.NoError(b, err)
			require.NoError(b, lock.Release(ctx))
		}
		var calls, micros int
		stats := admin.InfoMap(ctx, "commandstats").Item("Commandstats", "cmdstat_evalsha")
		_, err := fmt.Sscanf(stats, "calls=%d,usec=%d", &calls, &micros)
		require.NoError(b, err)
		require.GreaterOrEqual(b, calls, 2*locksPerRound, "acquire and release must both be scripts")
		return float64(micros) / locksPerRound
	}
}
