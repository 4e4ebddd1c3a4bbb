//go:build integration

package situations_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// A test environment has fewer servers than the configuration names, so some of the clients
// of a quorum reach the same one. The locks must work anyway.
func TestAQuorumMayNameOneServerSeveralTimes(t *testing.T) {
	t.Parallel()
	first, second := redistest.Start(t), redistest.Start(t)
	for i, servers := range [][]*redistest.Server{
		{first, first},
		{first, first, first},
		{first, first, first, first, first},
		{first, first, second},
		{second, first, first},
	} {
		t.Run(fmt.Sprintf("%d clients, case %d", len(servers), i), func(t *testing.T) {
			t.Parallel()
			newQuorum := func() *distlock.Locker {
				return newLocker(t, distlock.Config{NodeTimeout: 5 * time.Second}, redistest.Clients(servers)...)
			}
			l, other := newQuorum(), newQuorum()
			key := fmt.Sprint("job:", i)
			var inside atomic.Int32
			for range 20 {
				require.NoError(t, l.Do(background, key, func(context.Context) error { return nil }))
			}
			done := make(chan error)
			for _, l := range []*distlock.Locker{l, l, other, other} {
				go func() {
					var err error
					for i := 0; i < 10 && err == nil; i++ {
						var h *distlock.Handle
						if h, err = l.WaitForLock(background, key, testTimeout); err != nil {
							break
						}
						if inside.Add(1) != 1 {
							err = fmt.Errorf("two owners")
						}
						if e := h.Extend(background, time.Minute); e != nil {
							err = e
						}
						inside.Add(-1)
						if e := h.Release(background); e != nil {
							err = e
						}
					}
					done <- err
				}()
			}
			for range 4 {
				if err := <-done; err != nil {
					t.Error(err)
				}
			}
		})
	}
}
