// Package memory keeps locks within one process. Use it for unit tests, for development, and for a
// program with only one instance. It needs no server, and compiles no Redis client into a program.
//
// Use it like package single:
//
//	locker, err := memory.New(distlock.Config{})
//
// # Unit tests
//
// A [Server] stands for the Redis, and each of its Lockers stands for one process:
//
//	func TestTheReportIsNotWrittenTwice(t *testing.T) {
//		var server memory.Server
//		here, err := server.Locker(distlock.Config{})
//		require.NoError(t, err)
//		elsewhere, err := server.Locker(distlock.Config{})
//		require.NoError(t, err)
//		_, err = elsewhere.Acquire(t.Context(), "report")
//		require.NoError(t, err)
//
//		require.ErrorIs(t, WriteReport(t.Context(), here), distlock.ErrHeld)
//	}
//
// On the virtual time of [testing/synctest], tests of leases and waits take no time. Create the
// Server inside the bubble, because the bubble has its own clock.
//
// # A program without Redis
//
// A program with only one instance can take its Locker from [New], and move to Redis later without
// changing its calls. These locks exclude only the goroutines of one process. So in a rolling
// update, the old and the new process both do the work. The completion records of Once end with the
// process, so each job runs again after a restart.
package memory

import (
	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/memstore"
)

// New returns a Locker that has a [Server] of its own.
func New(cfg distlock.Config) (*distlock.Locker, error) { return new(Server).Locker(cfg) }

// A Server keeps locks as a Redis would. Its zero value is ready to use, also inside
// [testing/synctest]. All methods are safe for concurrent use. A Server must not be copied after its
// first use.
type Server struct{ locks memstore.Server }

// Locker returns a new Locker that shares its locks with all other Lockers of s. In a test, each
// can stand for a process. It ignores Config.MinReplicas and Config.NoPipelining, and never delays
// new locks for lock recovery, RestartGuard or FailoverGuard.
func (s *Server) Locker(cfg distlock.Config) (*distlock.Locker, error) { return s.locks.Locker(cfg) }

// Delete deletes a key, as DEL does on Redis. name includes Config.KeyPrefix. The holder's next
// renewal fails with [distlock.ErrLost]. Waiters poll as they do on Redis, so one may need up to a
// second to notice that the key is gone.
func (s *Server) Delete(name string) { s.locks.Delete(name) }

// SetDown starts or ends an outage for all Lockers. While s is down, requests are never carried
// out, and fail with [distlock.ErrUnavailable] after Config.NodeTimeout. Leases keep running out
// meanwhile.
func (s *Server) SetDown(down bool) { s.locks.SetDown(down) }

// SetPartitioned starts or ends an outage for l alone, as if its process were partitioned. Use it
// to let a standby take over from a leader that is still running.
//
// The requests of l fail as after [Server.SetDown]. Its work is cancelled when its leases run out,
// and only then can another Locker take them over. SetPartitioned does nothing if l is not a Locker
// of s.
func (s *Server) SetPartitioned(l *distlock.Locker, partitioned bool) {
	s.locks.SetPartitioned(l, partitioned)
}
