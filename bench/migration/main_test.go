//go:build integration

package migration_test

import (
	"context"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/bench/internal/server"
	"github.com/lilith/distlock/bench/internal/servertest"
	"github.com/lilith/distlock/single"
)

func TestMain(m *testing.M) {
	logging.Disable()
	goleak.VerifyTestMain(m)
}

// A world is one server, and a Locker on it.
type world struct {
	*testing.T
	ctx    context.Context
	server *server.Server
	client *redis.Client
	locker *distlock.Locker
}

func newWorld(t *testing.T, cfg distlock.Config) world {
	t.Helper()
	t.Parallel()
	s := servertest.Start(t, 1)[0]
	client := newClient(t, s)
	cfg.NoRecovery = true // The server has just started, and no test restarts it.
	locker, err := single.New(client, cfg)
	require.NoError(t, err)
	t.Cleanup(func() { _ = locker.Close() }) // fails if the test has killed the server
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	return world{t, ctx, s, client, locker}
}

func newClient(t *testing.T, s *server.Server) *redis.Client {
	client := redis.NewClient(&redis.Options{Addr: s.Addr()})
	t.Cleanup(func() { require.NoError(t, client.Close()) })
	return client
}

// acquire returns a lease of an hour, which nothing renews.
func (w world) acquire(key string) *distlock.Handle {
	w.Helper()
	handle, err := w.locker.TryAcquire(w.ctx, key, distlock.WithTTL(time.Hour))
	require.NoError(w, err)
	return handle
}

func (w world) requireHeld(key string) {
	w.Helper()
	_, err := w.locker.TryAcquire(w.ctx, key)
	require.ErrorIs(w, err, distlock.ErrHeld)
}

// requireExpiry allows for a slow machine. The tests' times are far enough apart for that.
func (w world) requireExpiry(key string, want time.Duration) {
	w.Helper()
	left, err := w.client.PTTL(w.ctx, key).Result()
	require.NoError(w, err)
	require.InDelta(w, want.Seconds(), left.Seconds(), time.Minute.Seconds())
}

func (w world) exists(key string) bool { return w.client.Exists(w.ctx, key).Val() == 1 }

func (w world) delete(keys ...string) { require.NoError(w, w.client.Del(w.ctx, keys...).Err()) }

func (w world) cancelled() context.Context {
	ctx, cancel := context.WithCancel(w.ctx)
	cancel()
	return ctx
}
