package sim

import (
	"math/rand/v2"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
)

// DrawSchedule returns a run in which three clients start a job at the same times, as cron does on
// several machines, and elect a leader. In each interval one client is killed, paused or
// disconnected, and a minority of the nodes restarts without data. The nodes' clocks differ by
// minutes. A majority of the nodes and two clients always work, so the job can succeed in each
// interval.
func DrawSchedule(seed uint64, nodes, intervals int) Config {
	const ttl = 5 * time.Second
	r := rand.New(rand.NewPCG(seed, 0x5c4ed))
	c := Config{
		Seed: seed, Nodes: nodes, Clients: 3, Workers: []int{2, 2, 2},
		Interval: 12 * ttl, Period: 6 * ttl, Duration: time.Duration(intervals+1)*12*ttl - 4*ttl, Calm: 3 * ttl,
		Library: distlock.Config{
			KeyPrefix: "sim:", TTL: ttl, MaxRetryDelay: ttl, NodeTimeout: 200 * time.Millisecond, RestartGuard: ttl,
		},
	}
	for i := range nodes {
		c.Plan = append(c.Plan, chaos.Planned{Fault: chaos.JumpClock{Node: i, By: between(r, 0, 20*time.Minute) - 10*time.Minute}})
	}
	for i := range intervals {
		start := time.Duration(i+1) * c.Interval
		client := r.IntN(c.Clients)
		// The fault lasts long enough for another client to get the lock, and ends before the next
		// interval.
		c.Plan = append(c.Plan, chaos.Planned{
			At: start + between(r, 0, 2*ttl), For: between(r, ttl*5/4, 3*ttl),
			Fault: []chaos.Fault{chaos.Kill{Client: client}, chaos.Pause{Client: client}, Isolate{client}}[r.IntN(3)],
		})
		if minority := (nodes - 1) / 2; minority > 0 {
			c.Plan = append(c.Plan, chaos.Planned{
				At: start + between(r, 0, 8*ttl) - 2*ttl, For: between(r, 0, ttl),
				Fault: chaos.PowerCut{Nodes: chaos.SetOf(r.Perm(nodes)[:1+r.IntN(minority)]...), With: chaos.Empty},
			})
		}
	}
	return c
}
