package monitor

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/lilith/distlock/internal/advice/warning"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/recovery"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/transport"
)

// An EpochCheck is the part of a script that checks which epoch of the server it runs in: see
// lib/stamp.lua. Pass it to [Monitor.AddConditions] when the script is built, and to
// [Monitor.RecordReply] with the script's reply. The zero value checks nothing, and is for a Locker
// without the recovery.
type EpochCheck struct {
	Key string // chooses the server

	// Made is when the check was created, and so no later than its script was sent. Replies can
	// arrive out of order, and this time tells an outdated one from news.
	Made clock.Instant

	// Exempt is an epoch that may grant the lock during its pause, because the other nodes of the
	// quorum make that safe: see [recovery.Exempt]. It is usually nil.
	Exempt *recovery.Epoch

	// MayAskEviction is set for an acquisition. Once in each evictionInterval, its script then also tells
	// whether the server evicts keys. A script that misses the key of its lease always tells that, but nobody
	// misses an evicted record of Once.
	MayAskEviction bool

	riskPeriod  time.Duration // see recovery.RiskPeriod
	needsReport bool          // the script must make a report, even if the fingerprint matches

	// bypassesPool means that the script does not take the connections of the locks. During a
	// failover it may then reach another master than they do.
	bypassesPool bool

	admitsFormer bool // the script also runs on a master that has been replaced
}

const evictionInterval = time.Minute

// NewEpochCheck returns the check for a script on key that is built now.
func NewEpochCheck(key string, riskPeriod time.Duration) EpochCheck {
	return EpochCheck{Key: key, riskPeriod: riskPeriod, Made: clock.Now()}
}

// IsOn reports whether c checks anything.
func (c EpochCheck) IsOn() bool { return c.Made != 0 }

// WithReport returns a copy of c for a script that is built now, and that makes a report whatever
// the server's fingerprint is.
func (c EpochCheck) WithReport() EpochCheck {
	c.Made, c.needsReport = clock.Now(), true
	return c
}

// policy returns the policy for c on s. The caller holds m.mu.
func (m *Monitor) policy(s *server, c EpochCheck) recovery.Policy {
	p := recovery.Policy{
		RiskPeriod: c.riskPeriod, IsCluster: m.cfg.Client.Kind == transport.Cluster,
		LastAnswer: s.lastAnswer, LastAsked: s.lastAsked, LastFailure: s.lastFailure,
	}
	if m.cfg.Client.RenamesKeys() { // The answer may have been another shard's, so it shows no more than a failure.
		p.LastAnswer, p.LastAsked, p.LastFailure = 0, 0, max(s.lastAnswer, s.lastFailure)
	}
	return p
}

// cachedConditions are the formatted conditions of an ordinary check with the given risk period.
// Nearly all requests to a healthy server have the same ones, so they are not formatted each time.
type cachedConditions struct {
	riskPeriod time.Duration
	args       scripts.Words
}

// AddConditions returns the script e with a further argument, which has the conditions under which
// the server may grant a lock. It returns e itself if c is the zero value, or if the server does not
// support the recovery.
func (m *Monitor) AddConditions(c EpochCheck, e scripts.Eval) scripts.Eval {
	if !c.IsOn() {
		return e
	}
	s := m.lockServer(c.Key)
	defer m.mu.Unlock()
	m.retryMarker(s)
	needsRefresh := s.history.NeedsRefresh(c.Made)
	// Only reports feed the stale-master detector. It gets one from each poll of a master with
	// replication, and from every request while that master is not trusted.
	pollsReplicatedMaster := c.bypassesPool && s.history.IsReplicated()
	isDistrusted := s.stale.detector.Trust(c.Made) != recovery.Trusted
	asksEviction := c.MayAskEviction && !c.Made.Before(m.evictionDue)
	needsReport := c.needsReport || pollsReplicatedMaster || isDistrusted
	if s.cached.riskPeriod == c.riskPeriod && !needsReport && !needsRefresh && !asksEviction {
		return e.WithWords(s.cached.args)
	}
	now := clock.Now()
	state := s.history.State(now)
	if state == recovery.Unsupported {
		return e
	}
	if needsRefresh {
		s.setHistory(s.history.WithRefresh(now))
	}
	var conditions recovery.Conditions
	switch {
	case needsReport:
		conditions = s.history.ConditionsForReport(m.policy(s, c), now)
	case needsRefresh:
		conditions = s.history.ConditionsForRefresh(m.policy(s, c), now)
	default:
		conditions = s.history.Conditions(m.policy(s, c), now)
	}
	if c.Exempt != nil {
		conditions.ServingIDs = append(conditions.ServingIDs, c.Exempt.RunID)
	}
	text := m.formatConditions(s, c, conditions)
	if asksEviction {
		m.evictionDue = now.Add(evictionInterval)
		return e.With(text + " evictions")
	}
	args := scripts.Words{text}
	if state == recovery.Serving && !needsReport && !needsRefresh && c.Exempt == nil {
		s.cached = cachedConditions{c.riskPeriod, args}
	}
	return e.WithWords(args)
}

