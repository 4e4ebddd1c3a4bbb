// Package features implements distlock check --features. It uses each feature of the library as two processes would,
// and reports what it has observed.
//
// The servers may be in production. So the trials run one after the other on a few connections, lock only keys with a
// random name, and delete those at the end.
package features

import (
	"context"
	"slices"
	"strings"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/internal/advice/finding"
)

// A Result says what a trial has shown of a feature.
type Result string

// The results. They are stable, like the names in JSON.
const (
	Works    Result = "works"
	Limited  Result = "limited"
	Fails    Result = "fails"
	NotTried Result = "not-tried"
)

// A Row is the result for one feature.
type Row struct {
	Name   string `json:"name"`
	Result Result `json:"result"`
	Detail string `json:"detail"` // has no text of a server or a user, because people paste it in public

	Err error `json:"-"` // of the library, if a call has failed
}

// A Report is the result of [Try].
type Report struct {
	Servers []string // the product and the version of each node
	Rows    []Row

	// Leftovers is the prefix of the keys if some of them could not be deleted, and otherwise "".
	Leftovers string
}

// Try tries each feature on the servers of t, with its Config. findings are those that Check has just returned for t.
// If ctx ends, Try deletes its keys and returns a Report whose rows are incomplete.
func Try(ctx context.Context, t *connect.Target, findings []distlock.Finding) (Report, error) {
	s, err := newSession(ctx, t, findings)
	if err != nil {
		return Report{}, err
	}
	var r Report
	for _, server := range s.servers {
		r.Servers = append(r.Servers, server.product())
	}
	r.Rows = s.tryAll(ctx)
	if !s.close(ctx) {
		r.Leftovers = s.plain.KeyPrefix
	}
	return r, nil
}

// tryAll returns the rows in the order of the table.
//
// A setting that the server does not support makes every lock fail, and would hide all other features. So each is
// first tried by itself, and the other trials do without those that have failed. They never have a guard, because a
// real lock would store its time for all other processes.
func (s *session) tryAll(ctx context.Context) []Row {
	given := s.target.Config
	lock := s.try(ctx, "lock", s.plain, tryLock)
	fencing, replicas, guard := s.trySettings(ctx)
	recovery := s.recoveryRow(ctx)
	if limit := s.limitOfLocks(fencing, replicas, guard, recovery); lock.Result == Works && limit != "" {
		lock.Result, lock.Detail = Limited, limit
	}
	usable := s.plain
	usable.NoFencing = given.NoFencing || fencing.Err != nil
	if replicas.Err == nil {
		usable.MinReplicas = given.MinReplicas
	}
	try := func(name string, steps func(*trial) verdict) Row { return s.try(ctx, name, usable, steps) }
	return []Row{
		lock, try("renewal", tryRenewal), fencing, try("notifications", tryNotifications), try("once", tryOnce),
		try("lead", tryLead), try("permits", tryPermits), try("readers", tryReaders), try("groups", tryGroups),
		try("resume", tryResume), try("inspect", tryInspect), try("list", tryList), replicas, guard, recovery,
	}
}

// trySettings tries each setting of the user without the others.
func (s *session) trySettings(ctx context.Context) (fencing, replicas, guard Row) {
	given := s.target.Config
	fencing = Row{Name: "fencing", Result: NotTried, Detail: "--no-fencing is given"}
	replicas = Row{Name: "replicas", Result: NotTried, Detail: "--min-replicas is not given"}
	guard = Row{Name: "guard", Result: NotTried, Detail: "neither --restart-guard nor --failover-guard is given"}
	if !given.NoFencing {
		cfg := s.plain
		cfg.NoFencing = false
		fencing = s.try(ctx, fencing.Name, cfg, tryFencing)
	}
	if given.MinReplicas > 0 {
		cfg := s.plain
		cfg.MinReplicas = given.MinReplicas
		replicas = s.try(ctx, replicas.Name, cfg, tryReplicas)
	}
	if given.RestartGuard > 0 || given.FailoverGuard > 0 {
		guard = s.try(ctx, guard.Name, s.plain, tryGuards)
	}
	if given.FailoverGuard > 0 && replicas.Err != nil && guard.Err == nil {
		guard = Row{Name: guard.Name, Result: Fails, Detail: "the failover guard needs confirmations of replicas", Err: replicas.Err}
	}
	return fencing, replicas, guard
}

// recoveryRow tries the recovery, unless the user's locks do without it.
func (s *session) recoveryRow(ctx context.Context) Row {
	const name = "recovery"
	switch given := s.target.Config; {
	case given.NoRecovery:
		return Row{Name: name, Result: NotTried, Detail: "--no-recovery is given"}
	case given.RestartGuard > 0 || given.FailoverGuard > 0:
		return Row{Name: name, Result: NotTried, Detail: "a guard is given, which replaces lock recovery"}
	}
	return s.try(ctx, name, s.plain, tryRecovery)
}

// limitOfLocks returns why the user's locks may fail although a plain one works, or "". It names a way out only for a
// permanent error, because an outage is no reason to give up a protection.
func (s *session) limitOfLocks(fencing, replicas, guard, recovery Row) string {
	var waysOut, failed []string
	for _, setting := range []struct {
		Row
		wayOut string
	}{
		{fencing, "with --no-fencing"},
		{replicas, "without --min-replicas"},
		{guard, "without the guard"},
		{recovery, "with --no-recovery"},
	} {
		if isPermanent(setting.Err) {
			waysOut = append(waysOut, setting.wayOut)
		}
		if setting.Err != nil {
			failed = append(failed, setting.Name)
		}
	}
	// On a Cluster, each trial meets one master, while Check has tried all.
	hasFailedElsewhere := s.conns[0].Clients[0].Transport().IsSharded() && slices.ContainsFunc([]finding.Kind{
		finding.LockRejected, finding.LockVanishes, finding.ServerFails, finding.ServerUnreachable,
		finding.NoConfirmation, finding.TooFewReplicas, finding.UnassignedSlots,
	}, s.hasFinding)
	switch {
	case len(failed) > len(waysOut):
		return "no lock was granted in the trial of " + strings.Join(failed, " and ") + ", so the other rows were tried without that"
	case len(waysOut) > 0:
		return "only " + strings.Join(waysOut, " and ") + ", which also applies to the other rows"
	case hasFailedElsewhere:
		return "these trials got their locks, but some locks fail: see the findings"
	}
	return ""
}

// hasFinding reports whether Check has found a problem of the given kind.
func (s *session) hasFinding(kind finding.Kind) bool {
	return slices.ContainsFunc(s.findings, func(f distlock.Finding) bool { return f.ID == kind.ID })
}
