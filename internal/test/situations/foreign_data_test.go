//go:build integration

package situations_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// keepData stores a program's data on the servers, and requires that it is unchanged when the test ends.
func keepData(t *testing.T, servers []*redistest.Server, command, key string, args ...any) {
	for _, s := range servers {
		s.Do(append([]any{command, key}, args...)...)
		before := s.Do("DUMP", key)
		t.Cleanup(func() {
			require.Equal(t, before, s.Do("DUMP", key), key)
			require.EqualValues(t, -1, s.Do("PTTL", key), "%s has an expiry", key)
		})
	}
}

func noWork(context.Context) error { return nil }

func TestLocksWorkBesideAProgramsQueue(t *testing.T) {
	t.Parallel()
	onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
		keepData(t, servers, "ZADD", "{mail}:queue", 1, "job-1", 2, "job-2")
		cfg := distlock.Config{NodeTimeout: testTimeout}
		holder, waiter := newLocker(t, cfg, redistest.Clients(servers)...), newLocker(t, cfg, redistest.Clients(servers)...)
		held, err := holder.Acquire(background, "mail")
		require.NoError(t, err)
		waited := make(chan error, 1)
		go func() {
			_, err := waiter.Once(t.Context(), "mail", time.Hour, noWork)
			waited <- err
		}()
		servers[0].Await(func() bool { return servers[0].Requests()["zrange"] > 0 }) // the waiter has met the set
		require.NoError(t, held.Release(background))
		require.NoError(t, <-waited)
	})
}

func TestAnErrorNamesAProgramsDataThatIsInTheWay(t *testing.T) {
	t.Parallel()
	onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
		cfg := distlock.Config{NodeTimeout: testTimeout}
		l := newLocker(t, cfg, redistest.Clients(servers)...)
		cfg.NoFencing = true
		unfenced := newLocker(t, cfg, redistest.Clients(servers)...)
		for key, data := range map[string]string{"import": "{import}:success", "garden": "{garden}:fence"} {
			keepData(t, servers, "SET", data, 4711)
			ran, err := l.Once(background, key, time.Hour, noWork)
			require.False(t, ran)
			require.ErrorIs(t, err, distlock.ErrRejected)
			require.ErrorContains(t, err, data)
			require.ErrorContains(t, err, "KeyPrefix")

			require.NoError(t, lockOnce(unfenced, key), "a lock that needs neither key")
			_, err = l.Inspect(background, key)
			require.NoError(t, err)
		}
	})
}

func TestAQuorumOutvotesAProgramsDataOnOneNode(t *testing.T) {
	t.Parallel()
	servers := redistest.StartN(t, 3)
	l := newLocker(t, distlock.Config{NodeTimeout: testTimeout}, redistest.Clients(servers)...)
	for key, data := range map[string]string{"import": "{import}:success", "garden": "{garden}:fence"} {
		keepData(t, servers[:1], "SET", data, 4711)
		for _, want := range []bool{true, false} {
			ran, err := l.Once(background, key, time.Hour, noWork)
			require.NoError(t, err)
			require.Equal(t, want, ran, key)
		}
	}
}

// quietGet precedes a script, and makes its GET answer false for a key of another type, as Garnet does.
const quietGet = `local server = redis
local function quiet(run)
  return function(command, ...)
    if command == 'GET' and server.call('TYPE', ...).ok ~= 'string' then
      return false
    end
    return run(command, ...)
  end
end
local redis = {call = quiet(server.call), pcall = quiet(server.pcall), error_reply = server.error_reply}
`

func TestAKeyThatGetDoesNotShowIsNotFree(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	addr := redistest.NewFilter(t, server.Addr(), func(request []string, forward func([]string) string) string {
		if request[0] == "eval" { // so the server never has the script that EVALSHA names
			request[1] = quietGet + request[1]
		}
		return forward(request)
	})
	l := newLocker(t, patientConfig(), redistest.NewClient(t, addr))

	require.NoError(t, second(l.TryAcquire(background, "catalog", distlock.WithShared())))
	require.ErrorIs(t, second(l.TryAcquire(background, "catalog")), distlock.ErrHeld)
	status, err := l.Inspect(background, "catalog")
	require.NoError(t, err)
	require.Equal(t, 1, status.Readers)

	for key, data := range map[string]string{"user": "user", "garden": "{garden}:fence"} {
		keepData(t, []*redistest.Server{server}, "HSET", data, "name", "rose")
		require.ErrorIs(t, second(l.TryAcquire(background, key)), distlock.ErrRejected, data)
	}
}
