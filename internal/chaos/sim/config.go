package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/workload"
)

// A Config describes a run completely: the same Config gives the same history.
type Config struct {
	Seed    uint64
	Nodes   int
	Clients int
	Workers []int // number of workers of each client, which share its Locker
	Keys    int

	// Permits, if not 0, is the number of permits that most callers and all leaders ask for. Readers
	// makes most acquisitions shared. DrawSharing sets both.
	Permits int
	Readers bool

	// Period is how long a success of the job counts. If it is not 0, clients run a job with
	// Locker.Once and elect a leader with Locker.Lead.
	Period time.Duration

	// Grace is the fraction of its TTL that each lease leaves with WithGrace, from 0 to 0.5.
	Grace float64

	// Interval is how often all clients start the job, at nearly the same time. If it is not 0,
	// each client has one worker for the job, the others lead, and the keys are not used.
	Interval time.Duration

	// Faults are injected for Duration, in virtual time. The run then continues for Calm without
	// faults.
	Duration, Calm time.Duration

	// Library is the configuration of the clients' Lockers. Its RestartGuard is 0 or at least as
	// long as any lease. Its Grace is ignored, because the field Grace above decides.
	Library distlock.Config

	// Think is the longest pause between two critical sections of a worker.
	Think time.Duration

	// Storm is how many of 1,000 messages are delayed. A fifth as many break their connection.
	Storm int

	Plan []chaos.Planned

	// Month is set by DrawMonth.
	Month bool

	// Miniredis uses miniredis for the nodes, instead of internal/rig/twin.
	Miniredis bool
}

// Draw returns the run for a seed. With miniredis it has no restart guard, because scripts cannot
// call INFO there.
func Draw(seed uint64, miniredis bool) Config {
	r := rand.New(rand.NewPCG(seed, 0x5eed))
	c := Config{
		Seed:      seed,
		Nodes:     []int{1, 2, 3, 3, 3, 4, 5, 5, 5, 7}[r.IntN(10)],
		Clients:   2 + r.IntN(3),
		Keys:      1 + r.IntN(2),
		Storm:     []int{0, 5, 30, 150}[r.IntN(4)],
		Miniredis: miniredis,
	}
	ttl := evenMillis(between(r, 300*time.Millisecond, 8*time.Second))
	c.Library = distlock.Config{
		KeyPrefix:   "sim:",
		TTL:         ttl,
		MaxRetries:  r.IntN(6),
		RetryDelay:  between(r, 5*time.Millisecond, ttl/4),
		NodeTimeout: between(r, ttl/20, ttl*19/20).Round(time.Microsecond),
		NoFencing:   r.IntN(10) == 0,
	}
	c.Library.MaxRetryDelay = max(ttl/2, c.Library.RetryDelay)
	if own := rand.New(rand.NewPCG(seed, 0xde5)); own.IntN(4) == 0 {
		c.Library.NodeTimeout = 0           // the default, with which calls are patient
		c.Library, _ = c.Library.Validate() // all fields are within their bounds
	}
	if !miniredis && r.IntN(2) == 0 {
		c.Library.RestartGuard = ttl + between(r, 0, ttl)
	}
	c.Duration = between(r, 2*ttl, 5*ttl)
	if r.IntN(8) == 0 {
		c.Duration *= 4
	}
	c.Think = ttl / 3
	// The last keys may live for one lease, and a node may abstain for RestartGuard.
	c.Calm = 2*ttl + c.Library.RestartGuard + 3*time.Second
	kinds := append(chaos.Kinds(), suspends)
	c.Plan = chaos.Plan(seed, kinds, c.Nodes, c.Clients, ttl, c.Duration)
	c.Calm += maxSetBack(c.Plan)
	c.drawWorkers(r)
	c.Library.NoWakeups = r.IntN(4) == 0 || miniredis // miniredis runs without connections
	if own := rand.New(rand.NewPCG(seed, 0x10b)); own.IntN(3) == 0 {
		c.Period = between(own, ttl/2, 6*ttl)
	}
	if own := rand.New(rand.NewPCG(seed, 0x96ace)); own.IntN(4) == 0 {
		c.Grace = min(0.1+own.Float64()/2, 0.5)
	}
	return c
}

// DrawSharing returns the run of [Draw] with permits, with readers, or with both on the same keys.
// Some acquisitions remain plain ones.
func DrawSharing(seed uint64, miniredis bool) Config {
	c := Draw(seed, miniredis)
	r := rand.New(rand.NewPCG(seed, 0x5a4e))
	kind := r.IntN(5)
	if kind <= 2 {
		c.Permits = []int{2, 2, 3, 5}[r.IntN(4)]
	}
	c.Readers = kind >= 2
	for i := range c.Workers {
		c.Workers[i] += r.IntN(2) // more callers than permits
	}
	return c
}

