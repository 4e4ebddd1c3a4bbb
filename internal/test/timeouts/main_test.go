package timeouts_test

import (
	"context"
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
	logging.Disable() // go-redis logs each broken connection
	goleak.VerifyTestMain(m)
}

var background = context.Background()

// testTimeout bounds each wait. Only a failing test reaches it.
const testTimeout = 20 * time.Second

// newLocker returns a Locker on one client, or on a quorum of several. It is closed with the test.
func newLocker(t *testing.T, cfg distlock.Config, clients ...redis.UniversalClient) (l *distlock.Locker) {
	t.Helper()
	var err error
	if len(clients) == 1 {
		l, err = single.New(clients[0], cfg)
	} else {
		l, err = redlock.New(clients, cfg)
	}
	require.NoError(t, err)
	t.Cleanup(func() {
		took := redistest.Took(t, func() { _ = l.Close() }) // it fails if a request is in flight
		require.LessOrEqual(t, took, 2*time.Second, "Close")
	})
	return l
}

// onOneAndThree runs a test on virtual time, with one node and with a quorum of three.
func onOneAndThree(t *testing.T, test func(t *testing.T, servers []*redistest.Server)) {
	for name, n := range map[string]int{"one node": 1, "three nodes": 3} {
		redistest.RunVirtual(t, name, func(t *testing.T) { test(t, redistest.StartN(t, n)) })
	}
}

func second[T any](_ T, err error) error { return err }
