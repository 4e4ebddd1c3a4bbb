//go:build integration

package situations_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
)

// holdPermits gives another process the permits from first up to end, on one server.
func holdPermits(s *redistest.Server, key string, first, end int) {
	for permit := first; permit < end; permit++ {
		s.Do("SET", scripts.PermitKey(key, permit), "another", "PX", time.Hour.Milliseconds())
	}
}

func TestABurstOnALargeSemaphoreCostsFewCommands(t *testing.T) {
	t.Parallel()
	const permits, calls = 1000, 200
	onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
		for _, c := range []struct{ held, processes int }{{200, 1}, {200, 20}, {500, 1}} {
			key := fmt.Sprint("pool ", c)
			lockers := make([]*distlock.Locker, c.processes)
			for i := range lockers {
				lockers[i] = newLocker(t, patientConfig(), redistest.Clients(servers)...)
				require.NoError(t, lockOnce(lockers[i], "warm"))
			}
			for _, s := range servers {
				holdPermits(s, key, 0, c.held)
				s.ForgetRequests()
			}
			var all sync.WaitGroup
			for i := range calls {
				all.Go(func() {
					assert.NoError(t, second(lockers[i%c.processes].TryAcquire(background, key, distlock.WithPermits(permits))))
				})
			}
			all.Wait()
			commands := 0
			for _, n := range servers[0].Requests() {
				commands += n
			}
			t.Logf("%+v: %d commands a call", c, commands/calls)
			require.LessOrEqual(t, commands/calls, 100, "%+v", c)
		}
	})
}

// A node stops reading after some free permits. Here those are held on the two other nodes.
func TestThePermitThatIsFreeOnAMajorityIsFoundAmongManyThatAreFreeOnOneNode(t *testing.T) {
	t.Parallel()
	const permits, third = 301, 100
	servers := redistest.StartN(t, 3)
	for i, s := range servers {
		holdPermits(s, "pool", 0, i*third)
		holdPermits(s, "pool", (i+1)*third, permits-1)
	}
	l := newLocker(t, patientConfig(), redistest.Clients(servers)...)
	for range 5 {
		h, err := l.TryAcquire(background, "pool", distlock.WithPermits(permits))
		require.NoError(t, err)
		require.Equal(t, permits-1, h.Permit())
		require.NoError(t, h.Release(background))
	}
}
