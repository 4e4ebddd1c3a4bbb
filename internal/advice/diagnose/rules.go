package diagnose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/advice/finding"
	"github.com/lilith/distlock/internal/advice/remedy"
	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/transport"
)

const (
	fullMemory    = 0.9         // part of maxmemory from which on a server counts as nearly full
	clockMargin   = time.Second // two clocks that NTP keeps differ by less
	roundTripPart = 5           // a round trip may take this part of the node timeout
)

const checkAgain = "the error is transient: check again"

// findings returns what is wrong with the settings.
func (s *settings) findings() (findings []*distlock.Finding) {
	if cmp.Or(s.info["redis_mode"], s.info["server_mode"]) == "sentinel" {
		return nil // the attempt to lock has shown it
	}
	for _, f := range []*distlock.Finding{
		s.checkRole(), s.checkCluster(), s.checkVersion(), s.checkService(), s.checkEviction(), s.checkMemory(),
		s.checkPersistence(), s.checkGuard(), s.checkReplicas(), s.checkSpareReplica(), s.checkHidden(),
		s.checkClock(), s.checkRoundTrip(), s.checkReadLocks(), s.checkWait(),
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
	case remedy.IsReadOnly(err):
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

// unreadable returns the finding about a command that failed. kind and remedy are for one that was refused.
func unreadable(kind finding.Kind, what, command string, err error, remedy string) *distlock.Finding {
	problem := fmt.Sprintf("%s cannot be read: %s: %v", what, command, err)
	switch {
	case !isAnswered(err):
		return finding.CommandUnanswered.New(problem, "check that the server runs and answers "+command)
	case node.IsTransient(err):
		remedy = checkAgain
	}
	return kind.New(problem, remedy)
}

// grantOr returns the advice to grant a command if err is a lack of that permission, and otherwise byHand.
func grantOr(command string, err error, byHand string) string {
	if remedy.IsPermissionError(err) {
		return "grant +" + command
	}
	return byHand
}

// checkHidden looks for fields of INFO without which other rules say nothing.
func (s *settings) checkHidden() *distlock.Finding {
	var fields, conditions []string
	replicas := "%s is the number of its replicas"
	switch {
	case s.cfg.FailoverGuard > 0:
		replicas = "%s is at least half of its replicas"
	case s.cfg.MinReplicas == 0:
		replicas = "the work tolerates a failover without %s"
	}
	for _, f := range []struct {
		field, condition string
		matters          bool
	}{
		{"role", "it is a master", true},
		{"maxmemory", "its memory is not full", true},
		{"maxmemory_policy", "maxmemory-policy is noeviction", true},
		{"aof_enabled", "it keeps its data in a restart", s.cfg.FailoverGuard == 0},
		{"connected_slaves", s.words.Sprintf(replicas, wording.MinReplicas), true},
		{"run_id", "no other node is the same server", s.inQuorum},
		{"redis_version", "it is Redis 5 or later", true},
	} {
		if f.matters && s.info[f.field] == "" {
			fields, conditions = append(fields, f.field), append(conditions, f.condition)
		}
	}
	var sentences []string
	for some := range slices.Chunk(conditions, 4) { // All of them would make a sentence of fifty words.
		sentences = append(sentences, "make sure that "+listOf(some))
	}
	byHand := strings.Join(sentences, ". Likewise, ")
	switch {
	case s.infoErr != nil:
		kind := finding.InfoRefused
		if node.IsTransient(s.infoErr) { // An overload is no risk that anybody should accept for good.
			kind = finding.CommandUnanswered
		}
		f := unreadable(kind, "its settings", "INFO", s.infoErr, grantOr("info", s.infoErr, byHand))
		f.Problem += s.andNoRecovery()
		return f
	case len(fields) > 0:
		kind := finding.SettingsUnknown
		if slices.Contains(fields, "maxmemory_policy") || slices.Contains(fields, "aof_enabled") {
			kind = finding.LossesUnknown
		}
		return kind.New("some settings cannot be read: INFO hides "+strings.Join(fields, ", ")+s.andNoRecovery(), byHand)
	}
	return nil
}

// listOf joins conditions as in "a, that b and that c".
func listOf(conditions []string) string {
	last := len(conditions) - 1
	if last == 0 {
		return conditions[0]
	}
	return strings.Join(conditions[:last], ", that ") + " and that " + conditions[last]
}

func (s *settings) checkRole() *distlock.Finding {
	if role := s.info["role"]; role != "" && role != "master" && !s.isActiveReplica() {
		return finding.NotAMaster.New("its role is "+role+": it loses locks, or refuses them",
			s.words.Sprintf("use the address of its master%s", wording.OrSentinel))
	}
	return nil
}

func (s *settings) checkCluster() *distlock.Finding {
	mayRedirect := s.client.Kind == transport.Cluster || s.client.Kind == transport.Unknown
	if !mayRedirect && s.info["cluster_enabled"] == "1" {
		return finding.NoClusterClient.New("it belongs to a Cluster and refuses the keys of other nodes",
			s.words.Sprintf("%s", wording.UseCluster))
	}
	return nil
}

func (s *settings) checkMemory() *distlock.Finding {
	if used, limit := s.number("used_memory"), s.number("maxmemory"); limit > 0 && used >= fullMemory*limit {
		refused := "new locks"
		if s.info["dragonfly_version"] != "" {
			refused += s.words.Sprintf(", the renewals of readers, and completion records of %s", wording.Once)
		}
		return finding.MemoryNearlyFull.New(
			fmt.Sprintf("it uses %.0f%% of its maxmemory: a full server refuses %s", 100*used/limit, refused),
			"raise maxmemory, or delete data other than locks")
	}
	return nil
}

func (s *settings) checkClock() *distlock.Finding {
	const advice = "synchronize the clocks of both machines with NTP" + bySlewing
	if s.clockErr != nil {
		return unreadable(finding.ClockUnknown, "its clock and round trip", "TIME", s.clockErr,
			grantOr("time", s.clockErr, "make sure that NTP synchronizes the clocks of both machines"))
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
	return finding.ServerClock.New("its clock is "+s.relativeTo(local)+" this machine's: "+effect, advice)
}

func (s *settings) checkRoundTrip() *distlock.Finding {
	needed := s.roundTrip * roundTripPart
	if needed <= max(s.cfg.NodeTimeout, assemble.MajorityTimeout(s.cfg)) {
		return nil
	}
	advised := (2 * needed).Round(time.Millisecond) + time.Millisecond // the next measurement may be slower
	return finding.SlowRoundTrip.New(
		s.words.Sprintf("a round trip takes %v, and %s is %v: a latency spike counts as a failure",
			s.roundTrip.Round(10*time.Microsecond), wording.NodeTimeout, s.cfg.NodeTimeout),
		s.words.Sprintf("raise %s to %v or more", wording.NodeTimeout, advised))
}
