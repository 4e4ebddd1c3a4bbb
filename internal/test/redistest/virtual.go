package redistest

import (
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/test/tier"
)

// Virtual runs a test on virtual time, with the real go-redis. In it, the servers of this package are
// miniredis, and all connections are in memory. Create clients with [Connect] or the methods named
// Client. A timeout then takes no real time, and ends at the same instant on every machine. Backoffs
// follow from the seed, as [tier.Seeded] explains.
//
// go-redis shares a pool of timers among all clients, and a timer must not enter or leave virtual
// time. So the test must not be parallel, and each test of its package that uses go-redis on real
// time must be: package testing starts parallel tests after all others have ended.
//
// These are the other pitfalls:
//
//   - Dial with [Dial], and start subtests with [RunVirtual].
//   - Virtual time stands still while a goroutine waits for a mutex or a sync.Once, so neither may
//     be held across I/O. If a test hangs, look for sync.Mutex.Lock in its stacks.
//   - Prefer Virtual to a plain synctest.Test if several nodes may fail together, because the race
//     detector can crash there.
//   - The connection of a subscription ends with its context, so only a real server shows that the
//     library closes it.
//   - ACLs, replicas, Cluster, Sentinel and maintenance notifications need real servers.
func Virtual(t *testing.T, test func(*testing.T)) {
	t.Helper()
	// The timers of a bubble share one context of the race detector, which crashes if two threads fire
	// timers at once (go.dev/issue/78156). The detector needs no second thread to find a race.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	if !tier.Race { // One thread and fewer collections halve the processor time.
		defer debug.SetGCPercent(debug.SetGCPercent(800))
	}
	emptyPools()
	defer emptyPools()
	tier.Seeded(t, func(t *testing.T) {
		// go-redis's last dials end in this time. A goroutine that outlasts it has
		// leaked, and synctest fails the test.
		t.Cleanup(func() { time.Sleep(2 * time.Minute) })
		test(t)
	})
}

// RunVirtual runs a subtest with [Virtual]. A test that is on virtual time already cannot have subtests.
func RunVirtual(t *testing.T, name string, test func(*testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { Virtual(t, test) })
}

// emptyPools empties each sync.Pool. An item survives one collection.
func emptyPools() {
	runtime.GC()
	runtime.GC()
}

// isVirtual reports whether the caller runs on virtual time, which has no monotonic reading.
func isVirtual() bool { return !strings.Contains(time.Now().String(), " m=") }

// Took returns how long f takes. It fails on real time, where the result would depend on the machine.
func Took(tb testing.TB, f func()) time.Duration {
	tb.Helper()
	require.True(tb, isVirtual(), "durations are asserted only on virtual time")
	began := time.Now()
	f()
	return time.Since(began)
}
