package docs_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/internal/advice/deployment"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/redlock"
)

// manualsTable returns the rows of "What a deployment needs".
func manualsTable(t *testing.T) (rows []deployment.Row) {
	words := map[string]deployment.Protections{
		"persistence": deployment.Persistence, "`RestartGuard`": deployment.Guard, "`FailoverGuard`": deployment.FailoverGuard,
		"`MinReplicas` for all replicas": deployment.Confirmation, "`noeviction`": deployment.NoEviction,
	}
	page := read(t, manual("production.md"))
	lines := strings.Split(regexp.MustCompile(`(?s)\| deployment \|.*?\|\n\n`).FindString(page), "\n")
	require.Greater(t, len(lines), 4)
	events := strings.Split(lines[0], "|")
	for _, line := range lines[2 : len(lines)-2] {
		cells := strings.Split(line, "|")
		for i := 2; i < len(cells); i++ {
			cell := strings.TrimSpace(cells[i])
			if needs, forLocks, _ := strings.Cut(cell, ", or "); needs != "" {
				rows = append(rows, deployment.Row{
					Kind: deployment.Kind(strings.TrimSpace(cells[1])), Event: deployment.Event(strings.TrimSpace(events[i])),
					Needs: words[needs], ForLocks: words[forLocks],
				})
			}
		}
	}
	return rows
}

func TestTheManualHasTheTableOfDeployments(t *testing.T) {
	require.Equal(t, deployment.Table, manualsTable(t))
}

// A site is a deployment on real servers.
type site struct {
	kind     deployment.Kind
	servers  []*redistest.Server // masters first
	masters  int
	replicas int                   // of each master
	client   redis.UniversalClient // of Sentinels or of a Cluster, or nil
}

func withReplicas(t *testing.T, kind deployment.Kind, masters, replicas int) *site {
	s := &site{kind: kind, masters: masters, replicas: replicas}
	s.servers = redistest.StartN(t, masters*(1+replicas), "--repl-diskless-sync-delay", "0")
	for i, replica := range s.servers[masters:] {
		replica.Follow(s.servers[i%masters])
	}
	for _, master := range s.servers[:masters] {
		master.Await(func() bool {
			return strings.Count(master.Do("INFO", "replication").(string), "state=online") == replicas
		})
	}
	return s
}

var sites = map[string]func(*testing.T) *site{
	"one Redis":              func(t *testing.T) *site { return withReplicas(t, deployment.Single, 1, 0) },
	"a quorum":               func(t *testing.T) *site { return withReplicas(t, deployment.Quorum, 3, 0) },
	"a quorum with replicas": func(t *testing.T) *site { return withReplicas(t, deployment.Replicated, 3, 1) },
	"two replicas":           func(t *testing.T) *site { return withReplicas(t, deployment.Replicated, 1, 2) },
	"Sentinel": func(t *testing.T) *site {
		s := withReplicas(t, deployment.Replicated, 1, 1)
		s.client = redis.NewFailoverClient(&redis.FailoverOptions{
			MasterName: redistest.MasterName, SentinelAddrs: redistest.StartSentinels(t, 1, s.servers[0], time.Hour).Addrs(),
			ReadTimeout: 2 * time.Second,
		})
		t.Cleanup(func() { _ = s.client.Close() })
		return s
	},
	"a Cluster": func(t *testing.T) *site {
		c := redistest.StartCluster(t, 1, 1, "--cluster-announce-ip", "127.0.0.1", "--repl-diskless-sync-delay", "0")
		c.Replicate(c.Nodes[1], c.Nodes[0])
		c.AwaitReplication()
		return &site{deployment.Cluster, c.Nodes, 1, 1, c.Client(t)}
	},
}

// apply gives the servers their part of the settings, and returns the rest.
func (s *site) apply(has deployment.Protections) distlock.Config {
	cfg := distlock.Config{TTL: 2 * time.Second, NodeTimeout: time.Second, MinReplicas: max(s.replicas-1, 0)}
	appendOnly, policy := "no", "volatile-lru"
	if has&deployment.Persistence != 0 {
		appendOnly = "yes"
	}
	if has&deployment.NoEviction != 0 {
		policy = "noeviction"
	}
	if has&deployment.Guard != 0 {
		cfg.RestartGuard = cfg.TTL
	}
	if has&deployment.Confirmation != 0 {
		cfg.MinReplicas = s.replicas
	}
	if has&deployment.FailoverGuard != 0 {
		cfg.KeyPrefix, cfg.FailoverGuard = "{app}:", cfg.TTL
	}
	for _, server := range s.servers {
		for name, value := range map[string]string{
			"appendonly": appendOnly, "appendfsync": "always", "maxmemory": "1gb", "maxmemory-policy": policy,
		} {
			server.Do("CONFIG", "SET", name, value)
		}
	}
	return cfg
}

