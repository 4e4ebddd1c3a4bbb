//go:build integration && long

package situations_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
)

func TestTwentyThousandLeasesOutlastAPause(t *testing.T) {
	const leases, ttl, pause = 20_000, 30 * time.Second, 6 * time.Second
	for _, kind := range []string{"plain", "redlock"} {
		t.Run(kind, func(t *testing.T) {
			d := startDeployment(t, kind, false)
			l := d.locker(t, distlock.Config{TTL: ttl}, clientOptions{})
			handles := make([]*distlock.Handle, leases)
			var calls sync.WaitGroup
			for i, began := 0, time.Now(); i < leases; i++ {
				time.Sleep(time.Until(began.Add(ttl / 3 / leases * time.Duration(i))))
				calls.Go(func() { handles[i], _ = l.Acquire(background, fmt.Sprint("shard:", i), distlock.WithAutoExtend()) })
			}
			calls.Wait()
			time.AfterFunc(pause, freeze(t, d.masters...))
			time.Sleep(pause + ttl)
			for _, h := range handles {
				calls.Go(func() { assert.NoError(t, h.Release(background)) })
			}
			calls.Wait()
		})
	}
}

func TestTenThousandLeasesThatAskForFrequentRenewalsGetOnlyTheUsualOnes(t *testing.T) {
	const leases, ttl = 10_000, 30 * time.Second
	for _, kind := range []string{"plain", "redlock"} {
		t.Run(kind, func(t *testing.T) {
			var renewals atomic.Int64
			count := &distlock.Trace{Extended: func(distlock.Event) { renewals.Add(1) }}
			l := startDeployment(t, kind, false).locker(t, distlock.Config{TTL: ttl, Trace: count}, clientOptions{})
			handles := make([]*distlock.Handle, leases)
			for i := range handles {
				var err error
				handles[i], err = l.Acquire(background, fmt.Sprint("shard:", i), distlock.WithRenewEvery(250*time.Millisecond))
				require.NoError(t, err)
			}
			began, before, calls := time.Now(), renewals.Load(), 0
			for ; time.Since(began) < ttl-time.Second; calls++ {
				require.NoError(t, lockOnce(l, "order"))
			}
			sent, intervals := renewals.Load()-before, int64(time.Since(began)/(ttl/3))+1
			t.Logf("%d renewals beside %d other locks, in %v", sent, calls, time.Since(began))
			require.LessOrEqual(t, sent, intervals*leases)
			for _, h := range handles {
				require.NoError(t, h.Release(background))
			}
		})
	}
}
