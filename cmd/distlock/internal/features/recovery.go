package features

import (
	"cmp"
	"fmt"

	"github.com/google/uuid"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/internal/advice/finding"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/recovery"
	"github.com/lilith/distlock/internal/transport"
)

// A support is what one request for a lock has shown of a server.
type support struct {
	history recovery.History
	err     error // the server has neither granted the lock nor paused
}

// tryRecovery asks each node for a lock as a Locker with the recovery does, and looks at what the node has told about its
// process. Unlike a Locker, it does not wait for the pause of a new server or master. The marker of a promotion
// outlasts the trial, so it gets the user's prefix, like the one that Check has written.
func tryRecovery(t *trial) verdict {
	req := &backend.AcquireRequest{
		Limits: t.target.Limits(), Key: t.cfg.KeyPrefix + t.key, Token: uuid.NewString(),
		TTL: t.cfg.TTL, UsesRecovery: true, RiskPeriod: recovery.RiskPeriod(t.cfg.TTL),
	}
	t.keys.note(distlock.Event{Key: req.Key, Token: req.Token})
	ask := func(c connect.Client) support {
		n := node.New([]*transport.Client{c.Transport()}, distlock.Config{KeyPrefix: t.target.Config.KeyPrefix})[0]
		defer n.Close()
		if reply := n.Do(t.ctx, node.Acquire(req)); reply.Outcome != backend.Granted && !reply.IsPaused {
			return support{err: reply.Err}
		}
		return support{history: n.History(req.Key)}
	}
	var supporting, unsupporting, replicated, withoutLastSave, withoutID int
	var failure error
	for _, s := range onEachNode(t.ctx, t.reachableClients(), ask) {
		switch now := clock.Now(); s.history.State(now) {
		case recovery.Unsupported:
			unsupporting++
		case recovery.Pausing, recovery.Serving:
			supporting++
			if !s.history.ShowsFailovers() {
				withoutID++
			}
			if s.history.IsReplicated() { // Its grants need no LASTSAVE.
				replicated++
			} else if s.history.LacksLastSave() {
				withoutLastSave++
			}
		default:
			if failure == nil || transport.IsAnswer(s.err) {
				failure = s.err
			}
		}
	}
	if supporting+unsupporting < majority.Of(len(t.servers)) {
		t.check(cmp.Or(failure, t.ctx.Err(), distlock.ErrUnavailable))
	}
	const lack = "scripts cannot read a run_id and an uptime with INFO"
	t.require(supporting > 0, lack+", so locks work, but none is re-created after a restart or a failover")
	switch {
	case unsupporting > 0:
		return verdict{Limited, fmt.Sprintf("on %d of %d nodes, %s, so their restarts go unnoticed", unsupporting, len(t.servers), lack)}
	case withoutID > 0:
		return verdict{Limited, "holders notice a new server, but INFO has no replication id, " +
			"so a promoted master does not delay new locks for them"}
	case t.hasFinding(finding.LimitedRecovery):
		return verdict{Limited, "holders notice a restart, but a command that a failover needs is refused: see the findings"}
	case withoutLastSave > 0:
		return works("a lock read the server's run_id and uptime, but could not use LASTSAVE, " +
			"so each grant calls INFO replication, which costs the server more")
	case replicated > 0:
		return works("a lock read the server's run_id, uptime and replication id, by which holders notice a restart or a failover")
	}
	return works("a lock read the server's run_id, uptime and LASTSAVE, by which holders notice a restart")
}
