//go:build integration

package docs_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	otelprom "go.opentelemetry.io/otel/exporters/prometheus"
	"go.opentelemetry.io/otel/sdk/metric"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/extra/otellock"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/memstore"
	"github.com/lilith/distlock/memory"
)

// Each case runs a process on virtual time, and scrapes the exporter of the page. promtool then evaluates the rules
// on those series.
func TestTheAlertRulesFireOnTheExportedSeries(t *testing.T) {
	outage := func(d time.Duration) func(*monitored) {
		return func(m *monitored) { m.server.SetDown(true); time.Sleep(d); m.server.SetDown(false) }
	}
	for name, c := range map[string]struct {
		at    time.Duration
		event func(*monitored)
		fires string
	}{
		"healthy contention":              {0, (*monitored).contend, ""},
		"the first lost lease":            {12 * time.Minute, (*monitored).loseALease, "DistlockLeaseLost"},
		"a loss before the first scrape":  {0, (*monitored).loseALease, "DistlockLeaseLost"},
		"an outage as long as a failover": {2 * time.Minute, outage(45 * time.Second), ""},
		"two short outages":               {2 * time.Minute, func(m *monitored) { outage(time.Second)(m); time.Sleep(90 * time.Second); outage(time.Second)(m) }, ""},
		"short outages, renewed often": {2 * time.Minute, func(m *monitored) {
			defer m.renewOften()()
			for range 5 {
				outage(2 * time.Second)(m)
				time.Sleep(65 * time.Second)
			}
		}, ""},
		"a long outage":                {2 * time.Minute, outage(4 * time.Minute), "DistlockRedisUnavailable"},
		"a rejection at the start":     {0, func(m *monitored) { m.rejects.Store(true) }, "DistlockRedisRejects"},
		"a third replica for a while":  {2 * time.Minute, (*monitored).addAReplica, "DistlockLocksAtRisk"},
		"a third replica at the start": {0, (*monitored).addAReplica, "DistlockLocksAtRisk"},
		"one rejected request":         {12 * time.Minute, func(m *monitored) { m.rejects.Store(true) }, "DistlockRedisRejects"},
	} {
		for _, interval := range []time.Duration{15 * time.Second, time.Minute} {
			t.Run(fmt.Sprint(name, " ", interval), func(t *testing.T) {
				var series map[string][]string
				synctest.Test(t, func(t *testing.T) {
					m := newMonitored(t)
					time.AfterFunc(c.at, func() { c.event(m) })
					series = m.record(interval)
				})
				requireAlert(t, manual("alerts.yml"), series, interval, c.fires)
			})
		}
	}
}

// Each case reports the votes of a process to the hooks, and the last of its nodes has a fault.
func TestTheAlertForANodeFiresOnlyIfItKeepsFailingWhileOthersWork(t *testing.T) {
	const fires = "DistlockNodeFailing"
	const leader = 8300 * time.Millisecond
	for name, c := range map[string]struct {
		nodes        int
		op           string
		every, lasts time.Duration
		outcome      distlock.Outcome
		fires        string
	}{
		"a dead node":                   {3, "acquire", time.Second, 6 * time.Minute, distlock.Unreachable, fires},
		"a dead node of a leader":       {5, "extend", leader, 6 * time.Minute, distlock.Unreachable, fires},
		"a node that cannot take a key": {3, "extend", leader, 6 * time.Minute, distlock.Refused, fires},
		"a node that refuses attempts":  {3, "acquire", time.Second, 6 * time.Minute, distlock.Refused, ""},
		"a node within a restart guard": {3, "acquire", time.Second, 6 * time.Minute, distlock.Abstained, ""},
		"a restart":                     {3, "acquire", time.Second, 45 * time.Second, distlock.Unreachable, ""},
		"the outage of a lone node":     {1, "acquire", time.Second, 6 * time.Minute, distlock.Unreachable, ""},
	} {
		for _, interval := range []time.Duration{15 * time.Second, time.Minute} {
			t.Run(fmt.Sprint(name, " ", interval), func(t *testing.T) {
				var series map[string][]string
				synctest.Test(t, func(t *testing.T) {
					m := &monitored{mux: http.NewServeMux()}
					hooks, err := exportingHooks(m.mux, slog.New(slog.DiscardHandler))
					require.NoError(t, err)
					go func() {
						for at := -2 * time.Minute; at < monitoredFor-3*time.Minute; at += c.every {
							for node := range c.nodes {
								v := distlock.Vote{Node: fmt.Sprint("redis-", node), Outcome: distlock.Granted}
								if node == c.nodes-1 && at >= 0 && at < c.lasts {
									v.Outcome, v.Err = c.outcome, errors.New("fault")
								}
								hooks.Vote(distlock.Event{Context: t.Context(), Op: c.op, Vote: v, Err: v.Err})
							}
							time.Sleep(c.every)
						}
					}()
					series = m.record(interval)
				})
				requireAlert(t, manual("alerts.yml"), series, interval, c.fires)
			})
		}
	}
}

