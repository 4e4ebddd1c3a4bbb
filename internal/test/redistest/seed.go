package redistest

import (
	"cmp"
	"os"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

// Seed returns the seed for a test's random choices: DISTLOCK_SEED, or 1 if that is not set.
func Seed(tb testing.TB) uint64 {
	tb.Helper()
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("DISTLOCK_SEED"), "1"), 10, 64)
	require.NoError(tb, err, "DISTLOCK_SEED")
	tb.Logf("DISTLOCK_SEED=%d", seed)
	return seed
}

// Rounds returns how many of n random cases a test runs. The race detector makes each several times
// slower, and finds a data race in the first few.
func Rounds(n int) int {
	if Race {
		return max(n/6, 1)
	}
	return n
}
