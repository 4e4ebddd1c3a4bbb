package diagnose

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/advice/deployment"
	"github.com/lilith/distlock/internal/advice/finding"
	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/transport"
)

// This file finds what a server would lose in an eviction or a restart, by [deployment.Table].

// inTheFile follows a remedy that changes a server's settings.
const inTheFile = ". " + deployment.InTheFile

// afterTheRewrite protects a server's data. With appendonly, Redis ignores its snapshot at the start.
const afterTheRewrite = ", but only once its first AOF rewrite has finished, or it restarts empty"

// limitHarm returns what the work can do about a second owner.
func (s *settings) limitHarm() string {
	return deployment.LimitHarm(!s.cfg.NoFencing && !s.refusesFencing)
}

// accept returns the remedy for a risk that the recovery narrows, and that this user cannot end at a reasonable price.
func (s *settings) accept(kind finding.Kind) string {
	return s.limitHarm() + ", and accept the remaining risk with distlock check --accept " + kind.ID
}

func (s *settings) connected() int { return s.replicas.Connected }

func (s *settings) server() deployment.Server {
	server := deployment.Server{
		Sharded: s.client.IsSharded(), InQuorum: s.inQuorum, HasSentinels: s.client.Settings.UsesSentinels,
		Replicas: s.connected(), MinReplicas: s.cfg.MinReplicas, HasFailoverGuard: s.cfg.FailoverGuard > 0,
	}
	// Sentinels and a Cluster can promote a replica that has lost its connection. A backlog shows that there was one.
	if (server.HasSentinels || s.client.Kind == transport.Cluster) && s.info["repl_backlog_active"] == "1" {
		server.Replicas = max(server.Replicas, 1)
	}
	return server
}

// protections returns the settings that the server and the Locker have.
func (s *settings) protections() deployment.Protections {
	has := s.server().Confirms()
	if s.fsync == "always" {
		has |= deployment.Persistence
	}
	if s.cfg.RestartGuard > 0 && !s.defeatsGuard() {
		has |= deployment.Guard
	}
	if evictingPolicy(s.info) == "" {
		has |= deployment.NoEviction
	}
	return has
}

func (s *settings) against(e deployment.Event) deployment.Row { return s.server().Kind().Against(e) }

func (s *settings) loses(e deployment.Event) deployment.Loss {
	return s.against(e).Loses(s.protections())
}

// remedy returns what to set against an event.
func (s *settings) remedy(e deployment.Event) string {
	return s.against(e).Remedy(s.protections(), deployment.Values{Replicas: strconv.Itoa(s.connected())}).In(s.words)
}

func (s *settings) againstEviction() string {
	if s.isManaged() || s.deniesConfig {
		return s.remedy(deployment.Eviction) + "; a service that does not offer that setting is unfit for locks"
	}
	return s.remedy(deployment.Eviction) + inTheFile
}

// describe returns what is lost, as the object of a sentence.
func (s *settings) describe(loss deployment.Loss) string {
	if loss == deployment.Successes {
		guard := wording.RestartGuard
		if s.cfg.FailoverGuard > 0 {
			guard = wording.FailoverGuard
		}
		return s.words.Sprintf("completion records of %s, so a job can run twice within its period; %s protects only locks",
			wording.Once, guard)
	}
	return s.words.Sprintf("locks that are held, and completion records of %s", wording.Once)
}

// evictingPolicy returns the policy with which a server is known to evict keys, or "". A service that hides
// maxmemory is assumed to have a limit.
func evictingPolicy(info map[string]string) string {
	if policy := info["maxmemory_policy"]; info["maxmemory"] != "0" && policy != "noeviction" {
		return policy
	}
	return ""
}

func (s *settings) checkEviction() *distlock.Finding {
	loss := s.loses(deployment.Eviction)
	if loss == deployment.Nothing {
		return nil
	}
	return finding.Eviction.New(
		"maxmemory-policy is "+evictingPolicy(s.info)+": once its memory is full, it deletes "+s.describe(loss),
		s.againstEviction())
}

const noAppendOnly = "appendonly is no"

// volatility returns the setting with which a server is known to lose writes in a restart, or "".
func volatility(info map[string]string, fsync string) string {
	switch {
	case info["aof_enabled"] == "0":
		return noAppendOnly
	case fsync != "" && fsync != "always":
		return "appendfsync is " + fsync
	}
	return ""
}

func (s *settings) isVolatile() bool { return volatility(s.info, s.fsync) != "" }

// checkPersistence looks for a server that loses locks or successes in a restart.
func (s *settings) checkPersistence() *distlock.Finding {
	loss := s.loses(deployment.Restart)
	byHand := "make sure that it is set to always: otherwise a crash may lose " + s.describe(loss)
	switch {
	case loss == deployment.Nothing || s.info["aof_enabled"] == "": // checkHidden reports the second
		return nil
	case s.fsyncErr != nil:
		return unreadable(finding.FsyncUnknown, "the setting appendfsync", "CONFIG GET", s.fsyncErr, byHand)
	case !s.isVolatile():
		return finding.FsyncUnknown.New("the setting appendfsync cannot be read: CONFIG GET hides it", byHand)
	}
	kind, effect, remains := kindOfVolatility(s.fsync), ": a restart loses ", s.whatRemains()
	if loss == deployment.Successes {
		kind, remains = finding.RestartRepeatsJobs, "" // locks work, and the program may have no jobs
	}
	if s.fsync != "" {
		effect = ": a crash loses the latest "
	}
	setting := volatility(s.info, s.fsync)
	return kind.New(setting+effect+s.describe(loss)+remains, s.againstRestart(kind, setting))
}

