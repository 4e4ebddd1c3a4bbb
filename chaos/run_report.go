package chaos

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/internal/chaos/phrase"
)

// A liveCheck is the latest result of checking the history during the run.
type liveCheck struct {
	checked    time.Time
	violations int
}

// violations returns the number of violations so far. It checks at most once a second, and stops
// checking when the history is long. It leaves out the last five seconds, because faults are
// recorded after they have begun.
func (r *run) violations() int {
	const every, most = time.Second, 20_000
	if r.o.Observe == nil || time.Since(r.live.checked) < every {
		return r.live.violations
	}
	r.live.checked = time.Now()
	r.archive.limits.Slack = r.slack()
	var ops int
	r.recorder.Amend(func(h *history.History) { ops = len(h.Ops) })
	if ops > most {
		return r.live.violations
	}
	h := r.recorder.History()
	h.Elapsed -= 5 * time.Second
	h.Ops = slices.DeleteFunc(h.Ops, func(o history.Op) bool {
		// A release counts from its start, because the next holder may be recorded before it
		// returns.
		return o.End > h.Elapsed && (o.Kind != history.OpRelease || o.Start > h.Elapsed)
	})
	h.Partial = true // The rival of a refused call may be among the operations that are left out.
	v := Check(h, r.archive.limits)
	r.live.violations = len(slices.DeleteFunc(v.Violations, r.checked.excuses)) + len(r.archive.verdict.Violations)
	shortfalls, _ := r.auditor.violations(h.Injections, h.Elapsed)
	r.live.violations += len(shortfalls)
	return r.live.violations
}

// observe calls Options.Observe.
func (r *run) observe(phase string, violations int) {
	if r.o.Observe == nil {
		return
	}
	p := Progress{
		Elapsed: r.recorder.Now(), Of: r.o.Duration, Phase: phase, Violations: violations, Findings: r.checked.findings,
		Faults: r.nemesis.Injected(), Active: r.nemesis.Active(), Acquired: r.archive.counts["acquired"],
	}
	if phase == "done" || phase == "checking" {
		p.Violations = max(violations, r.live.violations)
	}
	if phase != "done" { // in phase "done" all operations are in the archive
		p.Acquired = r.acquired()
	}
	p.Violations += r.earlier
	r.o.Observe(p)
}

// acquired returns the number of leases so far. Do not call it once all operations are archived: it
// would count the last ones twice.
func (r *run) acquired() int {
	n := r.archive.counts["acquired"]
	r.recorder.Amend(func(h *history.History) {
		for i := range h.Ops {
			if h.Ops[i].Kind == history.OpAcquire && h.Ops[i].Outcome == history.Done {
				n++
			}
		}
	})
	return n
}

// report checks the rest of the history and returns the report.
func (r *run) report(stopped string) *report.Report {
	r.archive.limits.Slack = r.slack()
	h := r.recorder.History()
	if stopped != "" {
		h.Healed = 0 // the run did not wait for progress, so do not check it
	}
	r.archive.add(h)
	shortfalls, audits := r.auditor.violations(h.Injections, h.Elapsed)
	r.archive.verdict.Violations, r.archive.counts["audits"] = append(r.archive.verdict.Violations, shortfalls...), audits
	r.archive.verdict.Violations = slices.DeleteFunc(r.archive.verdict.Violations, r.checked.excuses)
	r.live.violations = len(r.archive.verdict.Violations)
	for what, n := range Counts(&history.History{Injections: h.Injections}) {
		r.archive.counts[what] += n
	}
	r.archive.counts["faults skipped"] = r.nemesis.Skipped()
	h.Ops = append(r.archive.kept, h.Ops...)
	h.Votes = votesOfViolations(h.Votes, r.archive.verdict.Violations)
	report := r.o.newReport(r.shared.Config.Locker, &r.checked, stopped)
	report.Version, report.Began, report.Clients, report.Doubts = r.version, r.began, r.clientNames(h), r.doubts()
	report.Verdict, report.Matrix, report.Counts = r.archive.verdict, &r.archive.matrix, r.archive.counts
	report.Latency, report.History, report.NeededLeases = r.archive.latency, h, r.o.wantedLeases()
	if r.o.hasServers() {
		for i := range h.Ops {
			h.Ops[i].Err = r.world.withServerNames(h.Ops[i].Err)
		}
		for i, v := range report.Verdict.Violations {
			report.Verdict.Violations[i].Text = r.world.withServerNames(v.Text)
		}
	}
	for _, n := range r.world.Nodes() {
		report.Nodes = append(report.Nodes, n.Name())
	}
	report.Asked, report.Unreached = rowsOf(r.o.kinds()), r.unreached(report)
	report.Unchecked = r.unchecked(stopped)
	return report
}