// isAboutALoss is false for the findings of a busy machine, such as a slow round trip.
func isAboutALoss(problem string) bool { return strings.Contains(problem, "Once") }

// isAboutAPause is true for the advice that a failover guard stops locks, now or after a failure. The table has only losses.
func isAboutAPause(problem string) bool {
	return strings.Contains(problem, "locks resume in") || strings.Contains(problem, "no replica is to spare")
}

func (s *site) check(t *testing.T, cfg distlock.Config) (findings []distlock.Finding) {
	clients := []redis.UniversalClient{s.client}
	if s.client == nil {
		clients = redistest.Clients(s.servers[:s.masters])
	}
	l, err := redlock.New(clients, cfg)
	require.NoError(t, err)
	defer redistest.Close(t, l)
	for range 20 {
		findings, err = l.Check(t.Context())
		findings = slices.DeleteFunc(findings, func(f distlock.Finding) bool { return isAboutAPause(f.Problem) })
		if err == nil && !slices.ContainsFunc(findings, func(f distlock.Finding) bool { return !isAboutALoss(f.Problem) }) {
			return findings
		}
	}
	require.FailNow(t, "Check has other findings", "%v: %v", err, findings)
	return nil
}

func lossesOfCheck(findings []distlock.Finding) map[deployment.Event]deployment.Loss {
	losses := make(map[deployment.Event]deployment.Loss)
	for _, f := range findings {
		event, loss := deployment.Eviction, deployment.Locks
		for _, e := range []deployment.Event{deployment.Restart, deployment.Failover} {
			if strings.Contains(f.Problem, string(e)) {
				event = e
			}
		}
		if f.Severity == distlock.Advice {
			loss = deployment.Successes
		}
		losses[event] = loss
	}
	return losses
}

// runChaos plays one short scenario, and returns the summary of the report.
func (s *site) runChaos(t *testing.T, cfg distlock.Config) string {
	o := chaos.Options{Client: s.client, Scenarios: []string{"lease-moved"}, TTL: cfg.TTL, Guard: cfg.RestartGuard, Config: cfg}
	o.KeyPrefix = cfg.KeyPrefix
	for i := 0; i < s.masters && s.client == nil; i++ {
		o.URLs = append(o.URLs, "redis://"+s.servers[i].Addr())
	}
	for try := 1; ; try++ {
		r, err := chaos.Run(t.Context(), o)
		wasCalm := err == nil && r.Scenarios[0].Outcome == report.Passed &&
			!slices.ContainsFunc(r.Findings, func(f report.Finding) bool { return !isAboutALoss(f.Problem) && !isAboutAPause(f.Problem) })
		if wasCalm {
			return r.Summary()
		}
		require.True(t, try < 20 && (r == nil || r.OK()), "%v: %s", err, fmt.Sprint(r))
	}
}

// lossesOfChaos also requires that the headline and the verdict say what the remedies do.
func lossesOfChaos(t *testing.T, summary string) map[deployment.Event]deployment.Loss {
	losses := make(map[deployment.Event]deployment.Loss)
	worst := deployment.Nothing
	for _, c := range []struct {
		says  string
		event deployment.Event
		loss  deployment.Loss
	}{
		{"a restart without data can repeat a job of Once", deployment.Restart, deployment.Successes},
		{"a failover can repeat a job of Once", deployment.Failover, deployment.Successes},
		{"a restart can lose a lock", deployment.Restart, deployment.Locks},
		{"parallel restarts can lose a lock", deployment.Restart, deployment.Locks},
		{"a failover can lose a lock", deployment.Failover, deployment.Locks},
		{"set maxmemory-policy to noeviction", deployment.Eviction, deployment.Locks},
	} {
		if strings.Contains(summary, c.says) {
			losses[c.event], worst = c.loss, c.loss
		}
	}
	require.Regexp(t, map[deployment.Loss]string{
		deployment.Nothing:   "^Passed: .*: safe, also for Once",
		deployment.Successes: "^Passed: .*: safe for locks .*, not for Once",
		deployment.Locks:     "^(Passed: .*But your servers need a setting|Inconclusive: A setting)",
	}[worst], summary)
	return losses
}
