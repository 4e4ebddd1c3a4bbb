package diagnose

import (
	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/advice/deployment"
	"github.com/lilith/distlock/internal/advice/finding"
	"github.com/lilith/distlock/internal/advice/remedy"
	"github.com/lilith/distlock/internal/advice/warning"
	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/transport"
)

// This file compares a master's replicas with Config.MinReplicas, and finds what a failover would lose.

// stopLostServer must accompany each remedy that adds a replica, or lets a master do with fewer. One look at a master does
// not tell whether a server was lost. See [warning.AfterStoppingMissing] for the reason.
const stopLostServer = "If you have lost a server, first stop it permanently and wait for the longest TTL"

func (s *settings) lacksReplicas() bool {
	return s.replicas.IsKnown && s.connected() < s.cfg.MinReplicas
}

// checkReplicas looks for a master that loses locks in a failover, or has too few replicas to grant any.
func (s *settings) checkReplicas() *distlock.Finding {
	connected, wanted := s.connected(), s.cfg.MinReplicas
	state := s.words.Sprintf("its number of replicas is %d, and %s is %d: ", connected, wording.MinReplicas, wanted)
	forgets := s.words.Sprintf("a failover loses locks and completion records of %s that were not replicated yet", wording.Once)
	switch {
	case s.checkRole() != nil || !s.replicas.IsKnown: // only the replicas of a master count
		return nil
	case wanted > 0 && s.lacksWait(): // the attempt to lock has shown it
		return nil
	case s.lacksReplicas():
		return finding.TooFewReplicas.New(state+"no lock is granted", s.againstTooFewReplicas())
	case s.loses(deployment.Failover) == deployment.Nothing:
		return nil
	case s.cfg.FailoverGuard > 0:
		return s.checkGuardedFailover(state)
	case connected == 0:
		return finding.ReplicaDisconnected.New(state+"a replica that is not connected may be promoted, and "+forgets,
			warning.BringBack+", and check again")
	case wanted == 0:
		return finding.FailoverLosesLocks.New(forgets+s.doubtAboutReplicas()+s.whatRemainsOfFailovers(), s.againstFailover())
	}
	return finding.PartlyConfirmed.New(
		s.words.Sprintf("%sa failover may promote a replica that lacks a lock or a completion record of %s", state, wording.Once)+
			s.whatRemainsOfFailovers(),
		s.confirmOnReplicas(finding.PartlyConfirmed))
}

func (s *settings) againstTooFewReplicas() string {
	change := s.remedy(deployment.Failover)
	if s.cfg.FailoverGuard > 0 || s.connected() == 0 { // A guard needs the confirmations, and 0 would protect nothing.
		change = "connect more replicas"
	}
	return "wait if a failover is under way, or if a server is about to return as a replica of the current master; otherwise " +
		change + ". " + stopLostServer
}

// lacksWait reports whether the server has no command WAIT for any user.
func (s *settings) lacksWait() bool {
	return isRejection(s.waitErr) && !remedy.IsPermissionError(s.waitErr)
}

// hasUnreliableWait reports whether the server is a Kvrocks, whose WAIT sometimes misses a confirmation in 2.14.
func (s *settings) hasUnreliableWait() bool { return s.info["kvrocks_version"] != "" }

// doubtAboutReplicas returns why MinReplicas could stop the locks of this master, in parentheses, or "".
func (s *settings) doubtAboutReplicas() string {
	switch {
	case s.lacksWait():
		return s.words.Sprintf(" (the server refuses WAIT, which %s needs)", wording.MinReplicas)
	case s.replicas.HasPlaceholder:
		return " (INFO lists only a placeholder, so the replica may not exist)"
	case s.hasUnreliableWait():
		return s.words.Sprintf(" (%s is unreliable on Kvrocks)", wording.MinReplicas)
	}
	return ""
}

// againstFailover returns the remedy for a master none of whose replicas confirms a lock. With one replica, any
// confirmation would stop locks while either server is down, so the defaults are the better choice.
func (s *settings) againstFailover() string {
	if s.connected() == 1 {
		return s.accept(finding.FailoverLosesLocks)
	}
	return s.confirmOnReplicas(finding.FailoverLosesLocks)
}

// confirmOnReplicas returns the remedy of a finding about a master with several replicas. It prefers the failover guard,
// with which locks outlast the loss of a server, unless that would put all locks of a Cluster on one master.
func (s *settings) confirmOnReplicas(kind finding.Kind) string {
	lacksTag := s.client.IsSharded() && scripts.HashTag(s.cfg.KeyPrefix) == s.cfg.KeyPrefix
	advice := s.remedy(deployment.Failover)
	switch {
	case s.doubtAboutReplicas() != "":
		return s.accept(kind)
	case s.mayAdviseFailoverGuard() && !lacksTag:
		return s.words.Sprintf("set %s to %d and %s to the longest TTL that any process uses, at least %v",
			wording.MinReplicas, majority.OfReplicas(s.connected()), wording.FailoverGuard, s.cfg.TTL) + s.onEachMaster()
	case s.client.Kind == transport.Unknown: // it is refused with MinReplicas
		advice = useKnownClient + "; then " + advice
	case remedy.IsPermissionError(s.waitErr):
		advice = "grant +wait for the command WAIT, and " + advice
	case s.waitErr != nil:
		advice += " if the server has the command WAIT"
	}
	return advice + s.onEachMaster() + deployment.ThenLocksStop
}

// onEachMaster follows a value for MinReplicas, which also applies to the other masters.
func (s *settings) onEachMaster() string {
	if s.client.IsSharded() || s.inQuorum {
		return " (each master needs that many replicas, or it grants no locks)"
	}
	return ""
}

// againstNoConfirmation returns the remedy for a trial lock that no replica has confirmed, if the replicas may not be at
// fault. Otherwise it returns "".
func (s *settings) againstNoConfirmation() string {
	switch {
	case s.replicas.HasPlaceholder:
		return "make sure that the service's replication is on, because INFO lists a placeholder even without a replica"
	case s.hasUnreliableWait():
		return s.withoutConfirmations()
	}
	return ""
}

func (s *settings) withoutConfirmations() string {
	return s.words.Sprintf("leave %s at 0 on Kvrocks, and %s", wording.MinReplicas, s.limitHarm())
}

// checkWait looks for a server on which MinReplicas makes some locks fail, although the trial lock may have passed.
func (s *settings) checkWait() *distlock.Finding {
	if s.cfg.MinReplicas == 0 || !s.hasUnreliableWait() {
		return nil
	}
	return finding.UnreliableWait.New(
		"it is Kvrocks, whose WAIT sometimes misses a confirmation: some locks and renewals fail although the replicas are well",
		s.withoutConfirmations())
}