// votesOfViolations returns the votes on keys with a violation. All votes would triple the size of a report.
func votesOfViolations(votes []history.Vote, violations []history.Violation) (kept []history.Vote) {
	isViolated := make(map[string]bool)
	for _, v := range violations {
		isViolated[v.Key] = true
	}
	for _, v := range votes {
		if isViolated[v.Key] {
			kept = append(kept, v)
		}
	}
	return kept
}

// newReport returns the report of a run in which nothing has happened.
func (o *Options) newReport(cfg distlock.Config, checked *serverCheck, stopped string) *report.Report {
	return &report.Report{
		Layer: o.layer(), Seed: o.Seed, Command: o.command(), Began: time.Now(), Stopped: stopped,
		Findings: checked.findings, Topology: checked.topology, Replicas: checked.replicas,
		RestartLoses: checked.restartLoses, CannotConfirm: checked.cannotConfirm,
		TTL: o.TTL, Guard: cfg.RestartGuard, NodeTimeout: cfg.NodeTimeout, MinReplicas: o.Config.MinReplicas, KeyPrefix: o.KeyPrefix,
		UsersTTL: o.given.ttl, Doubts: checked.doubts(),
		FailoverGuard: o.Config.FailoverGuard, Departures: departures(cfg), ClocksDiffer: o.clocksDiffer,
		Matrix: new(history.Matrix), History: new(history.History), OnlyScenarios: len(o.Scenarios) > 0,
	}
}

// clientNames returns the names of all clients, including those that replaced a killed one.
func (r *run) clientNames(h *history.History) []string {
	var names []string
	seen := make(map[string]bool)
	for i := range h.Ops {
		if name := h.Ops[i].Client; !seen[name] {
			seen[name] = true
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// unreached returns, for each empty row or cell of the matrix, the reason.
func (r *run) unreached(result *report.Report) map[string]string {
	reasons := make(map[string]string)
	unsupported := r.nemesis.Unsupported()
	for _, in := range result.History.Injections {
		if in.Err != "" && unsupported[in.Row] == "" {
			unsupported[in.Row] = in.Err
		}
	}
	kinds := r.o.kinds()
	for _, row := range history.Rows() {
		why, injected := "", result.Counts["fault "+row.String()]
		switch {
		case !slices.ContainsFunc(kinds, func(k Kind) bool { return k.Row == row }):
			why = "not among the faults to choose from"
		case injected == 0 && unsupported[row] != "":
			why = unsupported[row]
		case injected == 0:
			why = "not in the plan of " + r.o.Duration.String() + ", or its node still had another fault"
		}
		if why != "" {
			reasons[row.String()] = why
			continue
		}
		for _, c := range history.Columns() {
			if result.Matrix[row][c] == 0 {
				reasons[row.String()+"/"+c.String()] = phrase.NotMet(row, c)
			}
		}
	}
	return reasons
}

// versions returns the versions of the software that the run uses.
func (r *run) versions() map[string]string {
	v := map[string]string{
		"go": runtime.Version(), "go-redis": redis.Version(), "os": runtime.GOOS + "/" + runtime.GOARCH,
		"processors": strconv.Itoa(runtime.NumCPU()), "redis": "unknown",
	}
	if r.o.layer() == "embedded" {
		v["redis"] = "miniredis, embedded"
		return v
	}
	ctx, cancel := context.WithTimeout(context.Background(), healWithin)
	defer cancel()
	info, err := r.world.Nodes()[0].Do(ctx, "info", "server")
	if err != nil {
		return v
	}
	for line := range strings.Lines(fmt.Sprint(info)) {
		if version, ok := strings.CutPrefix(strings.TrimSpace(line), "redis_version:"); ok {
			v["redis"] = version
		}
	}
	return v
}