func (c *Config) sharing() bool { return c.Permits > 0 || c.Readers }

// drawWorkers gives about half of the clients several workers.
func (c *Config) drawWorkers(r *rand.Rand) {
	for range c.Clients {
		c.Workers = append(c.Workers, []int{1, 1, 1, 2, 3, 5}[r.IntN(6)])
	}
}

// DrawMonth returns a month of jobs that run about once an hour, as most jobs behind a lock do. It
// has thousands of times more faults than a real month.
func DrawMonth(seed uint64) Config {
	r := rand.New(rand.NewPCG(seed, 0x307))
	c := Config{
		Seed:     seed,
		Nodes:    []int{1, 3, 3, 5, 5, 7}[r.IntN(6)],
		Clients:  2 + r.IntN(3),
		Keys:     1 + r.IntN(2),
		Storm:    []int{0, 1, 10}[r.IntN(3)],
		Think:    time.Hour,
		Month:    true,
		Duration: 730 * time.Hour,
	}
	ttl := evenMillis(between(r, 5*time.Second, 30*time.Second))
	c.Library = distlock.Config{KeyPrefix: "sim:", TTL: ttl, NodeTimeout: between(r, 50*time.Millisecond, time.Second)}
	if r.IntN(2) == 0 {
		c.Library.RestartGuard = ttl + between(r, 0, ttl)
	}
	c.Library.MaxRetryDelay = max(ttl/4, 2*time.Second)
	c.Calm = 2*time.Hour + 2*ttl + c.Library.RestartGuard
	// Faults last for minutes, some for an hour. There are no clock faults: nodes forget a fencing
	// counter minutes after its last use, and then only one clock may be wrong. The machine is not
	// suspended either, because the wall clock of this process would not advance.
	kinds := slices.DeleteFunc(chaos.Kinds(), func(k chaos.Kind) bool { return k.Row.Traits().MovesClock })
	c.Plan = chaos.Plan(seed, kinds, c.Nodes, c.Clients, 40*time.Minute, c.Duration)
	c.Calm += maxSetBack(c.Plan)
	c.drawWorkers(r)
	return c
}

// maxSetBack returns the sum of all times by which the plan sets a clock back. A key may outlive
// its lease by that time.
func maxSetBack(plan []chaos.Planned) time.Duration {
	var total time.Duration
	for i := range plan {
		switch f := plan[i].Fault.(type) {
		case chaos.JumpClock:
			total += max(0, -f.By)
		case chaos.JumpClocks:
			total += max(0, -f.By)
		}
	}
	return total
}

// between returns a random duration from low to high. It has a resolution of nanoseconds, so that
// few events occur at the same instant.
func between(r *rand.Rand, low, high time.Duration) time.Duration {
	return low + time.Duration(r.Int64N(int64(max(high-low, 0))+1))
}

// evenMillis truncates d to an even number of milliseconds.
func evenMillis(d time.Duration) time.Duration { return d.Truncate(2 * time.Millisecond) }

// Command returns the command line that repeats the run.
func (c *Config) Command() string {
	return Hunt{From: c.Seed, Runs: 1, Miniredis: c.Miniredis, Months: c.Month, Sharing: c.sharing()}.Command()
}

// maxClients returns the number of clients in the run, including those that replace a killed one.
func (c *Config) maxClients() int {
	n := c.Clients
	for i := range c.Plan {
		if c.Plan[i].Fault.Row() == history.HolderCrash {
			n++
		}
	}
	return n
}

// keys returns the keys that the clients lock.
func (c *Config) keys() workload.Keys {
	keys := workload.Keys{Job: "job", Leader: workload.Key{Name: "leader", Permits: c.Permits}}
	for i := range c.Keys {
		keys.Locks = append(keys.Locks, workload.Key{Name: fmt.Sprintf("key-%d", i+1), Permits: c.Permits, Readers: c.Readers})
	}
	return keys
}

// workload returns what the client with the given index does. life counts the clients that were killed
// at this index. Virtual time costs nothing, so all calls are long.
func (c *Config) workload(index, life int) workload.Config {
	name := fmt.Sprintf("client-%d", index+1)
	if life > 0 {
		name += fmt.Sprintf(".%d", life)
	}
	return workload.Config{
		Name: name, Index: index, Life: life, Workers: c.Workers[index], Seed: c.Seed,
		Locker: c.Library, LongestTTL: c.Library.TTL, Margin: time.Millisecond, Repeatable: true,
		Think: c.Think, LongOneIn: 1, Grace: c.Grace, GraceOneIn: 1, JobOneIn: 4, Period: c.Period, Interval: c.Interval,
	}
}
