package chaos

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/internal/scenario"
)

// Scenarios returns the names of the scenarios that [Run] plays before its random faults. docs/chaos.md
// describes them.
func Scenarios() []string { return scenario.Names() }

// playedScenarios is what came of the scenarios of a run.
type playedScenarios struct {
	results    []Scenario
	violations []Violation
}

func (p *playedScenarios) add(r scenario.Result) {
	p.results = append(p.results, r.Scenario)
	if r.Violation != nil {
		p.violations = append(p.violations, *r.Violation)
	}
}

// playScenarios plays the scenarios that o asks for. The error says that their keys may be left on existing
// servers.
func (o *Options) playScenarios(ctx context.Context, cfg distlock.Config, findings []Finding) (playedScenarios, error) {
	var played, soFar playedScenarios
	names := o.Scenarios
	switch {
	case o.NoScenarios:
		return played, nil
	case len(names) == 0:
		names = Scenarios()
	}
	// Not below the prefix of the random faults, whose checks look at all keys there.
	cfg.KeyPrefix = strings.TrimSuffix(cfg.KeyPrefix, ":") + "-scenario:"
	began := time.Now()
	observe := func() {
		if o.Observe != nil {
			o.Observe(Progress{
				Elapsed: time.Since(began), Of: o.Duration, Phase: "starting", Findings: findings,
				Violations: len(soFar.violations), ScenariosLeft: len(names) - len(soFar.results),
			})
		}
	}
	observe()
	for _, r := range scenario.Run(ctx, scenario.Setup{
		Nodes: o.Nodes, Existing: len(o.URLs) > 0, Config: cfg, Parallel: o.parallelScenarios(),
		Start: o.scenarioCluster, NewLocker: o.locker,
		Ended: func(r scenario.Result) { soFar.add(r); observe() },
	}, names) {
		played.add(r)
	}
	if len(o.URLs) == 0 {
		return played, nil
	}
	c, err := o.cluster(cfg.KeyPrefix, false)
	if err != nil {
		return played, err
	}
	return played, errors.Join(c.deleteKeys(ctx), c.Close())
}

// parallelScenarios returns how many scenarios are played at once. Each has nodes of its own, or about ten
// connections to each existing server.
func (o *Options) parallelScenarios() int {
	const maxNodes = 45
	if len(o.URLs) > 0 {
		return 4
	}
	return max(maxNodes/o.Nodes, 1)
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
func (p playedScenarios) addTo(r *Report) {
	r.Scenarios = p.results
	r.Verdict.Violations = append(p.violations, r.Verdict.Violations...)
}
