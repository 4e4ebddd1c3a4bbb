package diagnose

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/advice/finding"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/node"
)

// checkQuorum looks at what concerns several of the n nodes. visits are those that were answered.
func checkQuorum(ctx context.Context, n int, visits []*visit) (findings []distlock.Finding) {
	for i, v := range visits {
		if first := slices.IndexFunc(visits[:i], v.hasSameServer); first >= 0 {
			findings = append(findings, sameServer(v.name, visits[first].name))
		}
	}
	if n > 1 && len(findings) == 0 && slices.ContainsFunc(visits, func(v *visit) bool { return v.runID() == "" }) {
		findings = findSameDatabase(ctx, visits)
	}
	if n%2 == 0 {
		findings = append(findings, *finding.EvenQuorum.New(
			fmt.Sprintf("%d nodes survive the failure of %d, as %d would", n, n-majority.Of(n), n-1),
			fmt.Sprintf("use %d or %d nodes", n-1, n+1)))
	}
	return findings
}

// noteMissingMajority adds to the finding of each failed lock that the quorum is lost, if it is. A risky one then
// gets another id, because a team that accepts the failure of one node does not accept that of a majority.
func noteMissingMajority(nodes []*examination) {
	locked := majority.Count(nodes, func(e *examination) bool {
		return slices.ContainsFunc(e.visits, func(v *visit) bool { return v.locked })
	})
	if len(nodes) == 1 || locked >= majority.Of(len(nodes)) {
		return
	}
	note := fmt.Sprintf("; %d of %d nodes could lock, so no lock can be acquired", locked, len(nodes))
	for _, e := range nodes {
		for _, v := range e.visits {
			if f := v.rewordFailure(v.failure + note); f != nil && f.Severity == finding.NoMajority.Severity {
				f.ID = finding.NoMajority.ID
			}
		}
	}
}

func (v *visit) runID() string { return v.settings.info["run_id"] }

// hasSameServer reports whether other has reached the same server through another node.
func (v *visit) hasSameServer(other *visit) bool {
	switch {
	case v.node == other.node:
		return false
	case v.runID() != "" && other.runID() != "":
		return v.runID() == other.runID()
	}
	return v.name == other.name
}

// findSameDatabase takes one lock on all nodes. A node that has it already shares another's database.
func findSameDatabase(ctx context.Context, visits []*visit) (findings []distlock.Finding) {
	onePerNode := slices.CompactFunc(slices.Clone(visits), func(a, b *visit) bool { return a.node == b.node })
	req := visits[0].newLock(visits[0].newKey())
	var mu sync.Mutex
	inParallel(onePerNode, func(v *visit) {
		if v.node.Do(ctx, node.Acquire(req)).HeldAlready {
			mu.Lock()
			defer mu.Unlock()
			findings = append(findings, sameServer(v.node.Name(), "another node"))
		}
	})
	inParallel(onePerNode, func(v *visit) { v.node.Do(ctx, release(req)) })
	return findings
}

func sameServer(name, other string) distlock.Finding {
	return on(name, finding.SameServer.New("this is the same server as "+other+", so it counts more than once",
		"name each independent server once"))
}
