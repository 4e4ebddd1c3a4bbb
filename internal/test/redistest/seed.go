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
