//go:build integration && long

package situations_test

import (
	"context"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

func TestADeadReplicaCostsFewConnections(t *testing.T) {
	t.Parallel()
	master, replica := redistest.Start(t), redistest.Start(t)
	replica.Follow(master)
	client := master.Client()
	var leases []*distlock.Handle
	for i := range 5 {
		h, err := newLocker(t, distlock.Config{}, client).Acquire(background, strconv.Itoa(i), distlock.WithAutoExtend())
		require.NoError(t, err)
		leases = append(leases, h)
		time.Sleep(time.Second) // Renewals that coincide would make the pool grow at a random time.
	}
	observer := master.Client()
	connections := func() int {
		n, err := strconv.Atoi(observer.InfoMap(background, "stats").Item("Stats", "total_connections_received"))
		require.NoError(t, err)
		return n
	}
	openedIn := func(d time.Duration) int {
		before := connections()
		time.Sleep(d)
		return connections() - before
	}

	time.Sleep(10 * time.Second) // The first renewals open the pool for pipelines.
	healthy := openedIn(20 * time.Second)
	replica.Kill()
	first, second, third := openedIn(10*time.Second), openedIn(time.Minute), openedIn(time.Minute)
	t.Logf("new connections: %d while healthy, %d in ten seconds, %d in the next minute, %d in the one after", healthy, first, second, third)
	require.Zero(t, healthy)
	require.LessOrEqual(t, second, 8)
	require.LessOrEqual(t, third, 3)
	for _, h := range leases {
		require.NoError(t, h.Release(background))
	}
}

// Nothing but the library makes the pool of such a client dial, so it would keep its connections to the old master for ever.
func TestAQuietClientLeavesAnOldMaster(t *testing.T) {
	t.Parallel()
	callsEvery := func(interval time.Duration) func(*testing.T, *distlock.Locker) {
		return func(_ *testing.T, l *distlock.Locker) {
			for range 2 + 30*time.Second/interval {
				time.Sleep(interval)
				_ = lockOnce(l, "job")
			}
		}
	}
	for name, goOn := range map[string]func(*testing.T, *distlock.Locker){
		"a call every 12 s": callsEvery(12 * time.Second),
		"a call every 62 s": callsEvery(62 * time.Second),
		"a lease that begins after the move": func(t *testing.T, l *distlock.Locker) {
			time.Sleep(4 * time.Second)
			_, err := l.Acquire(background, "leader", distlock.WithAutoExtend())
			require.NoError(t, err)
			time.Sleep(35 * time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			old, successor := redistest.Start(t), redistest.Start(t)
			successor.Follow(old)
			address := redistest.NewProxy(t, old.Addr())
			client := address.Client()
			l := newLocker(t, distlock.Config{}, client)
			require.NoError(t, lockOnce(l, "job"))
			var blocked sync.WaitGroup
			for range 6 { // The program's own commands fill the pool.
				blocked.Go(func() { client.BLPop(background, time.Second, "none") })
			}
			blocked.Wait()

			successor.Do("REPLICAOF", "NO", "ONE")
			for range 2 { // By then, the client asks the address only twice a minute.
				time.Sleep(22 * time.Second)
				require.NoError(t, lockOnce(l, "job"))
			}
			time.Sleep(time.Second / 2)
			address.MoveTo(successor.Addr())
			goOn(t, l)

			require.NoError(t, second(l.Acquire(background, "last")))
			require.EqualValues(t, 1, successor.Do("EXISTS", "last"))
		})
	}
}

func TestAHolderStaysWhileItsAddressLeadsToBothMasters(t *testing.T) {
	t.Parallel()
	master, copied := redistest.Start(t), redistest.Start(t)
	copied.Follow(master)
	var dials atomic.Int32
	var isSplit atomic.Bool
	client := redistest.Connect(t, &redis.Options{Addr: master.Addr(), Dialer: func(ctx context.Context, network, addr string) (net.Conn, error) {
		if isSplit.Load() && dials.Add(1)%4 != 0 {
			addr = copied.Addr()
		}
		return new(net.Dialer).DialContext(ctx, network, addr)
	}})
	h, err := newLocker(t, distlock.Config{}, client).Acquire(background, "k")
	require.NoError(t, err)
	time.Sleep(2 * time.Second)
	copied.Do("REPLICAOF", "NO", "ONE")
	isSplit.Store(true)
	time.Sleep(8 * time.Second)
	require.NoError(t, h.Release(background))
	require.Positive(t, dials.Load())
	require.Zero(t, master.Do("EXISTS", "k"))
}

// As in an aborted failover, or if the selector of a Service is wrong for a moment.
func TestAHolderReturnsWithAnAddressThatHasStrayed(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(master, copied *redistest.Server){
		"the copy stays":           func(_, _ *redistest.Server) {},
		"it is killed":             func(_, copied *redistest.Server) { copied.Kill() },
		"it becomes a replica too": func(master, copied *redistest.Server) { copied.Follow(master) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const ttl = 10 * time.Second
			master, copied := redistest.Start(t), redistest.Start(t)
			copied.Follow(master)
			address := redistest.NewProxy(t, master.Addr())
			h, err := newLocker(t, distlock.Config{TTL: ttl}, address.Client()).Acquire(background, "k", distlock.WithAutoExtend())
			require.NoError(t, err)
			time.Sleep(2 * time.Second)
			copied.Do("REPLICAOF", "NO", "ONE")
			address.MoveTo(copied.Addr())
			time.Sleep(3 * time.Second)
			address.MoveTo(master.Addr())
			end(master, copied)

			_, err = newLocker(t, distlock.Config{}, address.Client()).WaitForLock(background, "k", 2*ttl)
			require.ErrorIs(t, err, distlock.ErrHeld)
			require.NoError(t, h.Release(background))
		})
	}
}