func TestTheAlertsOfKubernetesFireOnlyIfThereIsNotOneLeaderForLong(t *testing.T) {
	all := blocks(t, manual("kubernetes.md"))
	alerts := all[slices.IndexFunc(all, func(b block) bool { return strings.HasPrefix(b.text, "groups:") })]
	rules := filepath.Join(t.TempDir(), "rules.yml")
	require.NoError(t, os.WriteFile(rules, []byte(alerts.text), 0o600))
	const series = `distlock_lock_count{distlock_lock_key="dispatcher"}`
	hooks, mux := keyedHooks(t)
	locker, err := memory.New(distlock.Config{KeyPrefix: "myapp:", Trace: hooks})
	require.NoError(t, err)
	require.NoError(t, locker.Lead(t.Context(), "dispatcher", func(context.Context) error {
		require.Contains(t, scrape(mux), series+" 1\n", "otellock has the same gauge")
		return nil
	}))
	for name, c := range map[string]struct{ first, second, fires string }{ // a sample every 15 s
		"a hand-over":            {"1x20 0x90", "0x20 1x90", ""},
		"a crash and a guard":    {"1x20 stale", "0x24 1x90", ""},
		"a short overlap":        {"1x20 0x90", "0x19 1x90", ""},
		"an old master":          {"1x40 0x70", "0x20 1x90", "TwoLeaders"},
		"only standbys":          {"1x20 0x90", "0x40 1x70", "NoLeader"},
		"no pod that is scraped": {"1x20 stale", "0x20 stale _x20 1x70", "NoLeader"},
	} {
		t.Run(name, func(t *testing.T) {
			of := func(pod string) string { return strings.Replace(series, "}", `,pod="`+pod+`"}`, 1) }
			requireAlert(t, rules, map[string][]string{of("a"): {c.first}, of("b"): {c.second}}, 15*time.Second, c.fires)
		})
	}
}

