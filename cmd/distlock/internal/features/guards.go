package features

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/internal/advice/finding"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/transport"
)

// tryGuards tries the guards that are given. If the restart guard does not fail, the failover guard has the last word.
func tryGuards(t *trial) verdict {
	given := t.target.Config
	var restart, failover verdict
	if given.RestartGuard > 0 {
		restart = tryRestartGuard(t)
	}
	if given.FailoverGuard > 0 && t.goesOn() {
		failover = readFailoverGuard(t)
	}
	return cmp.Or(failover, restart)
}

// askNodes sends a call to each node. A Locker would return once a guard has refused, and miss the errors of other nodes.
// running has the replies for which counts is true, and failure is an error of the others.
func (t *trial) askNodes(call *node.Call, counts func(node.Reply) bool) (running []node.Reply, failure error) {
	ask := func(c connect.Client) node.Reply { return connect.Ask(t.ctx, c, call).Reply }
	for _, r := range onEachNode(t.ctx, t.reachableClients(), ask) {
		if counts(r) {
			running = append(running, r)
		} else if failure == nil || transport.IsAnswer(r.Err) {
			failure = r.Err
		}
	}
	return running, failure
}

// tryRestartGuard locks with the guard, which stores nothing on a server.
func tryRestartGuard(t *trial) verdict {
	given := t.target.Config
	req := &backend.AcquireRequest{
		Limits: t.target.Limits(), Key: t.cfg.KeyPrefix + t.key, Token: uuid.NewString(), TTL: t.cfg.TTL, RestartGuard: given.RestartGuard,
	}
	t.keys.note(distlock.Event{Key: req.Key, Token: req.Token})
	running, failure := t.askNodes(node.Acquire(req), func(r node.Reply) bool {
		return r.Outcome == backend.Granted || r.Outcome == backend.Abstained
	})
	if len(running) < majority.Of(len(t.servers)) {
		t.check(cmp.Or(failure, distlock.ErrUnavailable))
	}
	t.require(!t.hasFinding(finding.NoRunID), "the restart guard cannot notice a restart, because the server has no run_id")
	refuses := slices.ContainsFunc(running, func(r node.Reply) bool { return r.Outcome == backend.Abstained })
	mustRefuse := slices.ContainsFunc(t.servers, func(s server) bool { return s.isYoungerThan(given.RestartGuard) })
	t.require(refuses || !mustRefuse, "the restart guard let a lock pass on a server that has just started")
	switch {
	case given.FailoverGuard == 0 && slices.ContainsFunc(t.servers, server.hasReplicas):
		return verdict{Limited, "a restart guard does not protect a master that has replicas"}
	case refuses:
		return works("the restart guard kept a server that has started recently from granting a lock")
	}
	return works("the restart guard read the server's uptime, and let a lock pass")
}

// readFailoverGuard reads what the trial lock of Check has made of the guard. It takes no lock of its own, because that
// would store the guard's time, and all other processes would have to wait for it.
func readFailoverGuard(t *trial) verdict {
	call := node.InspectGuard(&backend.InspectRequest{Limits: t.target.Limits(), Key: t.cfg.KeyPrefix + t.key}, t.target.Config)
	running, failure := t.askNodes(call, func(r node.Reply) bool {
		isOver, isPausing := r.Outcome == backend.Granted && r.Details().IsUsed, r.Outcome == backend.Abstained && r.VotesIn > 0
		return isOver || isPausing
	})
	var pause time.Duration
	for _, r := range running {
		pause = max(pause, r.VotesIn)
	}
	switch {
	case errors.Is(failure, health.ErrGuardedSlotMoves):
		return verdict{Limited, "the failover guard refuses locks while the Cluster moves their slot"}
	case len(running) < majority.Of(len(t.servers)):
		t.check(cmp.Or(failure, t.ctx.Err(), health.ErrFailoverGuard))
	case t.hasFinding(finding.GuardWithoutMajority):
		return verdict{Fails, "--min-replicas is too low for the failover guard to protect this number of replicas"}
	case t.hasFinding(finding.GuardTooLong):
		return verdict{Limited, "the longer failover guard of another process delays locks"}
	case pause > 0:
		pause = pause.Round(100 * time.Millisecond)
		return works(fmt.Sprintf("the failover guard has started, and refuses locks for another %v", pause))
	}
	return works("the failover guard has recognized the master, and no longer delays new locks")
}
