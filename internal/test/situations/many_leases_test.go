//go:build integration && long

package situations_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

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