// kindOfVolatility tells the settings of a volatile server apart, because they lose very different amounts.
func kindOfVolatility(fsync string) finding.Kind {
	switch fsync {
	case "":
		return finding.NoPersistence
	case "everysec":
		return finding.FsyncEverySecond
	case "always" + exceptInRewrites:
		return finding.NoFsyncInRewrites
	}
	return finding.NoFsync // also for everysec with that exception, because neither of their ids covers the other
}

// losesAsMuchAs reports whether a restart of the server loses all that a restart of the volatile replica r would.
func (s *settings) losesAsMuchAs(r replica) bool {
	own, its := kindOfVolatility(s.fsync), kindOfVolatility(r.fsync)
	switch {
	case !s.isVolatile():
		return false
	case own == finding.NoFsync:
		return its != finding.NoPersistence
	}
	return own == its || own == finding.NoPersistence
}

// againstRestart returns the remedy of a finding about a server with the given result of volatility.
func (s *settings) againstRestart(kind finding.Kind, setting string) string {
	change, withConfig := "set appendonly to yes and appendfsync to always", s.remedy(deployment.Restart)+inTheFile
	switch {
	case strings.HasSuffix(setting, "always"+exceptInRewrites):
		change = "set no-appendfsync-on-rewrite to no"
		withConfig = change + inTheFile
	case setting == noAppendOnly:
		withConfig += afterTheRewrite
	}
	isFixed := s.isLikelyManaged() // Few services write each lock to disk.
	switch {
	case !isFixed && !s.deniesConfig:
		return withConfig
	case kind == finding.ReplicaPersistence:
		return change + " in the settings of that replica"
	case !isFixed:
		return "have the server's administrator " + change + " while it runs" + inTheFile + afterTheRewrite
	case kind == finding.RestartRepeatsJobs:
		return "make such jobs idempotent"
	}
	return s.accept(kind)
}

// checkAsMasters looks for replicas that would lose locks once they are promoted. If their master has the same
// fault, its remedy names them already.
func (v *visit) checkAsMasters(replicas []replica) {
	s := &v.settings
	problem := func(r replica, setting string, event deployment.Event) string {
		return fmt.Sprintf("%s on its replica %s: after a failover, %s loses %s",
			setting, r.addr, event, s.describe(s.against(event).Loses(s.protections()&deployment.FailoverGuard)))
	}
	for _, r := range replicas {
		v.doubtsReplicas = v.doubtsReplicas || r.err != nil || r.fsync != "always"
		if r.err != nil {
			continue // compareReplicas reports it
		}
		if policy := evictingPolicy(r.info); policy != "" && evictingPolicy(s.info) == "" {
			v.report(finding.ReplicaEviction, problem(r, "maxmemory-policy is "+policy, deployment.Eviction),
				s.againstEviction())
		}
		switch setting := volatility(r.info, r.fsync); {
		case setting != "" && !s.losesAsMuchAs(r): // it takes two events
			v.report(finding.ReplicaPersistence, problem(r, setting, deployment.Restart),
				s.againstRestart(finding.ReplicaPersistence, setting))
		case r.fsync == "" && s.fsync == "always":
			v.report(finding.ReplicaFsyncUnknown, "the setting appendfsync cannot be read on its replica "+r.addr,
				"make sure that it is set to always there")
		}
	}
}

// addLosses adds what a chaos run has to know about the server of v.
func (r *Report) addLosses(v *visit) {
	s := &v.settings
	r.MayLoseMore = r.MayLoseMore || v.doubtsReplicas || !s.isVolatile() && s.fsync == ""
	if s.info == nil {
		return
	}
	r.CannotConfirm = r.CannotConfirm || s.doubtAboutReplicas() != ""
	if r.Replicas = max(r.Replicas, s.server().Replicas); s.isVolatile() || s.checkGuard() != nil {
		r.RestartLoses = max(r.RestartLoses, s.loses(deployment.Restart))
	}
}

// mayAdviseGuard reports whether RestartGuard is not set, and could replace persistence for locks.
func (s *settings) mayAdviseGuard() bool {
	return s.cfg.RestartGuard == 0 && s.against(deployment.Restart).ForLocks == deployment.Guard &&
		s.info["run_id"] != "" && !isRejection(s.guardErr)
}

// defeatsGuard reports whether a guard cannot notice the server's restart. Without a version, checkHidden
// reports that INFO says too little.
func (s *settings) defeatsGuard() bool {
	return s.info["run_id"] == "" && s.info["redis_version"] != ""
}

func (s *settings) checkGuard() *distlock.Finding {
	if s.cfg.RestartGuard == 0 || !s.defeatsGuard() {
		return nil
	}
	return finding.NoRunID.New(
		s.words.Sprintf("it has no run_id of its own, so %s cannot notice a restart", wording.RestartGuard),
		"leave the guard out, and make sure that the server keeps its data in a restart")
}
