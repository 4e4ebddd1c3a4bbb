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

// clusterStartup is how long a master of a Cluster answers CLUSTERDOWN after its start (cluster.c, CLUSTER_WRITABLE_DELAY).
const clusterStartup = 2 * time.Second

// An EpochCheck is the part of a script that asks for the epoch of a server: see lib/stamp.lua.
type EpochCheck struct {
	isOn       bool // false in the zero value, which is for a script without the recovery
	Key        string
	riskPeriod time.Duration // see recovery.RiskPeriod
	Made       clock.Instant

	Exempt *recovery.Epoch // it may grant the lock in spite of its pause; usually nil

	needsReport  bool // even if the server has the stamp
	AsksEviction bool // the answer must also tell whether the server evicts keys
	isAside      bool // it goes over the connection of the watch, which may lead to another master than those of the locks
}

// NewEpochCheck returns the check for a script on key that is made now.
func NewEpochCheck(key string, riskPeriod time.Duration) EpochCheck {
	return EpochCheck{isOn: true, Key: key, riskPeriod: riskPeriod, Made: clock.Now()}
}

// IsOn reports whether the script checks the epoch.
func (q EpochCheck) IsOn() bool { return q.isOn }

func (m *Monitor) policy(q EpochCheck) recovery.Policy {
	p := recovery.Policy{RiskPeriod: q.riskPeriod}
	if m.cfg.Client.Kind == transport.Cluster {
		p.Startup = clusterStartup
	}
	return p
}

// WithReport returns an inquiry like q that is made now, and gets a report in any case.
func (q EpochCheck) WithReport() EpochCheck {
	q.Made, q.needsReport = clock.Now(), true
	return q
}

// ConditionsForReport returns the terms for a script that always makes a report.
func (m *Monitor) ConditionsForReport(q EpochCheck) string {
	s := m.lockServer(q.Key)
	defer m.mu.Unlock()
	return m.formatTerms(s, s.history.ConditionsForReport(m.policy(q), clock.Now()))
}

// AddConditions returns the script e with the Conditions of q, or false if the script must not ask.
func (m *Monitor) AddConditions(q EpochCheck, e scripts.Eval) (scripts.Eval, bool) {
	if !q.IsOn() {
		return e, false
	}
	s := m.lockServer(q.Key)
	defer m.mu.Unlock()
	needsRefresh := s.history.NeedsRefresh(q.Made)
	isLookDue := q.isAside && s.history.IsReplicated() || s.audit.standing.Trust(q.Made) != recovery.Trusted
	needsReport := q.needsReport || isLookDue
	if s.usual.riskPeriod == q.riskPeriod && !needsReport && !needsRefresh && !q.AsksEviction {
		return e.WithWord(s.usual.word), true
	}
	now := clock.Now()
	state := s.history.State(now)
	if state == recovery.Unsupported {
		return e, false
	}
	if needsRefresh {
		s.setHistory(s.history.WithRefresh(now))
	}
	var terms recovery.Conditions
	switch {
	case needsReport:
		terms = s.history.ConditionsForReport(m.policy(q), now)
	case needsRefresh:
		terms = s.history.ConditionsForRefresh(m.policy(q), now)
	default:
		terms = s.history.Conditions(m.policy(q), now)
	}
	if q.Exempt != nil {
		terms.ServingIDs = append(terms.ServingIDs, q.Exempt.RunID)
	}
	text := m.formatTerms(s, terms)
	if q.AsksEviction {
		return e.With(text + " evictions"), true
	}
	word := scripts.NewWord(text)
	if state == recovery.Serving && !needsReport && !needsRefresh && q.Exempt == nil {
		s.usual = formattedTerms{q.riskPeriod, word}
	}
	return e.WithWord(word), true
}

