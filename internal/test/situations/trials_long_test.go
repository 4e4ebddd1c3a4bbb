//go:build integration && long

package situations_test

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	table "github.com/lilith/distlock/internal/advice/deployment"
	"github.com/lilith/distlock/internal/advice/finding"
	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/test/redistest"
)

// guardedTTL is the TTL under a guard. A trial waits for it before and after its event.
const guardedTTL = 30 * time.Second

// SIGKILL spares the page cache, so no trial can tell appendfsync always from everysec.
func TestEveryRemedyWithstandsItsEvent(t *testing.T) {
	for _, row := range table.Table {
		for _, l := range trialLayouts[row.Kind] {
			for _, tr := range trialsOf(row) {
				try := func(name string, want table.Loss, protect func(*trialSite)) {
					name = fmt.Sprintf("%s/%s/%s %s/%s", row.Kind, l.name, row.Event, tr.name, name)
					runTrial(t, name, row, l, want, protect, tr.happen)
				}
				try("no remedy", table.Locks, func(*trialSite) {})
				try("the first remedy", table.Nothing, func(s *trialSite) { s.followAdvice(false) })
				// The failover guard is of use against a failover only if there are two replicas.
				if row.ForLocks == table.Guard || row.ForLocks != 0 && l.topology != "plain" && (l.replicas > 1 || row.Event == table.Restart) {
					try("the remedy for locks", table.Successes, func(s *trialSite) { s.followAdvice(true) })
				}
			}
		}
	}
	for _, l := range trialLayouts[table.Replicated] {
		if l.replicas == 1 {
			runTrial(t, "a guard does not replace persistence/"+l.name, table.Replicated.Against(table.Restart), l, table.Locks,
				func(s *trialSite) { s.cfg.TTL, s.cfg.RestartGuard, s.cfg.MinReplicas = guardedTTL, guardedTTL, 1 },
				(*trialSite).restartThenFailover)
		} else {
			runTrial(t, "one confirmation is too few/"+l.name, table.Replicated.Against(table.Failover), l, table.Locks,
				func(s *trialSite) { s.cfg.MinReplicas = 1 }, (*trialSite).crashWithLag)
		}
	}
}

// runTrial requires that the table and the servers agree on what is lost.
func runTrial(t *testing.T, name string, row table.Row, l layout, want table.Loss, protect, happen func(*trialSite)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		var args []string
		if row.Event == table.Eviction {
			args = []string{"--maxmemory", "16mb", "--maxmemory-policy", "volatile-lru"}
		}
		s := startTrialSite(t, l, args...)
		protect(s)
		require.Equal(t, want, row.Loses(s.protections()), "the table's verdict on these settings")
		happen(s)

		second := s.process("second", s.connect()...)
		twoHolders, secondRun := s.grantsAHeldLock(second), s.repeatsAJob(second)
		require.Equal(t, fmt.Sprintf("second holder: %t, second run: %t", want >= table.Locks, want >= table.Successes),
			fmt.Sprintf("second holder: %t, second run: %t", twoHolders, secondRun))
		s.hold(second) // locks and jobs work again
	})
}

// protections returns the settings of the Config and of the first master.
func (s *trialSite) protections() table.Protections {
	has := table.Server{Replicas: len(s.replicas), MinReplicas: s.cfg.MinReplicas, HasFailoverGuard: s.cfg.FailoverGuard > 0}.Confirms()
	is := func(name, value string) bool {
		return s.masters[0].Client().ConfigGet(background, name).Val()[name] == value
	}
	if is("appendonly", "yes") && is("appendfsync", "always") {
		has |= table.Persistence
	}
	if is("maxmemory-policy", "noeviction") {
		has |= table.NoEviction
	}
	if s.cfg.RestartGuard > 0 {
		has |= table.Guard
	}
	return has
}

