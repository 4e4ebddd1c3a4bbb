package situations_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/google/uuid"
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
	t.Parallel()
	for _, secure := range []bool{false, true} {
		t.Run(fmt.Sprintf("TLS %t", secure), func(t *testing.T) {
			t.Parallel()
			onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
				t.Run("one call", func(t *testing.T) {
					var err error
					// A loaded machine adds latency, which counts for less if all other times are longer.
					for _, scale := range []time.Duration{1, 2, 4, 8, 8} {
						cfg := distlock.Config{NodeTimeout: 2 * scale * distantRoundTrip}
						l := newLocker(t, cfg, distantClients(t, servers, scale*distantRoundTrip, secure)...)
						if err = tryOnce(l, uuid.NewString()); err == nil {
							return
						}
					}
					t.Errorf("no new process got a free lock: %v", err)
				})
				t.Run("ten calls at once", func(t *testing.T) {
					l := newLocker(t, distlock.Config{}, distantClients(t, servers, distantRoundTrip, secure)...)
					var calls errgroup.Group
					for i := range 10 {
						calls.Go(func() error {
							_, err := l.WaitForLock(background, fmt.Sprint("job:", i), testTimeout)
							return err
						})
					}
					require.NoError(t, calls.Wait())
				})
			})
		})
	}
}

// distantClients empties the servers' script caches and returns new clients, in default settings.
func distantClients(t *testing.T, servers []*redistest.Server, roundTrip time.Duration, secure bool) []redis.UniversalClient {
	var clients []redis.UniversalClient
	for _, s := range servers {
		s.Do("SCRIPT", "FLUSH")
		addr := s.Addr()
		var config *tls.Config
		if secure {
			addr, config = redistest.NewTLS(t, addr)
		}
		client := redis.NewClient(&redis.Options{Addr: redistest.NewLink(t, addr, roundTrip).Addr(), TLSConfig: config})
		t.Cleanup(func() { _ = client.Close() })
		clients = append(clients, client)
	}
	return clients
}

func tryOnce(l *distlock.Locker, key string) error {
	h, err := l.TryAcquire(background, key)
	if err != nil {
		return err
	}
	_ = h.Release(background) // a loaded machine may answer too late
	return nil
}

// A node that accepts connections but does not answer, and an unreachable node, must cost about one
// NodeTimeout, although a new connection may take longer.
func TestAHangingNodeCostsAboutOneNodeTimeout(t *testing.T) {
	t.Parallel()
	const (
		timeout = 500 * time.Millisecond
		bound   = 5 * timeout // for a loaded machine
	)
	silent := func(t *testing.T) redis.UniversalClient {
		return redistest.NewClient(t, redistest.NewMock(t, func([]string) string { return "" }))
	}
	unreachable := func(t *testing.T) redis.UniversalClient {
		ended := make(chan struct{}) // go-redis continues to dial after the call has ended
		client := redis.NewClient(&redis.Options{Dialer: func(ctx context.Context, _, _ string) (net.Conn, error) {
			select {
			case <-ctx.Done():
				return nil, ctx.Err()
			case <-ended:
				return nil, net.ErrClosed
			}
		}})
		t.Cleanup(func() {
			close(ended)
			_ = client.Close()
		})
		return client
	}
	frozen := func(t *testing.T) redis.UniversalClient {
		server := redistest.Start(t)
		client := server.Client()
		require.NoError(t, client.Ping(background).Err()) // a connection that is open already
		server.Freeze()
		t.Cleanup(server.Thaw)
		return client
	}
	for name, hanging := range map[string]func(*testing.T) redis.UniversalClient{
		"silent": silent, "unreachable": unreachable, "frozen": frozen,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLocker(t, distlock.Config{NodeTimeout: timeout}, hanging(t))
			start := time.Now()
			_, err := l.TryAcquire(background, "job")
			require.ErrorIs(t, err, distlock.ErrUnavailable)
			require.Less(t, time.Since(start), bound)
		})
		t.Run(name+", one of three", func(t *testing.T) {
			t.Parallel()
			servers := redistest.StartN(t, 2)
			l := newLocker(t, distlock.Config{NodeTimeout: timeout}, hanging(t), servers[0].Client(), servers[1].Client())
			start := time.Now()
			require.NoError(t, tryOnce(l, "job"))
			require.Less(t, time.Since(start), bound)
		})
	}
}
