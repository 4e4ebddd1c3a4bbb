package diagnose

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/advice/finding"
	steady "github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/recovery"
)

// This file answers two questions about a quorum whose nodes have restarted: does it grant locks, and would it still do so
// if any one node were stopped now? The trial lock has visited each node on its own, so its results are counted here by the
// rule of a real attempt.

// checkRestarts returns a finding for each node whose restart is why the answer to either question is no.
func checkRestarts(ctx context.Context, nodes []*examination) (findings []distlock.Finding) {
	visits, voters := make([]*visit, len(nodes)), make([]recovery.Voter, len(nodes))
	locked := 0
	for i, e := range nodes {
		if visits[i], voters[i] = e.vote(); visits[i] != nil {
			locked++
		}
	}
	// Without the recovery, no voter has an epoch, so the risk period discounts no grant.
	needed, riskPeriod := majority.Of(len(nodes)), recovery.RiskPeriod(nodes[0].cfg.TTL)
	if len(nodes) == 1 || locked < needed { // noteMissingMajority reports the second.
		return nil
	}
	if i := awaitPauses(ctx, voters); i >= 0 {
		f := finding.NodeRestarted.New("it has just started, and still delayed new locks when the check ended", "check again")
		return []distlock.Finding{on(visits[i].name, f)}
	}
	now := steady.Now()

	blamed, effect := lacking(visits, voters, riskPeriod, now), "no lock can be acquired"
	works := len(blamed) == 0
	for stopped := 0; len(blamed) == 0 && locked > needed && stopped < len(nodes); stopped++ {
		others := slices.Clone(voters)
		others[stopped].Answer = recovery.NoVote
		blamed, effect = lacking(visits, others, riskPeriod, now), "locks would stop if another node did"
	}
	for _, i := range blamed {
		v, kind := visits[i], finding.NodeRestarted
		problem, advice := fmt.Sprint(v.abstention), "stop no other node until then"
		if !v.isGuarded() {
			left := voters[i].Epoch.Started.Add(riskPeriod).Sub(now).Truncate(time.Second) + time.Second
			problem = fmt.Sprintf("it has %s, and may have lost locks, so for another %v it completes a majority only if all nodes grant",
				beginningOf(voters[i].Epoch), left)
		}
		if !works && !v.isGuarded() { // The pause of a guard is no failure.
			kind, advice = finding.NoMajority, "bring the other nodes back, or wait until then"
		}
		findings = append(findings, on(v.name, kind.New(problem+"; "+effect, advice)))
	}
	return findings
}

// vote returns what the node would answer to an attempt once its pause is over, and the visit that has shown it. The visit is
// nil if the trial lock has failed. Of the servers of a Cluster, the one that has started last stands for all.
func (e *examination) vote() (latest *visit, voter recovery.Voter) {
	for _, v := range e.visits {
		if !v.locked {
			continue
		}
		if v.isGuarded() {
			return v, recovery.Voter{Answer: recovery.NoVote}
		}
		epoch := e.node.History(v.key).Current()
		if voter.Epoch == nil || epoch != nil && voter.Epoch.Started.Before(epoch.Started) {
			latest, voter = v, recovery.Voter{Answer: recovery.Granted, Epoch: epoch}
		}
	}
	return latest, voter
}

// isGuarded reports whether a guard has refused the trial lock.
func (v *visit) isGuarded() bool { return v.abstention != nil && !health.IsRecovering(v.abstention) }

// awaitPauses waits until the pauses of the nodes are over, as a call does. Holders use that time to
// restore their keys, so the next node must not stop before. If ctx ends first, it returns the index
// of a node that still pauses, and otherwise -1.
func awaitPauses(ctx context.Context, voters []recovery.Voter) int {
	for i, v := range voters {
		if v.Epoch == nil || !steady.Now().Before(v.Epoch.PauseEnd) {
			continue
		}
		select {
		case <-time.After(v.Epoch.PauseEnd.Sub(steady.Now())):
		case <-ctx.Done():
			return i
		}
	}
	return -1
}

// lacking returns the nodes whose guards or discounted grants keep voters from a majority, or none if voters are one.
func lacking(visits []*visit, voters []recovery.Voter, riskPeriod time.Duration, now steady.Instant) []int {
	var guarded []int
	granted := 0
	for i, v := range voters {
		if v.Answer == recovery.Granted {
			granted++
		} else if visits[i] != nil && visits[i].isGuarded() {
			guarded = append(guarded, i)
		}
	}
	if granted < majority.Of(len(voters)) {
		return guarded
	}
	return recovery.Discounted(voters, riskPeriod, now)
}

func beginningOf(e *recovery.Epoch) string {
	if e.Promotion != "" {
		return "just become the master"
	}
	return "just started without data"
}
