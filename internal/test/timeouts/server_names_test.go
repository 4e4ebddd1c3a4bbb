package timeouts_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// Most of these calls send no request, because they wait behind another call. So they have no votes.
func TestEachErrorOfAnOutageNamesTheServers(t *testing.T) {
	onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
		l := newLocker(t, distlock.Config{}, redistest.Clients(servers)...)
		h, err := l.Acquire(background, "held")
		require.NoError(t, err)
		for _, s := range servers {
			s.Freeze()
			defer s.Thaw()
		}
		errs := make([]error, 12)
		var calls sync.WaitGroup
		for i := range errs {
			calls.Go(func() {
				ctx, cancel := context.WithTimeout(background, 4*time.Second-time.Duration(i)*200*time.Millisecond)
				defer cancel()
				if i%3 == 0 {
					errs[i] = h.Release(ctx)
				} else {
					_, errs[i] = l.Acquire(ctx, fmt.Sprint("job:", i%3))
				}
			})
			time.Sleep(time.Millisecond)
		}
		calls.Wait()
		for _, err := range errs {
			for _, s := range servers {
				require.ErrorContains(t, err, s.Addr())
			}
		}
	})
}

func TestAMasterThatHangsDuringWAITIsNotTakenForMissingReplicas(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		addr := redistest.NewFilter(t, redistest.Start(t).Addr(), func(request []string, forward func([]string) string) string {
			if request[0] == "wait" {
				return ""
			}
			return forward(request)
		})
		ctx, cancel := context.WithTimeout(background, 4*time.Second)
		defer cancel()
		_, err := newLocker(t, distlock.Config{MinReplicas: 1}, redistest.NewClient(t, addr)).TryAcquire(ctx, "job")
		require.ErrorContains(t, err, addr+": unreachable")
		require.NotContains(t, err.Error(), "replicas")
	})
}

// The first request meets NOSCRIPT. That round trip is its own, and no wait behind others.
func TestALoneCallIsNotToldOfOverload(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		client := redistest.NewLink(t, redistest.Start(t).Addr(), 100*time.Millisecond).Client()
		require.NoError(t, client.Ping(background).Err())
		ctx, cancel := context.WithTimeout(background, 150*time.Millisecond)
		defer cancel()
		_, err := newLocker(t, distlock.Config{}, client).TryAcquire(ctx, "job")
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.NotErrorIs(t, err, distlock.ErrUnavailable)
	})
}
