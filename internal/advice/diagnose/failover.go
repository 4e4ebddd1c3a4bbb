package diagnose

import (
	"errors"
	"strconv"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/advice/deployment"
	"github.com/lilith/distlock/internal/advice/finding"
	"github.com/lilith/distlock/internal/advice/remedy"
	"github.com/lilith/distlock/internal/advice/warning"
	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/transport"
)

// This file checks the conditions of Config.FailoverGuard. The trial lock shows whether scripts may call INFO.

// mayAdviseFailoverGuard reports whether FailoverGuard is not set, and would work on this server.
func (s *settings) mayAdviseFailoverGuard() bool {
	return s.cfg.FailoverGuard == 0 && s.connected() > 0 && s.info["master_replid"] != "" &&
		s.client.Kind != transport.Unknown && !isRejection(s.guardErr) && !isRejection(s.timeErr) && !isRejection(s.waitErr)
}

// checkGuardedFailover is checkReplicas for a master with a failover guard, of whose replicas only some confirm.
// state says how many.
func (s *settings) checkGuardedFailover(state string) *distlock.Finding {
	if loss := s.loses(deployment.Failover); loss == deployment.Successes {
		return finding.FailoverRepeatsJobs.New(state+"a failover may lose "+s.describe(loss), "make such jobs idempotent")
	}
	return finding.GuardWithoutMajority.New(
		s.words.Sprintf("%sthat is no majority, so in spite of %s, a failover may lose %s",
			state, wording.FailoverGuard, s.describe(deployment.Locks)),
		warning.MakeMajority(s.connected(), s.cfg.MinReplicas).In(s.words))
}

// checkSpareReplica looks for a master whose locks would not resume after the failure of one server, although that is
// what a failover guard is for.
func (s *settings) checkSpareReplica() *distlock.Finding {
	working, wanted := s.replicas.Working, s.cfg.MinReplicas
	if s.cfg.FailoverGuard == 0 || !s.replicas.IsKnown || working != wanted || s.checkRole() != nil {
		return nil
	}
	advice := s.words.Sprintf("add a replica of the current master; a failover may then repeat a job of %s. %s",
		wording.Once, stopLostServer)
	if s.connected() > working {
		advice = "wait for the replica that synchronizes, or repair the one that hangs (see INFO replication)"
	}
	return finding.NoSpareReplica.New(s.words.Sprintf("its number of working replicas is %d, and %s is %d: "+
		"no replica is to spare, so locks stop while one more server is down", working, wording.MinReplicas, wanted), advice)
}

// formerMastersPriority is the one that Sentinel assumes for a server that has never reported as a replica.
const formerMastersPriority = 100

// prioritiesMatter reports whether Sentinel could choose between a replica and a former master. A Cluster
// ignores replica-priority.
func (s *settings) prioritiesMatter() bool {
	return s.cfg.FailoverGuard > 0 && s.connected() > s.cfg.MinReplicas && s.info["cluster_enabled"] != "1"
}

// checkPriorities looks for a server that Sentinel would pass over for a former master that was never demoted. That
// master's marker is still valid, so no guard starts. The present master counts too, because a failover makes it a replica.
func (v *visit) checkPriorities(replicas []replica) {
	check := func(whose, value string) {
		priority, err := strconv.Atoi(value)
		isPassedOver := priority == 0 || priority > formerMastersPriority
		if err == nil && isPassedOver && v.settings.prioritiesMatter() {
			v.report(finding.ReplicaPriority,
				v.words.Sprintf("replica-priority is %d%s: a Sentinel may return to a former master instead, "+
					"and that gives a lock two holders in spite of %s", priority, whose, wording.FailoverGuard),
				"if Sentinel manages these servers, set replica-priority to a value from 1 to 100 on each"+inTheFile)
		}
	}
	check("", v.settings.priority)
	for _, r := range replicas {
		if r.err == nil {
			check(" on its replica "+r.addr, r.info["slave_priority"])
		}
	}
}

// guardFinding returns the finding about a trial lock that the failover guard has refused with err.
func guardFinding(server string, err error) distlock.Finding {
	switch wayOut, bare := remedy.Split(err); {
	case !wayOut.IsZero(): // Locks stop for longer than the Config says.
		return on(server, finding.GuardTooLong.New(bare.Error(), wayOut.String()))
	case errors.Is(err, health.ErrGuardedSlotMoves):
		return on(server, finding.GuardedSlotMoves.New(err.Error(),
			"wait for the resharding; if it was interrupted, run redis-cli --cluster fix while all masters are up"))
	}
	return on(server, finding.GuardPause.New(err.Error(), "wait until locks resume before you deploy"))
}
