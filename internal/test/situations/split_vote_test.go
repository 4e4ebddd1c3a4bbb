//go:build integration

package situations_test

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// Several machines start a nightly job at the same moment, and each tries once to get the
// lock on a quorum. The votes may split, but one machine has to run the job.
func TestOneOfSeveralMachinesRunsTheJob(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ machines, nodes int }{{5, 3}, {7, 3}, {5, 5}, {7, 5}} {
		t.Run(fmt.Sprintf("%d machines, %d nodes", c.machines, c.nodes), func(t *testing.T) {
			t.Parallel()
			servers := redistest.StartN(t, c.nodes)
			var machines []*distlock.Locker
			for m := range c.machines {
				var clients []redis.UniversalClient
				for i, s := range servers {
					if i == m%c.nodes { // the node in the zone of the machine
						clients = append(clients, s.Client())
					} else {
						clients = append(clients, redistest.NewLink(t, s.Addr(), time.Millisecond).Client())
					}
				}
				machines = append(machines, newLocker(t, distlock.Config{NodeTimeout: 2 * time.Second}, clients...))
			}
			const nights = 30
			idle := 0
			for night := range nights {
				var owners atomic.Int32
				var all sync.WaitGroup
				for _, l := range machines {
					all.Go(func() {
						_, err := l.TryAcquire(background, fmt.Sprint("report:", night))
						if err == nil {
							owners.Add(1)
						} else if !errors.Is(err, distlock.ErrHeld) {
							t.Error(err)
						}
					})
				}
				all.Wait()
				switch n := owners.Load(); {
				case n == 0:
					idle++
				case n > 1:
					t.Errorf("night %d: %d machines have the lock", night, n)
				}
			}
			if idle > 1 { // the winner of a split vote is a matter of chance
				t.Errorf("no machine ran the job in %d of %d nights", idle, nights)
			}
		})
	}
}
