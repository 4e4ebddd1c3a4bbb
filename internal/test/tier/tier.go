// Package tier tells a test in which tier it runs. What a test needs decides its tier, and build tags
// choose the tiers of a run. Each tier includes those before it.
//
//	go test ./...                          virtual time, and tests that only compute
//	go test -tags integration ./...        processes, terminals, real servers, and [Slow] tests
//	go test -tags integration,long ...     minutes of time; .ci/long runs these tests in parts
//
// A test of a later tier is in a file with that tier's tag, or calls Slow. The rest of this package
// is for tests that run in several tiers, with more cases in the later ones.
//
// A newcomer waits for the default tier, so it leaves out slow tests, and three groups that take
// long to compile: the tests of package twin, those inside package chaos, and the transport's table
// of wrapped clients. A few of its tests use miniredis on real sockets, and assert no times.
package tier

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"os"
	"os/exec"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/cryptotest"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/rig/redisserver"
)

// How the tests were built. As constants in tagged files, these would have the compiler translate
// every package of tests again for each tier.
var (
	Integration = builtWith("-tags", "integration")
	Long        = builtWith("-tags", "long")
	Race        = builtWith("-race", "true")
)

func builtWith(flag, value string) bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.ContainsFunc(info.Settings, func(s debug.BuildSetting) bool {
		return s.Key == flag && slices.Contains(strings.Split(s.Value, ","), value)
	})
}

// Size returns usual, or long with the tag long.
func Size[T any](usual, long T) T {
	if Long {
		return long
	}
	return usual
}

// Rounds returns how many of n random cases a test runs: all with the tag long, and otherwise a sixth.
func Rounds(n int) int { return Size(max(n/6, 1), n) }

// Slow skips a test in the default tier. It is for a test that needs no server, but computes for a second or more.
func Slow(tb testing.TB) {
	tb.Helper()
	if !Integration {
		tb.Skip("takes long: add -tags integration")
	}
}

// Heavy skips a test under the race detector in the default tier. It is for a test that repeats a situation so often
// that the detector would take many seconds, although other tests run the same goroutines.
func Heavy(tb testing.TB) {
	tb.Helper()
	if Race && !Integration {
		tb.Skip("takes long with the race detector: add -tags integration")
	}
}

// Seed returns the seed for a test's random choices: DISTLOCK_SEED, or 1 if that is not set.
func Seed(tb testing.TB) uint64 {
	tb.Helper()
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("DISTLOCK_SEED"), "1"), 10, 64)
	require.NoError(tb, err, "DISTLOCK_SEED")
	tb.Logf("DISTLOCK_SEED=%d", seed)
	return seed
}

// Seeded runs a test on virtual time, like [synctest.Test], with tokens that follow from [Seed]. A Locker
// takes the jitter of its backoffs from its tokens, so the backoffs repeat with the seed too. Only the
// order of goroutines and of timers that are due at once stays random.
//
// The source of the tokens belongs to the whole process, so neither the test nor a parent may be parallel.
func Seeded(t *testing.T, test func(*testing.T)) {
	t.Helper()
	// Each subtest and each round of a loop gets other tokens, or repeating a test would try nothing new.
	rounds[t]++
	stream := fnv.New64a()
	_, _ = fmt.Fprintln(stream, Seed(t), t.Name(), rounds[t])
	cryptotest.SetGlobalRandom(t, stream.Sum64())
	synctest.Test(t, test)
}

// rounds counts each test's calls of Seeded.
var rounds = make(map[*testing.T]int)

// Optimized reports whether the compiler inlines: if not, allocations and frames are
// others.
//
//go:noinline
func Optimized() bool {
	return testing.AllocsPerRun(10, func() { sink = *escaping(sink) }) == 0
}

var sink int

// escaping allocates, unless it is inlined.
func escaping(i int) *int { return &i }

// RequireRedis fails a test that cannot start redis-server. It also fails in the default tier, whose
// result must not depend on what is installed.
func RequireRedis(tb testing.TB) {
	tb.Helper()
	require.True(tb, Integration, "a test that starts redis-server needs the build tag integration")
	_, err := exec.LookPath(redisserver.Program)
	require.NoError(tb, err, "install redis-server, or leave out -tags integration")
}
