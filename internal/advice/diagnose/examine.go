// Package diagnose implements Locker.Check for Redis. It finds the servers behind each node, takes a
// lock on each of them, and reads their settings. Whatever it cannot reach or read is a finding.
//
// # Limits
//
// Check has these limits:
//
//   - It tells servers apart by run_id. If a server reports none, two of its databases under
//     different addresses look like two servers.
//   - A hook that renames keys may route the trial lock of one master to another.
//   - It connects to a replica with the client's credentials and TLS settings, but without its
//     hooks. Behind Sentinel, only the command can use the client's Dialer. It does not try a
//     replica whose address is on another kind of network than the master's, as behind a forwarded
//     port.
//   - Replicas get 1 to 1.5 s to confirm the trial lock, and at most half of the client's read
//     timeout.
//   - It accepts clocks that differ by TTL × DriftFactor, from 0.1 to 1 s, plus half of both round
//     trips.
//   - It accepts a Sentinel client whose ReadTimeout is at most two seconds or NodeTimeout, if
//     DialTimeout is more than twice as long.
//   - A server that fails during the check may keep a fencing counter or {key}:success until that
//     key expires.
package diagnose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/advice/deployment"
	"github.com/lilith/distlock/internal/advice/finding"
	"github.com/lilith/distlock/internal/advice/remedy"
	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/transport"
)

const (
	// The node timeout of a check is the Locker's, within these bounds: a slow server can still be
	// examined, and one that hangs costs only seconds.
	minTimeout = time.Second
	maxTimeout = 1500 * time.Millisecond

	// timeLimit ends the check of servers that answer each request just in time.
	timeLimit = 10 * time.Second
)

// An examination is the check of one node.
type examination struct {
	node     *node.Node
	client   *transport.Client
	cfg      distlock.Config
	words    wording.Glossary
	dialer   transport.Dialer // Options.SentinelDialer
	progress func()           // Options.OnProgress
	timeout  time.Duration
	inQuorum bool

	visits   []*visit           // one for each server
	findings []distlock.Finding // about the node as a whole
}

// Options are what only the command and package chaos can tell [Examine].
type Options struct {
	// Words are those of the findings. Nil means the words for Go programs.
	Words wording.Glossary

	// SentinelDialer reaches the replicas behind a Sentinel client, whose own dialer go-redis hides. Nil means the default.
	SentinelDialer transport.Dialer

	// OnProgress, if not nil, is called after each request of the check to a master, from several goroutines.
	OnProgress func()
}

// A Report is the result of [Examine].
type Report struct {
	Findings  []distlock.Finding // the worst first
	Forbidden *distlock.Finding  // the first one about a permission that locks need, or nil

	// Guarded has a finding for each server whose failover guard refuses locks. That is no fault of the settings.
	Guarded []distlock.Finding

	Replicas      int  // the most that a master has
	CannotConfirm bool // MinReplicas would refuse locks on a master, as if it refuses WAIT or may have no replica

	// RestartLoses is the most that the restart of a master is known to lose. MayLoseMore means that the
	// persistence of a server could not be read, or that a replica has none.
	RestartLoses deployment.Loss
	MayLoseMore  bool
}

