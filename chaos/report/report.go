// Package report defines the result of a chaos run, and writes it as text, as HTML and as JSON.
// Package chaos and the command "distlock chaos" make the runs.
//
// # The headline
//
// The headline of a report judges the library. In JSON it is the field "conclusion": see
// [Report.Conclusion].
//
//	headline       JSON           exit code   meaning
//	Passed         safe           0           no bug was found
//	Violated       violated       1           the library has broken a guarantee
//	Inconclusive   inconclusive   2           the run has tested too little, or a setting is unsafe
//
// A busy machine can make a run inconclusive, so let a CI job repeat such a run. The lines below
// the headline judge your settings, and name one remedy for each fault. So a run that passes can
// still ask for a setting.
//
// A fault counts as covered only if an operation has used the affected node, key or client. The
// report lists the other kinds of faults as "Not covered".
//
// # The outcome of a scenario
//
// Each [Scenario] has one of these verdicts. The value of "outcome" in JSON is in parentheses.
//
//   - passed ("passed"): The fault did no harm.
//   - needs a setting ("needs-setting"): The fault did harm that the right setting would have
//     prevented. That can happen in restart-without-data and failover.
//   - needs fencing ("needs-fencing"): Only the fencing token stopped the harm. That is usual for
//     holder-paused, clock-jump and key-deleted.
//   - violated ("violated"): The library has broken a guarantee.
//   - not run ("not-run"): The scenario is not possible on these nodes, or the run was interrupted.
//   - inconclusive ("not-run", with "derailed" set to true): The scenario's steps never ran at the
//     planned moments, as happens on a busy machine.
package report

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/phrase"
)

// A Report is the result of one run.
type Report struct {
	Layer     string            `json:"layer"` // "embedded", "processes", "servers", "simulation"
	Seed      uint64            `json:"seed"`
	Seeds     int               `json:"seeds,omitempty"` // number of seeds, starting with Seed, that the report summarizes without a history; 0: one run
	Command   string            `json:"command"`         // repeats the run
	Version   map[string]string `json:"version"`         // of Go, Redis, go-redis, the machine
	Began     time.Time         `json:"began"`
	Nodes     []string          `json:"nodes"`
	Clients   []string          `json:"clients"`
	TTL       time.Duration     `json:"ttl"`
	Guard     time.Duration     `json:"guard"`
	Stopped   string            `json:"stopped,omitempty"` // why the run ended early
	Verdict   history.Verdict   `json:"verdict"`
	Matrix    *history.Matrix   `json:"matrix"`
	Unreached map[string]string `json:"unreached,omitempty"` // row name, or row/column, to the reason
	Counts    map[string]int    `json:"counts"`              // "acquired", "faults", ...
	Latency   []history.Latency `json:"latency"`
	History   *history.History  `json:"history"`

	// Asked has the kinds of faults that the run had to choose from. The text and the page name those that no
	// operation has met.
	Asked []history.Row `json:"asked,omitempty"`
	// Unchecked has the invariants that the run could not check, by their numbers, each with the reason.
	Unchecked map[string]string `json:"unchecked,omitempty"`

	// With TTL and Guard, the settings under which the conclusion holds.
	NodeTimeout   time.Duration `json:"nodeTimeout,omitempty"`
	MinReplicas   int           `json:"minReplicas,omitempty"`
	FailoverGuard time.Duration `json:"failoverGuard,omitempty"`
	KeyPrefix     string        `json:"keyPrefix,omitempty"`
	Departures    []string      `json:"departures,omitempty"` // the other settings that are not the library's defaults
	UsersTTL      bool          `json:"usersTTL,omitempty"`   // the user has chosen TTL, so that a remedy may name it

	// Of existing servers: [Sentinel], [Cluster] or "", and the most replicas that a master has.
	Topology string `json:"topology,omitempty"`
	Replicas int    `json:"replicas,omitempty"`

	// RestartLoses is what Locker.Check expects a restart of existing servers to lose: "nothing", "successes" of
	// Once, or "locks" too. It is "" if the persistence of a server is not known, or if only a replica lacks it.
	RestartLoses string `json:"restartLoses,omitempty"`

	// CannotConfirm means that MinReplicas would refuse locks on the existing servers, so it is no remedy there.
	CannotConfirm bool `json:"cannotConfirm,omitempty"`

	// NeededLeases is the least Counts["leases during faults"] of a conclusive run. That count has the leases that
	// were granted between the start of the first random fault and the end of the last. Counts["acquired"] also has
	// those before and after.
	NeededLeases int `json:"neededLeases,omitempty"`

	ClocksDiffer bool `json:"clocksDiffer,omitempty"` // those of the clients, during the random faults

	// Others are the further deployments that the run has tested. Their histories have only the faults. Their
	// violations are also in Verdict, and their doubts count for Conclusion. In a default run, the report itself is
	// that of the five nodes, and its scenario failover stands for the master with a replica.
	Others []Report `json:"others,omitempty"`

	// Scenarios ran before the random faults, on keys and proxies of their own. Their violations are in
	// Verdict; History, Matrix, Counts and Latency are those of the random faults alone.
	Scenarios     []Scenario `json:"scenarios,omitempty"`
	OnlyScenarios bool       `json:"onlyScenarios,omitempty"` // no random faults were asked for

	Findings []Finding `json:"findings,omitempty"` // of Locker.Check on existing servers, the worst first
	Doubts   []string  `json:"doubts,omitempty"`   // reasons for Inconclusive that the other fields do not show
}

// Values of Report.Topology.
const (
	Sentinel = "sentinel"
	Cluster  = "cluster"
)

// Deployment names the report's own nodes, as in "a quorum of 5".
func (r *Report) Deployment() string {
	name := "one Redis"
	switch {
	case r.Seeds > 0:
		return "one Redis and quorums"
	case r.Topology == Sentinel:
		name = "one master with Sentinel"
	case r.Topology == Cluster:
		name = "a Cluster"
	case len(r.Nodes) > 1:
		name = fmt.Sprintf("a quorum of %d", len(r.Nodes))
	}
	switch {
	case r.Replicas == 0:
		return name
	case r.Topology == Cluster || len(r.Nodes) > 1:
		return name + " with replicas"
	default:
		return name + " and " + phrase.Plural(r.Replicas, "replica")
	}
}

// OK reports whether no invariant was violated. That is also true of a run that tested nothing: see
// [Report.Conclusion].
func (r *Report) OK() bool { return len(r.Verdict.Violations) == 0 }

// WriteJSON writes the report as one line of JSON, which [Read] reads back unchanged. Durations are
// in nanoseconds, and the field "conclusion" has [Report.Conclusion]. Call it after the run,
// because it does not lock the history.
func (r *Report) WriteJSON(w io.Writer) error {
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false) // the output is not embedded in HTML
	return e.Encode(struct {
		Conclusion Conclusion `json:"conclusion"`
		*Report
	}{r.Conclusion(), r})
}

// Read reads a report that WriteJSON wrote. It returns an error if data follows the report.
func Read(from io.Reader) (*Report, error) {
	d := json.NewDecoder(from)
	r := new(Report)
	if err := d.Decode(r); err != nil {
		return nil, fmt.Errorf("chaos: reading a report: %w", err)
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("chaos: reading a report: unexpected data after it")
	}
	return r, nil
}