// followAdvice applies the remedies for losses until Check has no finding. With onlyLocks it sets a
// guard instead, and accepts the advice that remains: about the successes of Once, and about a lone replica.
func (s *trialSite) followAdvice(onlyLocks bool) {
	if onlyLocks {
		s.cfg.TTL = guardedTTL
	}
	clients := s.connect()
	for end := time.Now().Add(failoverTimeout); ; time.Sleep(50 * time.Millisecond) {
		findings := slices.DeleteFunc(check(s.t, s.cfg, clients...), func(f distlock.Finding) bool {
			lacksASpare := len(s.replicas) == 1 && strings.Contains(f.Problem, "to spare")
			isThePrice := lacksASpare || strings.Contains(f.Problem, "protects only locks")
			return onlyLocks && f.Severity == distlock.Advice && isThePrice
		})
		if len(findings) == 0 {
			break
		}
		require.True(s.t, time.Now().Before(end), "findings remain: %v", findings)
		for _, f := range findings {
			if strings.Contains(f.Problem, "of Once") { // other findings come from a busy machine, and go away
				s.apply(f, onlyLocks)
			}
		}
	}
	// Until its first rewrite has ended, a server has no file to restart from.
	for _, server := range s.servers {
		s.await("the append-only file is written", func() bool {
			return server.Reports("persistence", "aof_rewrite_in_progress:0\r\naof_rewrite_scheduled:0")
		})
	}
}

var advisedSetting = regexp.MustCompile(`(?:set|and) ([\w-]+) to (\w+)`)

// apply changes the servers as the text of a remedy says, and no more. Check has only one remedy for each finding, so the
// strict settings of the Config come from the table.
func (s *trialSite) apply(f distlock.Finding, onlyLocks bool) {
	s.t.Log(f)
	switch {
	case onlyLocks && len(s.replicas) == 0:
		s.cfg.RestartGuard = s.cfg.TTL
	case onlyLocks:
		s.cfg.MinReplicas, s.cfg.FailoverGuard = majority.OfReplicas(len(s.replicas)), s.cfg.TTL
	case f.ID == finding.FailoverLosesLocks.ID:
		s.cfg.MinReplicas = len(s.replicas)
	default:
		remedy := wording.Steps(f.Remedy)[0]
		for _, match := range advisedSetting.FindAllStringSubmatch(remedy, -1) {
			for _, server := range s.addressees(f.Node, remedy) {
				server.Configure(match[1], match[2])
			}
		}
	}
}

// addressees returns the servers on which a remedy for node says to change a setting.
func (s *trialSite) addressees(node, remedy string) []*redistest.Server {
	switch {
	case strings.Contains(remedy, "on all servers"):
		return s.servers
	case strings.Contains(remedy, "also on the replicas"):
		return slices.Concat(s.masters, s.replicas)
	case len(s.masters) == 1:
		return s.masters
	}
	return slices.DeleteFunc(slices.Clone(s.masters), func(m *redistest.Server) bool { return m.Addr() != node })
}

// grantsAHeldLock asks for each lock of the first process. An unavailable server is no answer.
func (s *trialSite) grantsAHeldLock(l *distlock.Locker) (twoHolders bool) {
	for _, h := range s.leases {
		if s.cfg.RestartGuard+s.cfg.FailoverGuard > 0 {
			twoHolders = s.grantsWithinTheLease(l, h) || twoHolders
			continue
		}
		err := whenAvailable(func() error { return second(l.TryAcquire(background, h.Key())) })
		require.NoError(s.t, h.Err(), "the first lease")
		if err != nil {
			require.ErrorIs(s.t, err, distlock.ErrHeld)
			require.ErrorContains(s.t, err, "held by first")
		}
		twoHolders = twoHolders || err == nil
	}
	return twoHolders
}

// grantsWithinTheLease asks until the lock is granted. If that is after the lease, a guard must have delayed it.
func (s *trialSite) grantsWithinTheLease(l *distlock.Locker, h *distlock.Handle) (twoHolders bool) {
	var abstained bool
	s.await("a grant", func() bool {
		_, err := l.TryAcquire(background, h.Key())
		twoHolders = err == nil && h.IsHeld()
		var failed *distlock.AcquisitionError
		abstained = abstained || errors.As(err, &failed) &&
			slices.ContainsFunc(failed.Votes, func(v distlock.Vote) bool { return v.Outcome == distlock.Abstained })
		return err == nil
	})
	require.True(s.t, twoHolders || abstained || h != s.leases[0], "the lease ended before the guard was tried")
	return twoHolders
}

// repeatsAJob calls Once for each job that has succeeded. Without an error, Once has run or skipped it.
func (s *trialSite) repeatsAJob(l *distlock.Locker) (secondRun bool) {
	for _, job := range s.jobs {
		ran, err := l.Once(boundedContext(s.t), job, time.Hour, succeed)
		require.True(s.t, ran || err == nil, "%s: %v", job, err)
		secondRun = secondRun || ran
	}
	return secondRun
}
