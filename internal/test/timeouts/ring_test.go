package timeouts_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
)

func TestADistantRingKeepsManyLeasesAfterClose(t *testing.T) {
	tier.Slow(t)
	const ttl, roundTrip = 3 * time.Second, 50 * time.Millisecond
	redistest.Virtual(t, func(t *testing.T) {
		link := redistest.NewLink(t, redistest.Start(t).Addr(), roundTrip)
		ring := redistest.NewRing(&redis.RingOptions{Addrs: map[string]string{"a": link.Addr()}})
		t.Cleanup(func() { _ = ring.Close() })
		l, handles := newLocker(t, distlock.Config{TTL: ttl}, ring), make([]*distlock.Handle, 500)
		var all errgroup.Group
		for i := range handles {
			all.Go(func() (err error) {
				handles[i], err = l.Acquire(background, fmt.Sprint("job:", i), distlock.WithAutoExtend())
				return err
			})
		}
		require.NoError(t, all.Wait())
		require.NoError(t, l.Close())
		time.Sleep(2 * ttl)
		began := time.Now()
		for _, h := range handles {
			all.Go(func() error { return h.Release(background) })
		}
		require.NoError(t, all.Wait())
		require.Less(t, time.Since(began), 10*roundTrip)
	})
}

func TestAVoteNamesTheShardThatARingHasTakenOut(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		up, down := redistest.Start(t).Addr(), redistest.ClosedAddr(t)
		ring := redistest.NewRing(&redis.RingOptions{Addrs: map[string]string{"a": up, "b": down}})
		t.Cleanup(func() { _ = ring.Close() })
		require.Eventually(t, func() bool { return ring.Len() == 1 }, time.Minute, time.Second)
		l := newLocker(t, distlock.Config{}, ring)
		var err error
		for i := 0; err == nil && i < 100; i++ {
			_, err = l.TryAcquire(background, fmt.Sprint("job:", i))
		}
		var failed *distlock.AcquisitionError
		require.ErrorAs(t, err, &failed)
		require.Equal(t, down, failed.Votes[0].Server)
	})
}
