package chaos

import (
	"cmp"
	"strconv"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/internal/chaos/scenario"
	"github.com/lilith/distlock/internal/transport"
)

// A deployment is a set of nodes that a call of Run tests, with what has come of that so far.
type deployment struct {
	o       Options
	cfg     distlock.Config
	checked serverCheck
	played  []scenario.Result
	report  *report.Report
}

// otherClients bounds the clients of the further deployments, whose random faults run beside those of the first.
const otherClients = 3

// deploymentsOf returns the deployments to test. The first is the one that o describes. If o leaves the choice
// to the run, one node and an even quorum follow.
func deploymentsOf(o Options) ([]*deployment, error) {
	options := []Options{o}
	if o.choosesNothing() {
		for _, nodes := range []int{1, 4} {
			other := o
			other.Nodes, other.Clients = nodes, min(cmp.Or(o.Clients, otherClients), otherClients)
			other.Plain, other.Observe, other.isOther, other.clocksDiffer = true, nil, true, nodes > 1
			options = append(options, other)
		}
	}
	seed := cmp.Or(o.Seed, randomSeed())
	var all []*deployment
	for _, o := range options {
		o.Seed = seed
		if err := o.setDefaults(); err != nil {
			return nil, err
		}
		cfg, err := o.lockerConfig()
		if err != nil {
			return nil, err
		}
		all = append(all, &deployment{o: o, cfg: cfg})
	}
	return all, nil
}

// earlyReport returns the report of a deployment that gets no random faults.
func (d *deployment) earlyReport(stopped string) *report.Report {
	r := d.o.newReport(d.cfg, &d.checked, stopped)
	for i := range d.o.Nodes {
		name := "node " + strconv.Itoa(i)
		if i < len(d.o.logins) {
			name = transport.WithoutLogin(d.o.logins[i].Addr)
		}
		r.Nodes = append(r.Nodes, name)
	}
	return r
}

// combine returns the report of the first deployment with the results of all, or nil if it has none.
func combine(all []*deployment) *report.Report {
	for _, d := range all {
		if d.report == nil {
			continue
		}
		var violations []history.Violation
		for _, r := range d.played {
			if d.report.Scenarios = append(d.report.Scenarios, r.Scenario); r.Violation != nil {
				violations = append(violations, *r.Violation)
			}
		}
		d.report.Verdict.Violations = append(violations, d.report.Verdict.Violations...)
		d.noteUnchecked()
	}
	first := all[0].report
	if first == nil {
		return nil
	}
	for _, d := range all[1:] {
		other := d.report
		if other == nil { // its nodes did not start, which the error of Run says
			other = d.earlyReport("its nodes did not start")
		}
		other.History = &history.History{Injections: other.History.Injections, Elapsed: other.History.Elapsed}
		other.Command = first.Command
		first.Others = append(first.Others, *other)
		for _, v := range other.Verdict.Violations {
			v.Deployment = other.Deployment()
			first.Verdict.Violations = append(first.Verdict.Violations, v)
		}
	}
	return first
}
