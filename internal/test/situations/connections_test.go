//go:build integration

package situations_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// wrapConns returns a dialer that passes each new connection through wrap.
func wrapConns(wrap func(net.Conn) net.Conn) dialer {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return wrap(conn), nil
	}
}

// A tunnelConn refuses deadlines, as a channel of SSH does.
type tunnelConn struct{ net.Conn }

func (tunnelConn) SetDeadline(time.Time) error      { return os.ErrNoDeadline }
func (tunnelConn) SetReadDeadline(time.Time) error  { return os.ErrNoDeadline }
func (tunnelConn) SetWriteDeadline(time.Time) error { return os.ErrNoDeadline }

func TestLocksWorkThroughATunnelWithoutDeadlines(t *testing.T) {
	onKinds(t, commonKinds, func(t *testing.T, d *deployment) {
		dial := wrapConns(func(conn net.Conn) net.Conn { return tunnelConn{conn} })
		options, ctx := clientOptions{Dialer: dial, ReadTimeout: -2, WriteTimeout: -2}, boundedContext(t)
		require.NoError(t, d.clients(t, options)[0].Ping(ctx).Err(), "the program's own command")
		cfg := patientConfig()
		waits := logWaits(&cfg)
		l := d.locker(t, cfg, options)
		h, err := l.TryAcquire(ctx, "export")
		require.NoError(t, err)
		require.NoError(t, h.Extend(ctx, 0))
		result := waits.startWaiter(ctx, t, d.locker(t, cfg, options), "export")
		require.NoError(t, h.Release(ctx))
		require.NoError(t, <-result)
		require.NoError(t, second(l.Once(ctx, "job", time.Hour, noWork)))
	})
}

const idleConns = 30

// lockerWithFullPools returns a Locker that holds a lock. Both pools of its clients are full of
// idle connections.
func lockerWithFullPools(t *testing.T, d *deployment, o clientOptions) (*distlock.Locker, *distlock.Handle) {
	bare := *d
	bare.wrapper, o.PoolSize = "", idleConns
	var clients []redis.UniversalClient
	for _, client := range bare.clients(t, o) {
		clients = append(clients, wrapClient(t, d.wrapper, client))
		var err error
		switch c := client.(type) {
		case *redis.ClusterClient:
			client, err = c.MasterForKey(background, "held")
		case *redis.Ring:
			client, err = c.GetShardClientForKey("held")
		}
		require.NoError(t, err)
		require.NoError(t, client.Ping(background).Err())
		redistest.FillPools(t, client.(*redis.Client), idleConns)
	}
	l := newLocker(t, distlock.Config{TTL: time.Hour, NodeTimeout: time.Second}, clients...)
	h := mustLock(t, l, "held")
	await(t, "each master has the lock", func() bool { return copies("held", d.masters...) == len(d.masters) })
	return l, h
}

func TestEachKindOfClientOutlivesDeadConnectionsInBothPools(t *testing.T) {
	onKinds(t, commonKinds, func(t *testing.T, d *deployment) {
		var links []*redistest.Proxy
		l, h := lockerWithFullPools(t, d, clientOptions{Dialer: d.via(func(master string) string {
			links = append(links, redistest.NewLink(t, master, 0))
			return links[len(links)-1].Addr()
		})})
		for _, link := range links {
			link.DropOpen()
		}
		require.NoError(t, second(l.TryAcquire(background, "new")))
		require.NoError(t, h.Release(background))
	})
}

func TestNoPipeliningOutlivesAPoolOfDeadConnections(t *testing.T) {
	t.Parallel()
	link := redistest.NewLink(t, redistest.Start(t).Addr(), 0)
	client := redis.NewClient(&redis.Options{Addr: link.Addr(), PoolSize: idleConns, ReadTimeout: time.Minute})
	t.Cleanup(func() { _ = client.Close() })
	redistest.FillPools(t, client, idleConns)
	l := newLocker(t, distlock.Config{TTL: time.Hour, NodeTimeout: time.Second, NoPipelining: true}, client)
	h := mustLock(t, l, "held")
	link.DropOpen()
	require.NoError(t, second(l.TryAcquire(background, "new")))
	require.NoError(t, h.Release(background))
}