// keyedHooks is exportingHooks with a name for each key.
func keyedHooks(t *testing.T) (*distlock.Trace, *http.ServeMux) {
	registry, mux := prometheus.NewRegistry(), http.NewServeMux()
	mux.Handle("/metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	exporter, err := otelprom.New(otelprom.WithRegisterer(registry), otelprom.WithoutScopeInfo())
	require.NoError(t, err)
	hooks, err := otellock.New(otellock.WithMeterProvider(metric.NewMeterProvider(metric.WithReader(exporter))),
		otellock.WithKeyName(func(key string) string { return key }))
	require.NoError(t, err)
	return hooks, mux
}

const monitoredFor = 25 * time.Minute

// A monitored is a process that stands by for a leader, and its Store.
type monitored struct {
	assemble.Store
	t       *testing.T
	server  memstore.Server
	rejects atomic.Bool // the next attempt
	warns   atomic.Bool // with each attempt
	locker  *distlock.Locker
	mux     *http.ServeMux

	endStandby context.CancelFunc
}

func newMonitored(t *testing.T) *monitored {
	m := &monitored{t: t, mux: http.NewServeMux()}
	m.Store = m.server.Store()
	hooks, err := exportingHooks(m.mux, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	m.locker, err = assemble.Locker(m, distlock.Config{Trace: hooks})
	require.NoError(t, err)
	_, err = m.locker.Acquire(t.Context(), "leader", distlock.WithTTL(time.Hour))
	require.NoError(t, err)
	var ctx context.Context
	ctx, m.endStandby = context.WithCancel(t.Context())
	go func() { _ = m.locker.Lead(ctx, "leader", work) }()
	return m
}

func (m *monitored) Acquire(ctx context.Context, req backend.AcquireRequest) backend.AcquireResult {
	if m.rejects.Swap(false) {
		return backend.AcquireResult{Decision: backend.Decision{Verdict: backend.Rejected}}
	}
	if m.warns.Load() {
		req.OnVote(backend.Vote{Outcome: backend.Granted, Warning: errors.New("no majority")})
	}
	return m.Store.Acquire(ctx, req)
}

func (m *monitored) addAReplica() {
	m.warns.Store(true)
	time.Sleep(8 * time.Minute)
	m.warns.Store(false)
}

func (m *monitored) contend() {
	for range 3000 { // five minutes
		go func() {
			ctx, cancel := context.WithTimeout(m.t.Context(), 400*time.Millisecond)
			defer cancel()
			_ = m.locker.Do(ctx, "order", func(context.Context) error { time.Sleep(time.Second); return nil })
		}()
		time.Sleep(100 * time.Millisecond)
	}
}

// renewOften holds a lease with frequent renewals until release is called. It ends the standby, which has errors of its own.
func (m *monitored) renewOften() (release func()) {
	m.endStandby()
	h, _ := m.locker.Acquire(m.t.Context(), "export", distlock.WithRenewEvery(250*time.Millisecond))
	return func() { assert.NoError(m.t, h.Release(m.t.Context())) }
}

func (m *monitored) loseALease() {
	_ = m.locker.Do(m.t.Context(), "export", func(context.Context) error { m.server.Delete("export"); return nil })
}

// record returns the values of each series in promtool's notation, in which _ is a missing sample.
func (m *monitored) record(interval time.Duration) map[string][]string {
	series := make(map[string][]string)
	for i := range int(monitoredFor/interval) + 1 {
		time.Sleep(interval)
		for line := range strings.Lines(scrape(m.mux)) {
			if strings.HasPrefix(line, "distlock") {
				name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
				series[name] = slices.Concat(series[name], slices.Repeat([]string{"_"}, i-len(series[name])), []string{value})
			}
		}
	}
	return series
}

// requireAlert requires that only the named alert has ever fired, or none if name is "", and that it has ended.
func requireAlert(t *testing.T, rules string, series map[string][]string, interval time.Duration, name string) {
	rules, err := filepath.Abs(rules)
	require.NoError(t, err)
	var inputs []string
	for labels, values := range series {
		inputs = append(inputs, fmt.Sprintf("{series: %q, values: %q}", labels, strings.Join(values, " ")))
	}
	fired := ""
	if name != "" {
		fired = fmt.Sprintf(`{labels: '{alertname=%q}', value: 1}`, name)
	}
	file := filepath.Join(t.TempDir(), "test.yml")
	require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, `
rule_files: [%q]
evaluation_interval: %v
tests:
  - interval: %[2]v
    input_series: [%s]
    promql_expr_test:
      - {expr: 'max by (alertname) (max_over_time(ALERTS{alertstate="firing"}[1h]))', eval_time: %v, exp_samples: [%s]}
      - {expr: ALERTS, eval_time: %[4]v, exp_samples: []}
`, rules, interval, strings.Join(inputs, ", "), monitoredFor, fired), 0o600))
	output, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", file).CombinedOutput()
	require.NoError(t, err, "%s", output)
}
