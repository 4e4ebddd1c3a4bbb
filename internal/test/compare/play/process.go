package play

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/compare"
	"github.com/lilith/distlock/redlock"
	"github.com/lilith/distlock/single"
)

const near = 300 * time.Microsecond

// deployments have the round trips from the first process to each node. Those of the next process are
// rotated by one node, so that processes disagree about which nodes are quick.
var deployments = map[string][]time.Duration{
	"one":          {near},
	"one-far":      {150 * ms},
	"three":        {near, near, near},
	"one-distant":  {near, near, 100 * ms},
	"regions":      {near, 30 * ms, 30 * ms},
	"five-distant": {8 * ms, 10 * ms, 12 * ms, 16 * ms, 20 * ms},
}

// A setting is what a program has changed in the library and in go-redis.
type setting struct {
	distlock.Config
	readTimeout  time.Duration
	grace        time.Duration // for WithGrace; without it, calls have the grace of the Config
	idle         int           // connections in each of the client's two pools
	maxConns     int           // MaxActiveConns, without a pool for pipelines
	extraLockers int           // on the same clients
	firstPolls   bool          // the first process has NoWakeups
}

// renewal returns the documented time between two renewals: a third of what the grace leaves of the TTL.
func (s setting) renewal() time.Duration {
	ttl := cmp.Or(s.TTL, 30*time.Second)
	if s.Grace == distlock.NoGrace {
		return ttl / 3
	}
	return (ttl - cmp.Or(s.grace, min(ttl/6, 5*time.Second))) / 3
}

var settings = map[string]setting{
	"defaults":         {},
	"read-timeout":     {readTimeout: time.Second},
	"idle-connections": {idle: 8},
	"full-pools":       {idle: 20, readTimeout: 30 * time.Second},
	"long-timeouts":    {Config: distlock.Config{NodeTimeout: 10 * time.Second}, idle: 6, readTimeout: 15 * time.Second},
	"small-pool":       {maxConns: 3},
	"many-retries":     {Config: distlock.Config{MaxRetries: 20, MaxRetryDelay: 100 * ms}, readTimeout: time.Second},
	"node-timeout":     {Config: distlock.Config{NodeTimeout: 150 * ms}},
	"no-wakeups":       {Config: distlock.Config{NoWakeups: true}},
	"mixed-wakeups":    {firstPolls: true},
	"slow-retries":     {Config: distlock.Config{RetryDelay: time.Second, MaxRetryDelay: 5 * time.Second}},
	"no-pipelining":    {Config: distlock.Config{NoPipelining: true}},
	"short-ttl":        {Config: distlock.Config{TTL: 7200 * ms}}, // The grace leaves a lease of 6 s.
	"grace":            {grace: 10 * time.Second},
	"no-grace":         {Config: distlock.Config{Grace: distlock.NoGrace}},
	"two-lockers":      {extraLockers: 1},
}

// A process has clients of its own, and the Lockers on them.
type process struct {
	w       *world
	clients []redis.UniversalClient
	lockers []*distlock.Locker
	turns   atomic.Int64
	exited  atomic.Bool

	hasCrashed atomic.Bool // nothing that the process sends arrives
}

// newProcess starts a process, which exits at the end of the play unless it does so earlier.
func (w *world) newProcess() *process {
	p := &process{w: w}
	w.mu.Lock()
	rotation := len(w.processes)
	w.processes = append(w.processes, p)
	w.mu.Unlock()
	for i, s := range w.servers {
		roundTrip := w.roundTrips[(i+rotation)%len(w.servers)]
		p.clients = append(p.clients, redis.NewClient(&redis.Options{
			Addr:             fmt.Sprint("node-", i),
			Dialer:           func(ctx context.Context, _, _ string) (net.Conn, error) { return s.dial(ctx, p, roundTrip) },
			ReadTimeout:      w.setting.readTimeout,
			PoolSize:         20, // the default on two cores
			MaxActiveConns:   w.setting.maxConns,
			PipelinePoolSize: -w.setting.maxConns,
			Limiter:          p,

			// These options save processor time. The last one also keeps virtual time from standing still.
			Protocol: 2, DisableIdentity: true,
			ReadBufferSize: 1024, WriteBufferSize: 1024, PipelineReadBufferSize: 1024, PipelineWriteBufferSize: 1024,
			MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
		}))
	}
	if time.Now().Before(w.begins) {
		p.fillPools()
		p.exhaustPools()
	}
	config := w.setting.Config
	config.NoWakeups = config.NoWakeups || w.setting.firstPolls && rotation == 0
	for range 1 + w.setting.extraLockers {
		if len(p.clients) == 1 {
			p.lockers = append(p.lockers, must(single.New(p.clients[0], config)))
		} else {
			p.lockers = append(p.lockers, must(redlock.New(p.clients, config)))
		}
	}
	return p
}

// Allow implements redis.Limiter.
func (*process) Allow() error { return nil }

// ReportResult implements redis.Limiter. It counts what a circuit breaker would: each error that is no reply of Redis.
func (p *process) ReportResult(err error) {
	if _, isReply := errors.AsType[redis.Error](err); err != nil && !isReply && !p.exited.Load() && !p.hasCrashed.Load() {
		p.w.add(compare.ClientFailures, 1)
	}
}

// fillPools leaves idle connections, as a burst of the program's own commands does.
func (p *process) fillPools() {
	var commands sync.WaitGroup
	for _, c := range p.clients {
		for range p.w.setting.idle {
			commands.Go(func() { c.Ping(background) })
			commands.Go(func() {
				_, _ = c.Pipelined(background, func(pipe redis.Pipeliner) error { return pipe.Ping(background).Err() })
			})
		}
	}
	commands.Wait()
}

// exhaustPools lets the program's own commands take all connections of a small pool, for a few moments before the trouble.
func (p *process) exhaustPools() {
	for _, c := range p.clients {
		for range p.w.setting.maxConns {
			p.w.running.Go(func() {
				for time.Sleep(time.Until(p.w.begins.Add(-time.Second))); time.Until(p.w.begins) > 150*ms; time.Sleep(40 * ms) {
					c.BLPop(background, time.Second, "jobs")
				}
			})
		}
	}
}

// locker returns the Lockers of the process in turn.
func (p *process) locker() *distlock.Locker { return p.lockers[int(p.turns.Add(1))%len(p.lockers)] }

// exit closes the Lockers and then the clients, as the manual advises.
func (p *process) exit() {
	if p.exited.Swap(true) {
		return
	}
	began := time.Now()
	for _, l := range p.lockers {
		_ = l.Close()
	}
	if !p.hasCrashed.Load() {
		p.w.average(compare.Close, time.Since(began))
	}
	for _, c := range p.clients {
		_ = c.Close()
	}
}