// A managed service points its host name at the new master. Open connections still lead to the old
// master, which answers READONLY.
func TestLocksFollowAHostNameToTheNewMaster(t *testing.T) {
	kinds := []string{"plain", "redlock", "Ring", "plain+nested", "plain+async"}
	inParallel(t, kinds, func(t *testing.T, kind string) {
		d := startDeployment(t, kind, true)
		var moved sync.Map
		resolve := func(ctx context.Context, network, addr string) (net.Conn, error) {
			if to, ok := moved.Load(addr); ok {
				addr = to.(string)
			}
			return new(net.Dialer).DialContext(ctx, network, addr)
		}
		l, h := lockerWithFullPools(t, d, clientOptions{Dialer: resolve})
		for i, old := range d.masters {
			old.AwaitReplica()
			d.replicas[i].Do("REPLICAOF", "NO", "ONE")
			old.Follow(d.replicas[i])
			moved.Store(old.Addr(), d.replicas[i].Addr())
		}
		// Acquire makes four attempts, far fewer than there are stale connections.
		require.NoError(t, second(l.Acquire(background, "new")))
		require.NoError(t, whenAvailable(func() error { return h.Extend(background, 0) }))
	})
}

// A closeCountingConn counts the calls of Close.
type closeCountingConn struct {
	net.Conn
	closed *atomic.Int64
}

func (c closeCountingConn) Close() error {
	c.closed.Add(1)
	return c.Conn.Close()
}

// The pause is shorter than the client's ReadTimeout, so go-redis has no reason to close a connection.
// The pool for pipelines is full, so one is closed to make room for a new one.
func TestAPauseBeyondTheNodeTimeoutClosesAtMostOneConnection(t *testing.T) {
	onKinds(t, commonKinds, func(t *testing.T, d *deployment) {
		var closed atomic.Int64
		dial := wrapConns(func(conn net.Conn) net.Conn { return closeCountingConn{conn, &closed} })
		l, _ := lockerWithFullPools(t, d, clientOptions{Dialer: dial, ReadTimeout: time.Minute})
		closed.Store(0)
		thaw := freeze(t, d.masters...)
		began := time.Now()
		// The short TTL shortens NodeTimeout to 200 ms. The call ends between the first round of probes and the second.
		ctx, cancel := context.WithTimeout(background, 450*time.Millisecond)
		defer cancel()
		_, err := l.TryAcquire(ctx, "during", distlock.WithTTL(400*time.Millisecond))
		require.ErrorIs(t, err, distlock.ErrUnavailable)
		thaw()
		mustLock(t, l, "after")
		pools, took := 1, time.Since(began)
		if took >= 500*time.Millisecond { // A busy machine has reached the second round of probes, which uses the main pool.
			pools = 2
		}
		require.LessOrEqual(t, int(closed.Load()), pools*len(d.masters), "closed connections after %v", took)
	})
}

func TestALeaseIsRenewedWhileWorkersBlockThePool(t *testing.T) {
	const workers = 2
	settings := []clientOptions{
		{PoolSize: workers}, {MaxActiveConns: workers}, {PoolSize: workers, ContextTimeoutEnabled: true},
	}
	onKinds(t, commonKinds, func(t *testing.T, d *deployment) {
		defer d.do(append([]any{"RPUSH", "jobs"}, slices.Repeat([]any{"end"}, workers*len(settings))...)...)
		var handles []*distlock.Handle
		for i, options := range settings {
			if d.topology == "Ring" && options.MaxActiveConns > 0 {
				options = settings[0] // the Ring's own heartbeat would fail, and take the shard out
			}
			clients := d.clients(t, options)
			l := newLocker(t, distlock.Config{TTL: 6 * time.Second, NodeTimeout: time.Second}, clients...)
			h := mustLock(t, l, fmt.Sprint("settings:", i), distlock.WithAutoExtend())
			handles = append(handles, h)
			for _, client := range slices.Repeat(clients, workers) {
				go func() {
					for t.Context().Err() == nil && client.BLPop(background, 0, "jobs").Err() != nil {
						time.Sleep(10 * time.Millisecond) // another request had the connection
					}
				}()
			}
		}
		blocked := fmt.Sprint("blocked_clients:", workers*len(settings))
		for _, master := range d.masters {
			await(t, "the workers block", func() bool { return master.Reports("clients", blocked) })
		}
		requireRenewal(t, handles...)
	})
}
