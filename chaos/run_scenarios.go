package chaos

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lilith/distlock/internal/chaos/scenario"
	"github.com/lilith/distlock/internal/chaos/server"
)

// Scenarios returns the names of the scenarios that [Run] plays before its random faults. Each
// injects one fault at a critical moment, to answer one question:
//
//   - minority-down: Do locks go on while a minority of the nodes is dead or hangs?
//   - majority-down: Is the holder told in time, and does nobody else get the lock?
//   - holder-killed: Does another process take over the lock and a job of Once, and how soon?
//   - holder-cut-off: Is a partitioned holder told to stop before the next one starts?
//   - holder-paused: What becomes of a write after a long pause?
//   - restart-without-data: Can a lock get two holders if nodes restart empty?
//   - rolling-restart: How many calls fail while a quorum restarts, and is a held lock kept?
//   - failover: Can a lagging replica give a lock two holders, with and without FailoverGuard?
//   - clock-jump: Can a jump of a node's clock give a lock a second holder?
//   - client-clock: Do fencing tokens rise when the clients' clocks differ?
//   - replies-lost: Is a key left behind, or a free lock reported as held?
//   - replies-late: Is a reply accepted after the lease has ended?
//   - network-split: Does a side without a majority get the lock?
//   - key-deleted: What does an eviction or a DEL do, and can the lease come back?
//   - extension: After a long or short Extend, does the key last for the lease and its grace
//     period?
//   - permits: Can clients on different nodes exceed the number of permits?
//   - readers: Does a writer get the lock when only some of the readers leave or expire?
//   - once: Does a job run again after a failure, and never after a success?
//   - tokens: Do fencing tokens rise when the nodes' counters disagree?
//   - lease-moved: Does anybody else get the lock while a lease moves to another process?
//   - aimed-faults: Does each result match the keys in Redis when requests fail or are repeated?
//
// Package [github.com/lilith/distlock/chaos/report] lists the outcomes that a scenario can have.
func Scenarios() []string { return scenario.Names() }

// playScenarios plays the scenarios of the deployments, and returns the number of violations. The error says
// that their keys may be left on existing servers.
func playScenarios(ctx context.Context, all []*deployment) (violations int, err error) {
	o := &all[0].o
	if o.NoScenarios {
		return 0, nil
	}
	var count scenarioCount
	var setups []scenario.Setup
	for _, d := range all {
		setup := d.scenarioSetup()
		setup.Ended = count.end
		count.open = append(count.open, setup.Names...)
		setups = append(setups, setup)
	}
	began := time.Now()
	observe := func(left, violations int) {
		if o.Observe != nil && ctx.Err() == nil { // an interrupt ends scenarios that were not played
			o.Observe(Progress{
				Elapsed: time.Since(began), Of: o.Duration, Phase: "starting", Findings: all[0].checked.findings,
				Violations: violations, ScenariosLeft: left,
			})
		}
	}
	observe(count.get())
	done := make(chan [][]scenario.Result, 1)
	go func() { done <- scenario.Run(ctx, o.nodesAtOnce(), setups...) }() // the loop waits for it
	var results [][]scenario.Result
	for results == nil {
		select {
		case results = <-done:
		case <-time.After(observeEvery):
			if left, found := count.get(); left > 0 { // their end is reported once, below
				observe(left, found)
			}
		}
	}
	_, violations = count.get()
	observe(0, violations)
	for i, d := range all {
		d.played = results[i]
	}
	if !o.hasServers() {
		return violations, nil
	}
	prefix := setups[0].Config.KeyPrefix
	c, err := o.cluster(prefix, false)
	if err != nil {
		return 0, fmt.Errorf("keys named %s* may be left: %w", prefix, err)
	}
	return violations, errors.Join(c.deleteKeys(ctx), c.Close())
}

// A scenarioCount follows the scenarios of all deployments. Its methods are safe for concurrent use.
type scenarioCount struct {
	mu         sync.Mutex
	open       []string // a name for each deployment on which that scenario has not ended
	violations int
}

func (c *scenarioCount) end(r scenario.Result) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.Index(c.open, r.Name); i >= 0 {
		c.open = slices.Delete(c.open, i, i+1)
	}
	if r.Violation != nil {
		c.violations++
	}
}

// get counts a scenario as left until it has ended on every deployment.
func (c *scenarioCount) get() (left, violations int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(slices.Compact(slices.Sorted(slices.Values(c.open)))), c.violations
}

func (d *deployment) scenarioSetup() scenario.Setup {
	o := &d.o
	setup := scenario.Setup{
		Names: slices.Compact(slices.Sorted(slices.Values(o.Scenarios))), Seed: o.Seed, Nodes: o.Nodes, Config: d.cfg,
		Existing: o.hasServers(), Embedded: o.layer() == "embedded",
		NoReaders: d.checked.noReaders, Obstacle: d.checked.noExpiryWarning(),
		MinReplicas: o.Config.MinReplicas, FailoverGuard: o.Config.FailoverGuard,
		Start: o.scenarioCluster, Dial: server.NewDialer(o.locker),
	}
	// Not below the prefix of the random faults, whose checks look at all keys there.
	setup.Config.KeyPrefix = strings.TrimSuffix(d.cfg.KeyPrefix, ":") + "-scenario:"
	if o.given.ttl {
		setup.UsersTTL = o.TTL
	}
	if !o.given.nodes && !o.hasServers() {
		fewer := *o
		fewer.Nodes, setup.StartFewer = 3, fewer.scenarioCluster
	}
	// Whoever asks for a quorum means independent masters.
	if !o.given.nodes || o.Nodes == 1 || o.Config.MinReplicas > 0 || len(setup.Names) > 0 {
		setup.StartReplicated = func(n int) (*scenario.Cluster, error) { return startReplicated(n, o.Processes) }
	}
	if len(setup.Names) == 0 {
		setup.Names = slices.DeleteFunc(Scenarios(), func(name string) bool { return o.isOther && name == scenario.Failover })
	}
	return setup
}

// nodesAtOnce returns how many nodes the scenarios that are under way may have. Each has nodes of its own, or
// about ten connections to each existing server.
func (o *Options) nodesAtOnce() int {
	switch {
	case o.hasServers():
		return 4 * o.Nodes
	case o.TTL >= 2*time.Second: // long leases leave the machine more time
		return 90
	default:
		return 50
	}
}

// scenarioCluster starts the nodes for one play of a scenario.
func (o *Options) scenarioCluster(prefix string) (*scenario.Cluster, error) {
	c, err := o.cluster(prefix, false)
	if err != nil {
		return nil, err
	}
	return c.forScenario(), nil
}

// forScenario returns c as a scenario uses it. c has no TLS.
func (c *Cluster) forScenario() *scenario.Cluster {
	sc := &scenario.Cluster{
		Restart: func(ctx context.Context, i int, withData bool) error {
			if withData {
				return c.nodes[i].Start(ctx, Kept)
			}
			return c.nodes[i].Start(ctx, Empty)
		},
		Direct: func(ctx context.Context, i int) (net.Conn, error) {
			if e, ok := c.nodes[i].s.(*server.Embedded); ok {
				return e.Pipe()
			}
			return c.nodes[i].s.Dial(ctx)
		},
		Close: c.Close,
	}
	for i, n := range c.nodes {
		o := c.options(i)
		sc.Nodes = append(sc.Nodes, n)
		sc.Logins = append(sc.Logins, server.Login{Addr: o.Addr, Username: o.Username, Password: o.Password, DB: o.DB})
	}
	return sc
}
