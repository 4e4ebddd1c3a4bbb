//go:build integration

package situations_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
)

// This file has a leader and its standby on real servers that lose the leader's key.

// An office is a leader and a standby, each with its own way to each server.
type office struct {
	t                  *testing.T
	servers            []*redistest.Server
	leader, standby    []*redistest.Proxy
	run                int
	workers, terms     atomic.Int32
	hasHadTwoAtOneTime atomic.Bool
}

const officeTTL = 9 * time.Second

func (o *office) routes() (routes []*redistest.Proxy) {
	for _, s := range o.servers {
		routes = append(routes, redistest.NewProxy(o.t, s.Addr()))
	}
	return routes
}

// lead starts a process that leads whenever it can.
func (o *office) lead(routes []*redistest.Proxy) {
	var clients []redis.UniversalClient
	for _, route := range routes {
		clients = append(clients, route.Client())
	}
	l := newLocker(o.t, distlock.Config{TTL: officeTTL, Trace: new(distlock.Trace)}, clients...)
	var process sync.WaitGroup
	o.t.Cleanup(process.Wait)
	process.Go(func() {
		_ = l.Lead(o.t.Context(), "leader", func(ctx context.Context) error {
			o.terms.Add(1)
			if o.workers.Add(1) > 1 {
				o.hasHadTwoAtOneTime.Store(true)
			}
			defer o.workers.Add(-1)
			<-ctx.Done()
			return nil
		})
	})
}

func (o *office) onAll(command ...any) {
	for _, s := range o.servers {
		s.Do(command...)
	}
}

func (o *office) cutOffLeader() {
	for _, route := range o.leader {
		route.HoldAll()
	}
}

var officeEvents = map[string]func(*office){
	"a flush": func(o *office) { o.onAll("FLUSHALL") },
	"an empty restart without the leader": func(o *office) {
		o.cutOffLeader()
		restartAll(0, o.servers...)
	},
	"an old snapshot without the leader": func(o *office) {
		o.onAll("SAVE")
		time.Sleep(officeTTL * time.Duration(5+2*o.run) / 10) // The key in the later snapshots has expired.
		o.cutOffLeader()
		restartAll(0, o.servers...)
	},
	"a server that was already running": func(o *office) {
		successors := redistest.StartN(o.t, len(o.servers))
		time.Sleep(time.Duration(2+o.run) * 1200 * time.Millisecond) // The older ones do not pause.
		for i, s := range o.servers {
			o.leader[i].MoveTo(successors[i].Addr())
			o.standby[i].MoveTo(successors[i].Addr())
			s.Kill()
		}
	},
	"a promotion behind an address": func(o *office) {
		replica := redistest.Start(o.t)
		replica.Follow(o.servers[0])
		time.Sleep(2 * time.Second)
		replica.Do("REPLICAOF", "NO", "ONE")
		time.Sleep(time.Duration(2*(10-o.run)) * time.Second)
		o.leader[0].MoveTo(replica.Addr())
		o.standby[0].MoveTo(replica.Addr())
		o.lead([]*redistest.Proxy{redistest.NewProxy(o.t, replica.Addr())})
	},
}

func TestAStandbyNeverStartsBesideItsLeader(t *testing.T) {
	t.Parallel()
	for name, happen := range officeEvents {
		for _, nodes := range []int{1, 3} {
			for run := range tier.Size(1, 10) {
				if nodes > 1 && name == "a promotion behind an address" {
					continue
				}
				t.Run(fmt.Sprintf("%s, %d nodes, run %d", name, nodes, run), func(t *testing.T) {
					t.Parallel()
					o := &office{t: t, servers: redistest.StartN(t, nodes), run: run}
					o.leader, o.standby = o.routes(), o.routes()
					o.lead(o.leader)
					o.servers[0].Await(func() bool { return o.workers.Load() == 1 })
					o.lead(o.standby)
					time.Sleep(3*time.Second + time.Duration(run)*officeTTL/30) // at each phase of the renewals
					happen(o)
					time.Sleep(officeTTL + 2*time.Second)
					o.servers[0].Await(func() bool { return o.workers.Load() > 0 })
					require.False(t, o.hasHadTwoAtOneTime.Load(), "two leaders")
					t.Log(o.terms.Load(), "terms")
				})
			}
		}
	}
}
