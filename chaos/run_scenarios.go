package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/chaos/internal/scenario"
	"github.com/lilith/distlock/chaos/report"
)

// Scenarios returns the names of the scenarios that [Run] plays before its random faults. docs/chaos.md
// describes them.
func Scenarios() []string { return scenario.Names() }

// playedScenarios is what came of the scenarios of a run.
type playedScenarios struct {
	results    []report.Scenario
	violations []history.Violation
}

// playScenarios plays the scenarios that o asks for. The error says that their keys may be left on existing
// servers.
func (o *Options) playScenarios(ctx context.Context, cfg distlock.Config, checked *serverCheck) (playedScenarios, error) {
	var played playedScenarios
	if o.NoScenarios {
		return played, nil
	}
	// Not below the prefix of the random faults, whose checks look at all keys there.
	cfg.KeyPrefix = strings.TrimSuffix(cfg.KeyPrefix, ":") + "-scenario:"
	for _, r := range o.observeScenarios(ctx, checked.findings, scenario.Setup{
		Nodes: o.Nodes, Existing: len(o.URLs) > 0, Config: cfg, Parallel: o.parallelScenarios(),
		Start: o.scenarioCluster, NewLocker: o.locker, Obstacle: checked.timelessDoubt(),
	}) {
		played.results = append(played.results, r.Scenario)
		if r.Violation != nil {
			played.violations = append(played.violations, *r.Violation)
		}
	}
	if len(o.URLs) == 0 {
		return played, nil
	}
	c, err := o.cluster(cfg.KeyPrefix, false)
	if err != nil {
		return played, fmt.Errorf("keys named %s* may be left: %w", cfg.KeyPrefix, err)
	}
	return played, errors.Join(c.deleteKeys(ctx), c.Close())
}

// observeScenarios reports progress while the scenarios are played, and returns their results.
func (o *Options) observeScenarios(ctx context.Context, findings []report.Finding, setup scenario.Setup) []scenario.Result {
	names := slices.Compact(slices.Sorted(slices.Values(o.Scenarios)))
	if len(names) == 0 {
		names = Scenarios()
	}
	var ended, violations atomic.Int64
	setup.Ended = func(r scenario.Result) {
		if ended.Add(1); r.Violation != nil {
			violations.Add(1)
		}
	}
	done := make(chan []scenario.Result, 1)
	go func() { done <- scenario.Run(ctx, setup, names) }() // the loop waits for it
	for began := time.Now(); ; {
		if o.Observe != nil {
			o.Observe(Progress{
				Elapsed: time.Since(began), Of: o.Duration, Phase: "starting", Findings: findings,
				Violations: int(violations.Load()), ScenariosLeft: len(names) - int(ended.Load()),
			})
		}
		select {
		case results := <-done:
			return results
		case <-time.After(observeEvery):
		}
	}
}

// parallelScenarios returns how many scenarios are played at once. Each has nodes of its own, or about ten
// connections to each existing server.
func (o *Options) parallelScenarios() int {
	const maxNodes = 45
	switch {
	case len(o.URLs) > 0:
		return 4
	case o.TTL >= 2*time.Second: // long leases leave the machine more time
		return max(2*maxNodes/o.Nodes, 1)
	default:
		return max(maxNodes/o.Nodes, 1)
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
		Restart: func(ctx context.Context, i int) error { return c.nodes[i].Start(ctx, Empty) },
		Close:   c.Close,
	}
	for i, n := range c.nodes {
		sc.Nodes, sc.Logins = append(sc.Nodes, n), append(sc.Logins, c.options(i))
	}
	return sc
}

// addTo adds the results to the report of the run.
func (p playedScenarios) addTo(r *report.Report) {
	r.Scenarios = p.results
	r.Verdict.Violations = append(p.violations, r.Verdict.Violations...)
}