// formatTerms returns t for the server s, as lib/stamp.lua takes it. One argument costs the server less than several.
func (m *Monitor) formatTerms(s *server, t recovery.Conditions) string {
	const noStamp = "1"
	text := make([]byte, 0, 128) // on the stack
	switch {
	case !t.Fingerprint.IsReplicationID:
		text = append(text, cmp.Or(t.Fingerprint.Value, noStamp)...)
	case t.Fingerprint.Value == "":
		text = append(text, scripts.None...)
	default:
		text = append(append(text, "replid:"...), t.Fingerprint.Value...)
	}
	text = strconv.AppendInt(append(text, ' '), t.MinAge.Milliseconds(), 10)
	text = strconv.AppendInt(append(text, ' '), t.MinAgeIfEmpty.Milliseconds(), 10)
	for _, id := range t.ServingIDs {
		text = append(append(text, ' '), id...)
	}
	if former := s.audit.standing.FormerID(clock.Now()); former != "" {
		text = append(append(text, " not-"...), former...)
	}
	if question := m.decidersToAsk(s); question != "" {
		text = append(append(text, ' '), question...)
	}
	return string(text)
}

// A ServerInfo is what an answer has shown of its server.
type ServerInfo struct {
	Epoch   *recovery.Epoch // nil if it is not known
	Warning error           // see server

	Promotion     string // of the master that has answered; "" if it has none, or if that is in doubt
	ReplicationID string // only from a report
	Trust         recovery.Trust
	isOfStanding  bool // the report is from the master that the locks have met last
}

// RecordReply removes the wrapper {'epoch', report, answer}, and records the report. An answer without one has met the stamp of
// the current epoch.
func (m *Monitor) RecordReply(q EpochCheck, wrapped any) (answer any, seen ServerInfo) {
	if !q.IsOn() {
		return wrapped, ServerInfo{}
	}
	s := m.lockServer(q.Key)
	defer m.mu.Unlock()
	fields, _ := wrapped.([]any)
	if tag, _ := scripts.At[string](fields, 0); tag != "epoch" || len(fields) != 3 {
		return wrapped, ServerInfo{
			Epoch: s.history.Current(), Warning: s.warning, Promotion: s.history.PromotionOf(q.Made),
			Trust: s.audit.standing.Trust(clock.Now()), isOfStanding: true,
		}
	}
	report, refusal := parseReport(fields[1], m.decidersToAsk(s))
	if report.RunID == "" {
		s.setHistory(s.history.WithoutSupport())
		s.warning = unsupported(refusal)
		return fields[2], ServerInfo{Warning: s.warning}
	}
	now := clock.Now()
	history, epoch := s.history.WithReport(report, m.policy(q), q.Made, now)
	if id := report.Replication.ID; id != "" && id == s.audit.standing.FormerID(now) { // The request is from before that was known.
		return fields[2], ServerInfo{Epoch: epoch, ReplicationID: id, Trust: recovery.Replaced}
	}
	if !q.isAside || !s.history.Current().HasReplaced(report.Replication.ID) { // The watch's connection may stay with the old master.
		s.setHistory(history)
	}
	m.noteLook(s, q, report.Replication, refusal)
	seen = ServerInfo{Epoch: epoch, Warning: s.warning, Promotion: epoch.Promotion, ReplicationID: report.Replication.ID}
	if standing := s.audit.standing; standing.IsOf(report.Replication) {
		seen.Trust, seen.isOfStanding = standing.Trust(now), true
	}
	return fields[2], seen
}

// unsupported returns the warning about a server that cannot make a report. miniredis gets none, because it runs only in
// tests.
func unsupported(refusal string) error {
	if strings.Contains(refusal, "section (server) is not supported") {
		return nil
	}
	return warning.NoRecovery(refusal)
}

// RecordFailure is called when the script of q has ended with an error.
func (m *Monitor) RecordFailure(q EpochCheck) {
	if !q.IsOn() || m.History(q.Key).State(q.Made) != recovery.Unknown {
		return // An outage matters only before the first answer.
	}
	if state := m.cfg.Health(q.Key); state == health.Unreachable || state == health.Failing {
		s := m.lockServer(q.Key)
		defer m.mu.Unlock()
		s.setHistory(s.history.WithOutage())
	}
}
