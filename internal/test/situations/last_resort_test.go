//go:build integration

package situations_test

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// A routeHook dials another address than the client's.
type routeHook struct {
	redistest.IdleHook
	to string
}

func (h *routeHook) DialHook(next redis.DialHook) redis.DialHook {
	return func(ctx context.Context, network, _ string) (net.Conn, error) { return next(ctx, network, h.to) }
}

// A routedProgram has full pools of idle connections, which lead through a link to its master. It is so patient that
// nothing in these tests waits for its ReadTimeout.
type routedProgram struct {
	routeHook
	client *redis.Client // of the master
	locker *distlock.Locker
	master *redistest.Server
	link   *redistest.Proxy
}

var routes = []string{"dial hook", "TLS", "password", "Sentinel", "Cluster", "Ring"}

func startRoutedProgram(t *testing.T, route string) *routedProgram {
	d := startDeployment(t, route, false)
	p := &routedProgram{master: d.masters[0], link: redistest.NewLink(t, d.masters[0].Addr(), 0)}
	p.to = p.link.Addr()
	options := clientOptions{PoolSize: idleConns, ReadTimeout: time.Minute}
	newClient := func(o *redis.Options) *redis.Client {
		o.PoolSize, o.ReadTimeout = options.PoolSize, options.ReadTimeout
		client := redistest.Connect(t, o)
		client.AddHook(p)
		return client
	}
	var client redis.UniversalClient
	var err error
	switch route {
	case "Sentinel":
		options.Dialer = d.via(func(string) string { return p.to })
		client = d.clients(t, options)[0]
		p.client = client.(*redis.Client)
	case "Cluster":
		cluster := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{p.master.Addr()}, NewClient: newClient})
		p.client, err = cluster.MasterForKey(background, "job")
		client = cluster
	case "Ring":
		ring := redis.NewRing(&redis.RingOptions{
			Addrs: map[string]string{"a": p.master.Addr()}, NewClient: newClient, HeartbeatFrequency: never,
		})
		p.client, err = ring.GetShardClientForKey("job")
		client = ring
	default:
		o := &redis.Options{Addr: redistest.ClosedAddr(t)} // Only the hook finds the server.
		switch route {
		case "TLS":
			p.to, o.TLSConfig = redistest.NewTLS(t, p.to)
		case "password":
			p.master.Do("ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all", "-@pubsub")
			o.Username, o.Password = "app", "secret"
		}
		p.client = newClient(o)
		client = p.client
	}
	require.NoError(t, err)
	t.Cleanup(func() { _ = client.Close() })
	require.NoError(t, p.client.Ping(background).Err())
	redistest.FillPools(t, p.client, idleConns)
	p.locker = newLocker(t, distlock.Config{TTL: 2 * time.Minute}, client)
	require.NoError(t, lockOnce(p.locker, "first"))
	return p
}

// lockInTrouble starts a call, and returns after the first rounds of the last resort, which begin after five seconds.
func (p *routedProgram) lockInTrouble() <-chan error {
	result := inBackground(func() error { return second(p.locker.TryAcquire(background, "job")) })
	time.Sleep(7500 * time.Millisecond)
	return result
}

func TestAStallClosesNoConnectionBeyondTheLibrarysQuota(t *testing.T) {
	inParallel(t, routes, func(t *testing.T, route string) {
		p := startRoutedProgram(t, route)
		thaw := freeze(t, p.master)
		result := p.lockInTrouble()
		left := p.client.PoolStats().IdleConns
		thaw()
		require.NoError(t, <-result)
		require.GreaterOrEqual(t, int(left), idleConns/3-1, "a third of the pool, less one to make room")
	})
}

func TestACallOutlivesAnOutageThatHasFilledTheLibrarysQuota(t *testing.T) {
	inParallel(t, routes, func(t *testing.T, route string) {
		p := startRoutedProgram(t, route)
		p.link.HoldAll()
		result := p.lockInTrouble()
		p.link.DropOpen()
		p.link.Heal()
		select {
		case err := <-result:
			require.NoError(t, err)
		case <-time.After(testTimeout):
			require.Fail(t, "the call waits for the client's ReadTimeout")
		}
	})
}
