package diagnose

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/remedy"
	"github.com/lilith/distlock/internal/topology"
	"github.com/lilith/distlock/internal/wording"
)

const (
	fullMemory    = 0.9         // part of maxmemory from which on a server counts as nearly full
	clockMargin   = time.Second // two clocks that NTP keeps differ by less
	roundTripPart = 5           // a round trip may take this part of the node timeout
)

const (
	checkAgain = "the error is transient: check again"

	// orElsewhere follows advice that a managed service may not let its users follow.
	orElsewhere = "; if the service does not allow that, keep the locks on another server, " +
		"or protect the work with fencing tokens"
)

// findings returns what is wrong with the settings.
func (s *settings) findings() (findings []*distlock.Finding) {
	if cmp.Or(s.info["redis_mode"], s.info["server_mode"]) == "sentinel" {
		return nil // the attempt to lock has shown it
	}
	for _, f := range []*distlock.Finding{
		s.checkRole(), s.checkCluster(), s.checkVersion(), s.checkEviction(), s.checkMemory(),
		s.checkPersistence(), s.checkGuard(), s.checkReplicas(), s.checkHidden(),
		s.checkClock(), s.checkRoundTrip(),
	} {
		if f != nil {
			findings = append(findings, f)
		}
	}
	return findings
}

// causeOf returns the finding that is why a lock failed with err, or nil.
func (s *settings) causeOf(err error) *distlock.Finding {
	switch _, moved := redis.IsMovedError(err); {
	case redis.IsReadOnlyError(err):
		return s.checkRole()
	case moved:
		return s.checkCluster()
	case remedy.IsUnconfirmed(err) && s.lacksReplicas():
		return s.checkReplicas()
	}
	return nil
}

// failedWith reports whether INFO failed for the same reason as the lock, such as a wrong DB.
func (s *settings) failedWith(err error) bool {
	return s.infoErr != nil &&
		(strings.Contains(err.Error(), s.infoErr.Error()) || remedy.IsUnknownMaster(s.infoErr))
}

func finding(severity distlock.Severity, problem, remedy string) *distlock.Finding {
	return &distlock.Finding{Severity: severity, Problem: problem, Remedy: remedy}
}

// unreadable returns the finding about a command that failed. remedy is for one that was refused.
func unreadable(what, command string, err error, remedy string) *distlock.Finding {
	problem := fmt.Sprintf("%s cannot be read: %s: %v", what, command, err)
	switch {
	case !isAnswered(err):
		return finding(distlock.Risky, problem, "check that the server runs and answers "+command)
	case node.IsTransient(err):
		remedy = checkAgain
	}
	return finding(distlock.Advice, problem, remedy)
}

// checkHidden looks for fields of INFO without which other rules say nothing.
func (s *settings) checkHidden() *distlock.Finding {
	var fields, conditions []string
	for _, f := range []struct {
		field, condition string
		matters          bool
	}{
		{"role", "it is a master", true},
		{"maxmemory", "its memory is not full", true},
		{"maxmemory_policy", "maxmemory-policy is noeviction", true},
		{"aof_enabled", "it keeps its data in a restart", s.needsPersistence()},
		{"connected_slaves", s.words.Sprintf("%s is the number of its replicas", wording.MinReplicas), true},
		{"run_id", "no other node is the same server", s.inQuorum},
		{"redis_version", "it is Redis 5 or later", true},
	} {
		if f.matters && s.info[f.field] == "" {
			fields, conditions = append(fields, f.field), append(conditions, f.condition)
		}
	}
	byHand := "make sure that " + strings.Join(conditions, ", that ") + orElsewhere
	switch {
	case s.infoErr != nil:
		return unreadable("its settings", "INFO", s.infoErr, "grant +info, or "+byHand)
	case len(fields) > 0:
		return finding(distlock.Advice, "some settings cannot be read: INFO hides "+strings.Join(fields, ", "), byHand)
	}
	return nil
}

func (s *settings) checkRole() *distlock.Finding {
	if role := s.info["role"]; role != "" && role != "master" {
		return finding(distlock.Unsafe, "its role is "+role+": it loses locks, or refuses them",
			s.words.Sprintf("use the address of its master%s", wording.OrSentinel))
	}
	return nil
}

func (s *settings) checkCluster() *distlock.Finding {
	mayRedirect := s.client.Kind == topology.Cluster || s.client.Kind == topology.Unknown
	if !mayRedirect && s.info["cluster_enabled"] == "1" {
		return finding(distlock.Unsafe, "it belongs to a Cluster and refuses the keys of other nodes",
			s.words.Sprintf("%s", wording.UseCluster))
	}
	return nil
}

// checkEviction assumes that a service that hides maxmemory has a limit.
func (s *settings) checkEviction() *distlock.Finding {
	if policy := s.info["maxmemory_policy"]; s.info["maxmemory"] != "0" && policy != "" && policy != "noeviction" {
		return finding(distlock.Unsafe,
			"maxmemory-policy is "+policy+": once its memory is full, it deletes locks that are held",
			"set maxmemory-policy to noeviction"+orElsewhere)
	}
	return nil
}

