//go:build integration

package situations_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// Another library, such as Redisson, keeps its lock as a hash. It is held until it expires.
func TestALockOfAnotherLibraryIsWaitedFor(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	server.Do("HSET", "job", "4f9ae2c1:1", 1)
	server.Do("PEXPIRE", "job", 60000)
	l := newLocker(t, distlock.Config{NodeTimeout: 5 * time.Second}, server.Client())
	_, err := l.TryAcquire(background, "job")
	require.ErrorIs(t, err, distlock.ErrHeld)
	server.Do("PEXPIRE", "job", 500)
	require.NoError(t, lockOnce(l, "job"))
}

func TestARefusedCallerLearnsTheOwner(t *testing.T) {
	t.Parallel()
	onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
		// With the recovery, a node that has started later than the majority would still pause, and never get the key.
		cfg := distlock.Config{Owner: "web-7", NodeTimeout: 5 * time.Second, NoRecovery: true}
		h, err := newLocker(t, cfg, redistest.Clients(servers)...).Acquire(background, "job")
		require.NoError(t, err)
		for _, s := range servers { // a majority has granted it, the rest will
			s.Await(func() bool { return s.Do("GET", "job") == h.Token() })
		}
		other := newLocker(t, distlock.Config{NodeTimeout: 5 * time.Second}, redistest.Clients(servers)...)
		_, err = other.TryAcquire(background, "job")
		require.ErrorIs(t, err, distlock.ErrHeld)
		require.Regexp(t, `held by web-7, lease ends in [0-9.]+s \(`, err.Error())
		status, err := other.Inspect(background, "job")
		require.NoError(t, err)
		require.Equal(t, "web-7", status.Owner)
		for _, v := range status.Votes {
			require.Equal(t, "web-7", v.Owner)
		}
	})
}