// Examine looks at the nodes of a Locker for what makes its locks unsafe or unavailable. It fails
// if no server answers.
func Examine(ctx context.Context, nodes []*node.Node, cfg distlock.Config, o Options) (Report, error) {
	limited, cancel := context.WithTimeoutCause(ctx, timeLimit, fmt.Errorf("the check ended after %v", timeLimit))
	defer cancel()
	timeout := min(max(cfg.NodeTimeout, assemble.MajorityTimeout(cfg), minTimeout), maxTimeout)
	if o.OnProgress == nil {
		o.OnProgress = func() {}
	}
	all := make([]*examination, len(nodes))
	for i, n := range nodes {
		all[i] = &examination{
			node: n, client: n.Client(), cfg: cfg, words: o.Words, dialer: o.SentinelDialer, progress: o.OnProgress,
			timeout: timeout, inQuorum: len(nodes) > 1,
		}
	}
	inParallel(all, func(e *examination) {
		e.findServers(limited)
		inParallel(e.visits, func(v *visit) { v.run(limited) })
		e.compareServers(limited)
		e.mergeRepeated()
		e.checkClient()
	})

	noteMissingMajority(all)

	var r Report
	var answered []*visit
	for _, e := range all {
		r.Findings = append(r.Findings, e.findings...)
		for _, v := range e.visits {
			r.Findings = append(r.Findings, v.findings...)
			r.Forbidden = cmp.Or(r.Forbidden, v.forbidden)
			if errors.Is(v.abstention, health.ErrFailoverGuard) {
				r.Guarded = append(r.Guarded, guardFinding(v.name, v.abstention))
			}
			if v.answered {
				r.addLosses(v)
				answered = append(answered, v)
			}
		}
	}
	if len(answered) == 0 {
		return Report{}, errors.Join(unavailable(withAddresses(r.Findings, nodes)), context.Cause(ctx))
	}
	r.Findings = append(r.Findings, checkQuorum(limited, len(nodes), answered)...)
	r.Findings = append(r.Findings, checkRestarts(limited, all)...)
	r.Findings, r.Guarded = withAddresses(r.Findings, nodes), withAddresses(r.Guarded, nodes)
	if r.Forbidden != nil {
		r.Forbidden = &withAddresses([]distlock.Finding{*r.Forbidden}, nodes)[0]
	}
	slices.SortStableFunc(r.Findings, func(a, b distlock.Finding) int { return cmp.Compare(a.Severity, b.Severity) })
	return r, nil
}

// withAddresses sets the Server of each finding, and hides the passwords in its Problem. A Sentinel client knows its master
// only after its first request.
func withAddresses(findings []distlock.Finding, nodes []*node.Node) []distlock.Finding {
	descriptions := make(map[string]string)
	for _, n := range nodes {
		descriptions[n.Name()] = n.Description()
	}
	for i, f := range findings {
		findings[i].Server = cmp.Or(descriptions[f.Node], f.Node)
		for _, n := range nodes {
			findings[i].Problem = remedy.WithoutPassword(findings[i].Problem, n.Client())
		}
	}
	return findings
}

// mergeRepeated merges a finding about the node into that of a lock that failed with the same error.
// The first has the addresses, the second the severity.
func (e *examination) mergeRepeated() {
	for _, v := range e.visits {
		i := slices.IndexFunc(e.findings, func(f distlock.Finding) bool {
			return v.failure != "" && strings.HasSuffix(f.Problem, v.failure)
		})
		if i >= 0 {
			v.rewordFailure(e.findings[i].Problem)
			e.findings = slices.Delete(e.findings, i, i+1)
		}
	}
}

func unavailable(findings []distlock.Finding) error {
	reasons := ""
	for _, f := range findings {
		reasons += fmt.Sprintf("\n\t%s: %s (%s)", f.Server, f.Problem, f.Remedy)
	}
	return fmt.Errorf("%w%s", distlock.ErrUnavailable, reasons)
}

func (e *examination) report(kind finding.Kind, problem, advice string) {
	e.findings = append(e.findings, on(e.node.Name(), kind.New(problem, advice)))
}

// on returns f as a finding about the named node or server.
func on(name string, f *distlock.Finding) distlock.Finding {
	named := *f
	named.Node = name
	return named
}

func mapInParallel[T, R any](items []T, do func(T) R) []R {
	results := make([]R, len(items))
	var all sync.WaitGroup
	for i, item := range items {
		all.Go(func() { results[i] = do(item) })
	}
	all.Wait()
	return results
}

func inParallel[T any](items []T, do func(T)) {
	var all sync.WaitGroup
	for _, item := range items {
		all.Go(func() { do(item) })
	}
	all.Wait()
}
