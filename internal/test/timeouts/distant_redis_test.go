package timeouts_test

import (
	"crypto/tls"
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// distantRoundTrip is half of the default NodeTimeout.
const distantRoundTrip = 100 * time.Millisecond

// A new process has to connect, to perform the TLS handshake and to send the source of the script. That takes
// several round trips, and so more than one NodeTimeout.
func TestNewProcessesGetALockOnADistantRedis(t *testing.T) {
	for _, secure := range []bool{false, true} {
		for calls, cfg := range map[int]distlock.Config{1: {NodeTimeout: 2 * distantRoundTrip}, 10: {}} {
			t.Run(fmt.Sprintf("TLS %t, %d calls at once", secure, calls), func(t *testing.T) {
				onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
					l := newLocker(t, cfg, distantClients(t, servers, secure)...)
					var all errgroup.Group
					for i := range calls {
						all.Go(func() error { return second(l.TryAcquire(background, fmt.Sprint("job:", i))) })
					}
					require.NoError(t, all.Wait())
				})
			})
		}
	}
}

// distantClients returns new clients, in default settings.
func distantClients(t *testing.T, servers []*redistest.Server, secure bool) []redis.UniversalClient {
	var clients []redis.UniversalClient
	for _, s := range servers {
		addr := s.Addr()
		var config *tls.Config
		if secure {
			addr, config = redistest.NewTLS(t, addr)
		}
		client := redistest.Connect(t, &redis.Options{Addr: redistest.NewLink(t, addr, distantRoundTrip).Addr(), TLSConfig: config})
		clients = append(clients, client)
	}
	return clients
}
