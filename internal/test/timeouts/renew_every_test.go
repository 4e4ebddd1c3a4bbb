package timeouts_test

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

var often = distlock.WithRenewEvery(250 * time.Millisecond)

// A slowConn leads to a server that needs 10 ms for each script, and runs one pipeline after the other.
type slowConn struct {
	net.Conn
	turn chan struct{} // shared by all connections
}

func (c slowConn) Write(pipeline []byte) (int, error) {
	c.turn <- struct{}{}
	time.Sleep(time.Duration(bytes.Count(pipeline, []byte("\r\neval"))) * 10 * time.Millisecond)
	<-c.turn
	return c.Conn.Write(pipeline)
}

func connectSlowly(t *testing.T, s *redistest.Server) redis.UniversalClient {
	turn := make(chan struct{}, 1)
	return redistest.Connect(t, &redis.Options{Addr: s.Addr(), Dialer: func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := redistest.Dial(ctx, network, addr)
		return slowConn{conn, turn}, err
	}})
}

func connectWithFewConnections(t *testing.T, s *redistest.Server) redis.UniversalClient {
	return redistest.Connect(t, &redis.Options{Addr: redistest.NewLink(t, s.Addr(), 20*time.Millisecond).Addr(), PoolSize: 4})
}

func TestEarlyRenewalsLeaveRoomForOtherCallsIfFewerFitThanTheirBudget(t *testing.T) {
	for name, c := range map[string]struct {
		cfg     distlock.Config
		connect func(*testing.T, *redistest.Server) redis.UniversalClient
	}{
		"no pipelines":  {distlock.Config{NoPipelining: true}, connectWithFewConnections},
		"a slow server": {distlock.Config{}, connectSlowly},
	} {
		redistest.RunVirtual(t, name, func(t *testing.T) {
			l := newLocker(t, c.cfg, c.connect(t, redistest.Start(t)))
			handles := make([]*distlock.Handle, 100)
			for i := range handles {
				var err error
				handles[i], err = l.Acquire(background, fmt.Sprint("shard:", i), often)
				require.NoError(t, err)
			}
			renewals := func() (sum int) {
				for _, h := range handles {
					sum += h.Info().Extensions
				}
				return sum
			}
			before := renewals()
			for range 10 {
				ctx, cancel := context.WithTimeout(background, time.Second)
				require.NoError(t, l.Do(ctx, "order", func(context.Context) error { return nil }))
				cancel()
				time.Sleep(300 * time.Millisecond)
			}
			require.Greater(t, renewals()-before, len(handles), "the early renewals have stopped")
			var releases sync.WaitGroup
			for _, h := range handles {
				releases.Go(func() { assert.NoError(t, h.Release(background)) })
			}
			releases.Wait()
		})
	}
}

func TestDistanceDoesNotHoldBackEarlyRenewals(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		l := newLocker(t, distlock.Config{}, redistest.NewLink(t, redistest.Start(t).Addr(), 150*time.Millisecond).Client())
		handles := make([]*distlock.Handle, 100) // so many that they wait for pipelines, which could look like a backlog
		for i := range handles {
			var err error
			handles[i], err = l.Acquire(background, fmt.Sprint("shard:", i), often)
			require.NoError(t, err)
			time.Sleep(7 * time.Millisecond) // spreads the renewals over their interval
		}
		time.Sleep(5 * time.Second) // for the logins
		before := make([]int, len(handles))
		for range 5 {
			for i, h := range handles {
				before[i] = h.Info().Extensions
			}
			time.Sleep(1100 * time.Millisecond)
			for i, h := range handles {
				require.GreaterOrEqual(t, h.Info().Extensions-before[i], 3, "an answer may wait for the next flight")
			}
		}
		for _, h := range handles {
			require.NoError(t, h.Release(background))
		}
	})
}

// After such a move, the quickest round trip that the client has seen makes each answer look late.
func TestAMasterThatBecomesDistantDoesNotEndEarlyRenewals(t *testing.T) {
	for leases, least := range map[int]int{2: 40, 10: 40, 50: 2} { // of each lease in ten seconds
		redistest.Virtual(t, func(t *testing.T) {
			proxy := redistest.NewProxy(t, redistest.Start(t).Addr())
			l := newLocker(t, distlock.Config{TTL: time.Hour}, proxy.Client())
			handles, before := make([]*distlock.Handle, leases), make([]int, leases)
			for i := range handles {
				var err error
				handles[i], err = l.Acquire(background, fmt.Sprint("shard:", i), often)
				require.NoError(t, err)
				time.Sleep(65 * time.Millisecond)
			}
			proxy.Delay(80 * time.Millisecond)
			time.Sleep(5 * time.Second) // for the logins
			for i, h := range handles {
				before[i] = h.Info().Extensions
			}
			time.Sleep(10*time.Second + 300*time.Millisecond)
			for i, h := range handles {
				require.GreaterOrEqual(t, h.Info().Extensions-before[i], least, "lease %d of %d", i, leases)
			}
			for _, h := range handles {
				require.NoError(t, h.Release(background))
			}
		})
	}
}

func TestAHungMinorityDoesNotHoldBackEarlyRenewals(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		servers := redistest.StartN(t, 3)
		l := newLocker(t, distlock.Config{}, redistest.Clients(servers)...)
		group, err := l.AcquireAll(background, strings.Split("abcdefghijkl", ""), often) // enough keys for renewals to be left out
		require.NoError(t, err)
		servers[0].Freeze()
		defer servers[0].Thaw()
		time.Sleep(5*time.Second + 100*time.Millisecond)
		require.Equal(t, 20, group.Handle("a").Info().Extensions)
		require.NoError(t, group.Release(background))
	})
}