// ConditionsForRestore returns the formatted conditions for restore.lua. If known is still the current
// epoch of the server, they spare that epoch its report. known may be nil.
func (m *Monitor) ConditionsForRestore(c EpochCheck, known *recovery.Epoch) string {
	s := m.lockServer(c.Key)
	defer m.mu.Unlock()
	conditions := s.history.ConditionsForReport
	if known != nil && known.ID() == s.history.Current().ID() {
		conditions = s.history.ConditionsForRestore
	}
	return m.formatConditions(s, c, conditions(m.policy(s, c), clock.Now()))
}

// formatConditions returns the conditions for the epoch check in lib/stamp.lua, which lists their words.
//
// They share one argument, so that an acquisition has at most ten words. To a longer command without a login, Redis does not
// answer NOAUTH: it reports a protocol error and closes the connection (networking.c). The caller holds m.mu.
//
// Separate arguments would not save the server any instructions either.
func (m *Monitor) formatConditions(s *server, c EpochCheck, conditions recovery.Conditions) string {
	const unknownLastSave = "1"  // matches no server, but has the script read LASTSAVE for its report
	text := make([]byte, 0, 128) // on the stack
	switch fingerprint := conditions.Fingerprint; {
	case !fingerprint.IsReplicationID:
		text = append(text, cmp.Or(fingerprint.Value, unknownLastSave)...)
	case fingerprint.Value == "":
		text = append(text, scripts.None...)
	default:
		text = append(append(text, "replid:"...), fingerprint.Value...)
	}
	text = strconv.AppendInt(append(text, ' '), conditions.MinAge.Milliseconds(), 10)
	text = strconv.AppendInt(append(text, ' '), conditions.MinAgeIfEmpty.Milliseconds(), 10)
	for _, id := range conditions.ServingIDs {
		text = append(append(text, ' '), id...)
	}
	if former := s.stale.detector.FormerID(clock.Now()); former != "" && !c.admitsFormer {
		text = append(append(text, " not-"...), former...)
	}
	if query := m.failoverQuery(s); query != "" {
		text = append(append(text, ' '), query...)
	}
	return string(text)
}

// A ServerInfo is what one reply has shown of the server that sent it.
type ServerInfo struct {
	Epoch   *recovery.Epoch // nil if it is not known
	Trust   recovery.Trust  // whether the server's grants count
	Warning error           // says which part of the recovery the server does not support, or is nil

	HasReport bool // otherwise the server has had the fingerprint, and Epoch is merely the current one

	// Promotion is the ID of the promoted master that has replied. It is "" if the server was not
	// promoted, or if the reply may be from an earlier epoch.
	Promotion string

	// ReplicationID is that of the master that has replied. It is "" if the reply has no report.
	ReplicationID string

	// MayHaveMoved means that the caller must call [Monitor.FollowAddress].
	MayHaveMoved bool

	// isKnownMaster means that the reply is from the master that the locks have reached last, as far
	// as the reply shows.
	isKnownMaster bool
}

