package diagnose

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/advice/deployment"
	"github.com/lilith/distlock/internal/advice/finding"
	"github.com/lilith/distlock/internal/advice/remedy"
	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/transport"
)

// This file finds what a server would lose in an eviction, a restart or a failover, by [deployment.Table].

// inTheFile follows a remedy that changes a server's settings.
const inTheFile = ". " + deployment.InTheFile

// afterTheRewrite protects a server's data. With appendonly, Redis ignores its snapshot at the start.
const afterTheRewrite = ", but only once its first AOF rewrite has finished, or it restarts empty"

// limitHarm returns what the work can do about a second owner.
func (s *settings) limitHarm() string {
	return deployment.LimitHarm(!s.cfg.NoFencing && !s.refusesFencing)
}

// orElsewhere returns the way out for the user of a managed service.
func (s *settings) orElsewhere() string { return ". If " + deployment.Elsewhere(s.limitHarm()) }

// orElsewhereOnAService is orElsewhere, or "" if the server shows no sign of a managed service.
func (s *settings) orElsewhereOnAService() string {
	if s.hidesConfig || s.info["aof_enabled"] == "" || s.info["run_id"] == "" || isRefusal(s.guardErr) {
		return s.orElsewhere()
	}
	return ""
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
	return s.remedy(deployment.Eviction) + inTheFile + s.orElsewhereOnAService()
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
		return unreadable(finding.FsyncUnknown, "the setting appendfsync", "CONFIG GET", s.fsyncErr,
			allow("config|get", s.fsyncErr)+", or "+byHand)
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
	return kind.New(setting+effect+s.describe(loss)+remains, s.againstRestart(setting))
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

// againstRestart returns the remedy for a server with the given result of volatility.
func (s *settings) againstRestart(setting string) string {
	if strings.HasSuffix(setting, "always"+exceptInRewrites) {
		return "set no-appendfsync-on-rewrite to no" + inTheFile + s.orElsewhereOnAService()
	}
	remedy := s.remedy(deployment.Restart) + inTheFile
	if setting == noAppendOnly {
		remedy += afterTheRewrite
	}
	if s.mayAdviseGuard() {
		remedy += s.words.Sprintf(". Or, %s", deployment.SetRestartGuard(s.longestTTL()))
	}
	return remedy + s.orFailoverGuard() + s.orElsewhereOnAService()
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
			v.report(finding.ReplicaPersistence, problem(r, setting, deployment.Restart), s.againstRestart(setting))
		case r.fsync == "" && s.fsync == "always":
			v.report(finding.ReplicaFsyncUnknown, "the setting appendfsync cannot be read on its replica "+r.addr,
				"grant +config|get there, or make sure that it is set to always")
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
	if r.Replicas = max(r.Replicas, s.server().Replicas); s.isVolatile() || s.checkGuard() != nil {
		r.RestartLoses = max(r.RestartLoses, s.loses(deployment.Restart))
	}
}

// mayAdviseGuard reports whether RestartGuard is not set, and could replace persistence for locks.
func (s *settings) mayAdviseGuard() bool {
	return s.cfg.RestartGuard == 0 && s.against(deployment.Restart).ForLocks == deployment.Guard &&
		s.info["run_id"] != "" && !isRefusal(s.guardErr)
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
		s.words.Sprintf("%s, and make sure that the server keeps its data in a restart", wording.LeaveGuardOut)+s.orElsewhere())
}

const againstMissingReplicas = "wait if a failover is under way; otherwise " + deployment.BringBack + ". If that fails: " +
	deployment.AfterStoppingMissing + " connect more replicas"

func (s *settings) lacksReplicas() bool {
	return s.replicas.IsKnown && s.connected() < s.cfg.MinReplicas
}

// orStayAvailable returns the alternative to confirming each lock on all replicas, or "".
func (s *settings) orStayAvailable() string {
	if s.connected() > 1 {
		return s.orFailoverGuard()
	}
	return deployment.WithOneReplica(s.words, s.limitHarm(), s.mayAdviseFailoverGuard()) // Locks would stop with the guard too.
}

// checkReplicas looks for a master that loses locks in a failover, or has too few replicas to grant any.
func (s *settings) checkReplicas() *distlock.Finding {
	connected, wanted := s.connected(), s.cfg.MinReplicas
	state := s.words.Sprintf("its number of replicas is %d, and %s is %d: ", connected, wording.MinReplicas, wanted)
	forgets := s.words.Sprintf("a failover loses locks and completion records of %s that were not replicated yet", wording.Once)
	advice := s.remedy(deployment.Failover)
	switch {
	case s.client.Kind == transport.Unknown: // it is refused with MinReplicas
		advice = useKnownClient + "; then " + advice
	case connected > wanted && (s.client.IsSharded() || s.inQuorum):
		advice += " (each master needs that many replicas, or it grants no locks)"
	}
	switch {
	case s.waitErr == nil:
	case remedy.IsPermissionError(s.waitErr):
		advice = "grant +wait for the command WAIT, and " + advice
	case !isRefusal(s.waitErr):
		advice += " if the server has the command WAIT"
	case wanted > 0: // the attempt to lock has shown it
		return nil
	default:
		return finding.FailoverLosesLocks.New(
			s.words.Sprintf("%s, and the server refuses WAIT, which %s needs: %v", forgets, wording.MinReplicas, s.waitErr)+
				s.whatRemainsOfFailovers(),
			"enable WAIT and check again"+s.orElsewhere()+s.orStayAvailable())
	}
	confirmAll := advice + deployment.ThenLocksStop + s.orStayAvailable()
	switch {
	case s.checkRole() != nil || !s.replicas.IsKnown: // only the replicas of a master count
		return nil
	case s.lacksReplicas() && s.cfg.FailoverGuard > 0:
		return finding.TooFewReplicas.New(state+"no lock is granted", againstMissingReplicas)
	case s.lacksReplicas():
		return finding.TooFewReplicas.New(state+"no lock is granted",
			againstMissingReplicas+", or "+advice+" and accept that a failover may lose locks")
	case s.loses(deployment.Failover) == deployment.Nothing:
		return nil
	case s.cfg.FailoverGuard > 0:
		return s.checkGuardedFailover(state)
	case connected == 0:
		return finding.ReplicaDisconnected.New(state+"a replica that is not connected may be promoted, and "+forgets,
			deployment.BringBack+", and check again")
	case wanted == 0:
		return finding.FailoverLosesLocks.New(state+forgets+s.whatRemainsOfFailovers(), confirmAll)
	}
	return finding.PartlyConfirmed.New(
		s.words.Sprintf("%sa failover may promote a replica that lacks a lock or a completion record of %s", state, wording.Once)+
			s.whatRemainsOfFailovers(),
		confirmAll)
}
