package diagnose

import (
	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/advice/deployment"
	"github.com/lilith/distlock/internal/advice/wording"
	steady "github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/recovery"
)

// This file says what the recovery does about a restart that loses locks. The recovery narrows that risk and does not end
// it, so it changes the text of a finding, but never its id or its severity.

func hasGuard(cfg distlock.Config) bool { return cfg.RestartGuard > 0 || cfg.FailoverGuard > 0 }

// usesRecovery reports whether the Config leaves the recovery on.
func (e *examination) usesRecovery() bool { return !e.cfg.NoRecovery && !hasGuard(e.cfg) }

// lacksRecovery reports whether a lock has shown that the server cannot support the recovery.
func (v *visit) lacksRecovery() bool {
	return v.node.History(v.key).State(steady.Now()) == recovery.Unsupported
}

// andNoRecovery returns the clause that follows a problem about INFO, or "" if scripts have what the recovery needs.
func (s *settings) andNoRecovery() string {
	if s.lacksRecovery {
		return "; lock recovery is off, because it needs the run_id and the uptime from INFO in scripts"
	}
	return ""
}

const recoveryIsOff = "; lock recovery, which would re-create some of those locks, is off "

// whyNoRecovery returns the clause that follows a problem about lost locks, or "" if the Locker has the recovery.
func (s *settings) whyNoRecovery() string {
	switch {
	case s.cfg.NoRecovery:
		return s.words.Sprintf(recoveryIsOff+"with %s", wording.NoRecovery)
	case hasGuard(s.cfg):
		return recoveryIsOff + "with a guard"
	case s.lacksRecovery:
		return recoveryIsOff + "because scripts cannot read the server's run_id and uptime with INFO"
	}
	return ""
}

// whatRemains returns the clause that follows a problem of the form "a restart loses locks and completion records".
func (s *settings) whatRemains() string {
	if off := s.whyNoRecovery(); off != "" {
		return off
	}
	inTime := "only if its holder reaches the server within " + recovery.Pause.String() + " of its start"
	if s.server().Kind() == deployment.Quorum && s.info["aof_enabled"] == "0" { // see recovery.Discounted
		return "; for one TTL, lock recovery keeps a node that has restarted empty from completing a second majority, " +
			"but it re-creates a lock " + inTime + ", and a completion record only if its Locker asks again"
	}
	return "; lock recovery re-creates a lock " + inTime + ", and a completion record only if its Locker asks again"
}
