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

// checkQuorum looks at what concerns several of the n nodes. probes are those that were answered.
func checkQuorum(ctx context.Context, n int, probes []*probe) (findings []distlock.Finding) {
	for i, p := range probes {
		if first := slices.IndexFunc(probes[:i], p.hasSameServer); first >= 0 {
			findings = append(findings, sameServer(p.name, probes[first].name))
		}
	}
	if n > 1 && len(findings) == 0 && slices.ContainsFunc(probes, func(p *probe) bool { return p.runID() == "" }) {
		findings = findSameDatabase(ctx, probes)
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
	locked := 0
	for _, e := range nodes {
		if slices.ContainsFunc(e.probes, func(p *probe) bool { return p.locked }) {
			locked++
		}
	}
	if len(nodes) == 1 || locked >= majority.Of(len(nodes)) {
		return
	}
	note := fmt.Sprintf("; %d of %d nodes could lock, so no lock can be acquired", locked, len(nodes))
	for _, e := range nodes {
		for _, p := range e.probes {
			if f := p.rewordFailure(p.failure + note); f != nil && f.Severity == finding.NoMajority.Severity {
				f.ID = finding.NoMajority.ID
			}
		}
	}
}

func (p *probe) runID() string { return p.settings.info["run_id"] }

// hasSameServer reports whether other has reached the same server through another node.
func (p *probe) hasSameServer(other *probe) bool {
	switch {
	case p.node == other.node:
		return false
	case p.runID() != "" && other.runID() != "":
		return p.runID() == other.runID()
	}
	return p.name == other.name
}

// findSameDatabase takes one lock on all nodes. A node that has it already shares another's database.
func findSameDatabase(ctx context.Context, probes []*probe) (findings []distlock.Finding) {
	onePerNode := slices.CompactFunc(slices.Clone(probes), func(a, b *probe) bool { return a.node == b.node })
	req := probes[0].newRequest(probes[0].newKey())
	var mu sync.Mutex
	inParallel(onePerNode, func(p *probe) {
		if p.node.Do(ctx, node.Acquire(req)).HeldAlready {
			mu.Lock()
			defer mu.Unlock()
			findings = append(findings, sameServer(p.node.Name(), "another node"))
		}
	})
	inParallel(onePerNode, func(p *probe) { p.node.Do(ctx, node.Release(req)) })
	return findings
}

func sameServer(name, other string) distlock.Finding {
	return on(name, finding.SameServer.New("this is the same server as "+other+", so it counts more than once",
		"name each independent server once"))
}