// RecordReply takes the notes of the reply to a script with the check c, and records their report if they
// have one. It returns what the reply shows of the server.
func (m *Monitor) RecordReply(c EpochCheck, notes scripts.Notes) ServerInfo {
	if !c.IsOn() {
		return ServerInfo{}
	}
	s := m.lockServer(c.Key)
	defer m.mu.Unlock()
	now := clock.Now()
	// This comes afterwards, because a new epoch needs the last answer of the previous one.
	defer func() { s.lastAnswer, s.lastAsked = now, max(s.lastAsked, c.Made) }()
	if notes.Report == nil { // usually because the fingerprint has matched
		return ServerInfo{
			Epoch: s.history.Current(), Warning: s.warning, Promotion: s.history.PromotionOf(c.Made),
			Trust: s.stale.detector.Trust(now), isKnownMaster: true,
		}
	}
	report, rejection := parseReport(notes.Report, m.failoverQuery(s))
	if report.RunID == "" {
		s.setUnsupported(rejection)
		return ServerInfo{Warning: s.warning, HasReport: true}
	}
	history, epoch := s.history.WithReport(report, m.policy(s, c), c.Made, now)
	if id := report.Replication.ID; id != "" && id == s.stale.detector.FormerID(now) {
		// The replaced master has answered a request that was built before its successor was known.
		// Record nothing, or the old master would become the current one again.
		return ServerInfo{Epoch: epoch, ReplicationID: id, Trust: recovery.Replaced, HasReport: true}
	}
	// The watch's own connection may stay with the old master after the locks have moved to the new
	// one. Its reports must not displace the new epoch.
	isPollOfOldMaster := c.bypassesPool && s.history.Current().HasReplaced(report.Replication.ID)
	if !isPollOfOldMaster {
		s.setHistory(history)
	}
	m.observe(s, c, report.Replication, rejection)
	info := ServerInfo{
		Epoch: epoch, Warning: s.warning, Promotion: epoch.Promotion, ReplicationID: report.Replication.ID, HasReport: true,
	}
	if detector := s.stale.detector; detector.IsOf(report.Replication) {
		info.Trust, info.isKnownMaster = detector.Trust(now), true
		info.MayHaveMoved = detector.NeedsNewConnection(s.stale.dialedAt, now)
	}
	return info
}

// setUnsupported turns the recovery off for s. rejection is the server's error. miniredis gets no
// warning, because it runs only in tests.
func (s *server) setUnsupported(rejection string) {
	s.setHistory(s.history.WithoutSupport())
	if !strings.Contains(rejection, "section (server) is not supported") {
		s.warning = warning.NoRecovery(rejection)
	}
}

// IsMiniredis reports whether the server of key is known to be miniredis.
func (m *Monitor) IsMiniredis(key string) bool {
	s := m.lockServer(key)
	defer m.mu.Unlock()
	return s.warning == nil && s.history.State(0) == recovery.Unsupported
}

// RecordUnsupported turns the recovery off for the server of c, whose error rejection has shown that a
// script cannot both check the epoch and grant a lock.
func (m *Monitor) RecordUnsupported(c EpochCheck, rejection string) {
	s := m.lockServer(c.Key)
	defer m.mu.Unlock()
	s.setUnsupported(rejection)
}

// RecordFailure is called when a script with the check c has ended with an error. If the server is down
// or hangs, it records that. Holders may be unable to reach the server too, so the pause of its next epoch
// counts from no earlier than now.
func (m *Monitor) RecordFailure(c EpochCheck) {
	if !c.IsOn() {
		return
	}
	state := m.cfg.Health(c.Key)
	s := m.lockServer(c.Key)
	defer m.mu.Unlock()
	if state != health.Healthy || c.bypassesPool { // The lanes know nothing of a poll.
		s.lastFailure = clock.Now()
	}
	// A server that merely answers late has not been out of reach for the holders since its start.
	if state == health.Unreachable || state == health.Failing {
		s.setHistory(s.history.WithOutage())
	}
}