func (s *settings) checkMemory() *distlock.Finding {
	if used, limit := s.number("used_memory"), s.number("maxmemory"); limit > 0 && used >= fullMemory*limit {
		return finding(distlock.Risky,
			fmt.Sprintf("it uses %.0f%% of its maxmemory: a full server refuses new locks", 100*used/limit),
			"raise maxmemory, or delete data")
	}
	return nil
}

// checkPersistence looks for a server that forgets locks in a restart, and a Locker that does not
// allow for it.
func (s *settings) checkPersistence() *distlock.Finding {
	advice := "set appendonly to yes and appendfsync to always"
	severity := distlock.Risky
	if s.cfg.RestartGuard > 0 {
		severity = distlock.Advice // it takes a restart and a failover
	}
	if s.client.UsesSentinels() {
		advice += ", also on the replicas: behind Sentinel, a restart guard does not replace persistence"
	} else if s.mayAdviseGuard() {
		advice = s.words.Sprintf("set %s to the longest TTL that any process uses, at least %v; or %s",
			wording.RestartGuard, s.cfg.TTL, advice)
	} else {
		advice += orElsewhere
	}
	const byHand = "make sure that it is always: otherwise a restart may forget locks that are held"
	switch {
	case !s.needsPersistence() || s.info["aof_enabled"] == "":
	case s.info["aof_enabled"] != "1":
		return finding(severity, "appendonly is no: a restart forgets locks that are held", advice)
	case s.fsyncErr != nil:
		return unreadable("the setting appendfsync", "CONFIG GET", s.fsyncErr, "grant +config|get, or "+byHand)
	case s.fsync == "":
		return finding(distlock.Advice, "the setting appendfsync cannot be read: CONFIG GET hides it", byHand)
	case s.fsync != "always":
		return finding(severity, "appendfsync is "+s.fsync+": a crash forgets the last locks", advice)
	}
	return nil
}

// checkGuard looks for a server whose restart the guard cannot notice.
func (s *settings) checkGuard() *distlock.Finding {
	if s.cfg.RestartGuard == 0 || s.info["run_id"] != "" || s.info["redis_version"] == "" {
		return nil // without a version, checkHidden reports that INFO says too little
	}
	return finding(distlock.Risky,
		s.words.Sprintf("it has no run_id of its own, so %s cannot notice a restart", wording.RestartGuard),
		"leave the guard out, and make sure that the server keeps its data in a restart"+orElsewhere)
}

func (s *settings) lacksReplicas() bool {
	return s.info["connected_slaves"] != "" && int(s.number("connected_slaves")) < s.cfg.MinReplicas
}

func (s *settings) checkReplicas() *distlock.Finding {
	connected, wanted := int(s.number("connected_slaves")), s.cfg.MinReplicas
	state := s.words.Sprintf("its number of replicas is %d, and %s is %d: ", connected, wording.MinReplicas, wanted)
	advice := s.words.Sprintf("set %s to %d", wording.MinReplicas, connected)
	switch {
	case s.client.Kind == topology.Unknown: // it is refused with MinReplicas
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
		return finding(distlock.Risky,
			s.words.Sprintf("a failover forgets locks that were not replicated yet, and the server refuses WAIT, "+
				"which %s needs: %v", wording.MinReplicas, s.waitErr),
			"enable WAIT and check again"+orElsewhere)
	}
	switch {
	case s.checkRole() != nil: // only the replicas of its master count
		return nil
	case s.lacksReplicas():
		return finding(distlock.Unsafe, state+"no lock is granted", "wait if a failover is under way; "+
			"otherwise connect more replicas, or "+advice+" and accept that a failover may lose locks")
	case connected == 0 || connected == wanted:
		return nil
	case wanted == 0:
		return finding(distlock.Risky, state+"a failover forgets locks that were not replicated yet", advice)
	}
	return finding(distlock.Advice, state+"a failover may promote a replica that lacks a lock",
		advice+", if locks may stop while a replica is down")
}

func (s *settings) checkClock() *distlock.Finding {
	const advice = "have NTP keep the clocks of both machines"
	if s.clockErr != nil {
		return unreadable("its clock and round trip", "TIME", s.clockErr, "grant +time, or "+advice)
	}
	var local clock
	if !s.differsFrom(local, clockMargin) {
		return nil
	}
	effect := "locks end early when a clock is corrected"
	switch {
	case s.cfg.NoFencing:
	case s.inQuorum:
		effect += "; a lock may take a second round trip, and fencing tokens can fall if another clock is wrong, too"
	default:
		effect += "; fencing tokens follow the server's clock, and can fall if it is set back"
	}
	return finding(distlock.Risky, "its clock is "+s.relativeTo(local)+" this machine's: "+effect, advice)
}

func (s *settings) checkRoundTrip() *distlock.Finding {
	needed := s.roundTrip * roundTripPart
	if needed <= max(s.cfg.NodeTimeout, s.cfg.Patience(s.cfg.TTL)) {
		return nil
	}
	advised := (2 * needed).Round(time.Millisecond) + time.Millisecond // the next measurement may be slower
	return finding(distlock.Risky,
		s.words.Sprintf("a round trip takes %v, and %s is %v: a slow moment counts as a failure",
			s.roundTrip.Round(10*time.Microsecond), wording.NodeTimeout, s.cfg.NodeTimeout),
		s.words.Sprintf("raise %s to %v or more", wording.NodeTimeout, advised))
}
