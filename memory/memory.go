// Package memory keeps locks within one process, for unit tests, for development, and for a program with only
// one instance. It needs no server, and a program that imports it compiles no Redis client. Its locks exclude
// no other process, and the records of Once end with the process.
//
// Use it like package single:
//
//	locker, err := memory.New(distlock.Config{})
//
// In a unit test, a [Server] stands for the Redis, and each [distlock.Locker] of it for one process:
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
package memory

import (
	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/memstore"
)

// New returns a Locker over a Server of its own.
func New(cfg distlock.Config) (*distlock.Locker, error) { return new(Server).Locker(cfg) }

// A Server keeps locks as a Redis would. Its zero value is ready to use, also inside
// [testing/synctest]. All methods are safe for concurrent use. A Server must not be copied after its
// first use.
type Server struct{ locks memstore.Server }

// Locker returns a Locker that shares the locks of s with all others. In a test, each can stand for a
// process of its own. It ignores Config.MinReplicas and Config.NoPipelining, and never waits for a guard.
func (s *Server) Locker(cfg distlock.Config) (*distlock.Locker, error) { return s.locks.Locker(cfg) }

// Delete deletes a key, as DEL does on Redis. The owner loses its lease: the next extension fails with
// [distlock.ErrLost]. name includes Config.KeyPrefix.
func (s *Server) Delete(name string) { s.locks.Delete(name) }

// SetDown starts or ends an outage. While s is down, it answers nothing: requests fail with
// [distlock.ErrUnavailable] after Config.NodeTimeout, and are never carried out. Leases keep running.
func (s *Server) SetDown(down bool) { s.locks.SetDown(down) }

// SetPartitioned starts or ends an outage for l alone, as if the network had cut off its process. The
// requests of l fail as after [Server.SetDown], so its work is cancelled when its leases run out, and only
// then can another Locker take them over. It does nothing if l is not a Locker of s.
func (s *Server) SetPartitioned(l *distlock.Locker, partitioned bool) {
	s.locks.SetPartitioned(l, partitioned)
}
