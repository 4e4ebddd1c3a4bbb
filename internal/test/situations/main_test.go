//go:build integration

package situations_test

import (
	"context"
	"errors"
	"flag"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/redlock"
	"github.com/lilith/distlock/single"
)

func TestMain(m *testing.M) {
	logging.Disable()                   // go-redis logs each broken connection
	_ = flag.Set("test.parallel", "22") // the tests mostly wait, also for the pause of each new server
	// go-redis leaves this goroutine behind for each client of a server that announces its maintenance.
	redistest.VerifyNoLeaks(m, goleak.IgnoreAnyFunction("github.com/redis/go-redis/v9/maintnotifications.(*CircuitBreakerManager).cleanupLoop"))
}

var background = context.Background()

const (
	// testTimeout bounds each wait. Only a failing test reaches it.
	testTimeout = 20 * time.Second

	// never is a polling interval that is longer than any test, so a waiter gets the lock only if it is
	// notified.
	never = time.Hour
)

// newLocker returns a Locker on one client, or on a quorum of several. It is closed with the
// test.
func newLocker(t *testing.T, cfg distlock.Config, clients ...redis.UniversalClient) *distlock.Locker {
	t.Helper()
	l, err := lockerOn(cfg, clients...)
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l
}

func lockerOn(cfg distlock.Config, clients ...redis.UniversalClient) (*distlock.Locker, error) {
	if len(clients) == 1 {
		return single.New(clients[0], cfg)
	}
	return redlock.New(clients, cfg)
}

// onOneAndThree runs a test on one node and on a quorum of three.
func onOneAndThree(t *testing.T, test func(t *testing.T, servers []*redistest.Server)) {
	for name, n := range map[string]int{"one node": 1, "three nodes": 3} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, redistest.StartN(t, n))
		})
	}
}

// attempts returns how many attempts a failed acquisition made.
func attempts(err error) int {
	var failed *distlock.AcquisitionError
	errors.As(err, &failed)
	if failed == nil {
		return 0
	}
	return failed.Attempts
}

func isHeld(err error) bool { return errors.Is(err, distlock.ErrHeld) }

// lockOnce acquires a lock, waiting a few seconds at most, and releases it.
func lockOnce(l *distlock.Locker, key string) error {
	h, err := l.WaitForLock(background, key, 5*time.Second)
	if err != nil {
		return err
	}
	return h.Release(background)
}

func second[T any](_ T, err error) error { return err }

func tryOnce(l *distlock.Locker, key string) error {
	h, err := l.TryAcquire(background, key)
	if err != nil {
		return err
	}
	_ = h.Release(background) // a loaded machine may answer too late
	return nil
}
