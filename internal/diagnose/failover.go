package diagnose

import (
	"fmt"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/deployment"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/transport"
	"github.com/lilith/distlock/internal/wording"
)

// This file checks the conditions of Config.FailoverGuard. The trial lock shows whether scripts may call INFO.

// mayAdviseFailoverGuard reports whether FailoverGuard is not set, and would work on this server.
func (s *settings) mayAdviseFailoverGuard() bool {
	return s.cfg.FailoverGuard == 0 && s.connected() > 0 && s.info["master_replid"] != "" &&
		s.client.Kind != transport.Unknown && !isRefusal(s.guardErr) && !isRefusal(s.waitErr)
}

// orFailoverGuard returns the alternative to a remedy against a restart or a failover, or "".
func (s *settings) orFailoverGuard() string {
	if !s.mayAdviseFailoverGuard() {
		return ""
	}
	lacksTag := s.client.IsSharded() && scripts.HashTag(s.cfg.KeyPrefix) == s.cfg.KeyPrefix
	return deployment.OrFailoverGuard(s.connected(), s.longestTTL(), lacksTag).In(s.words)
}

// longestTTL returns the value that a remedy names for a guard.
func (s *settings) longestTTL() string {
	return fmt.Sprintf("the longest TTL that any process uses, at least %v", s.cfg.TTL)
}

// checkGuardedFailover is checkReplicas for a master with a failover guard, of whose replicas only some confirm.
// state says how many.
func (s *settings) checkGuardedFailover(state string) *distlock.Finding {
	if loss := s.loses(deployment.Failover); loss == deployment.Successes {
		return finding(distlock.Advice, state+"a failover may lose "+s.describe(loss),
			"make such jobs idempotent, or "+s.remedy(deployment.Failover)+deployment.ThenLocksStop)
	}
	return finding(distlock.Risky,
		s.words.Sprintf("%sthat is no majority, so in spite of %s, a failover may lose %s",
			state, wording.FailoverGuard, s.describe(deployment.Locks)),
		s.words.Sprintf("set %s to %d", wording.MinReplicas, deployment.ForMajority(s.connected())))
}
