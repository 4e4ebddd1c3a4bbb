package history

import "time"

// A Violation is an invariant that did not hold.
type Violation struct {
	Invariant string        `json:"invariant"` // its number in design/chaos.md, such as "I1"
	Text      string        `json:"text"`      // what happened, with names and times
	At        time.Duration `json:"at"`
	Clients   []string      `json:"clients,omitempty"`
	Key       string        `json:"key,omitempty"`

	// Scenario is the name of the scenario that found it, or "" for the random faults. At then counts
	// from the start of that scenario, and the history does not show it.
	Scenario string `json:"scenario,omitempty"`

	// Deployment is not "" if it was found on one of a report's other deployments. The history does not show it.
	Deployment string `json:"deployment,omitempty"`
}

// A Demonstration is an anomaly that leases cannot prevent. It occurred while an assumption was
// broken. It says whether the fencing token protected the resource.
type Demonstration struct {
	Assumption Assumption    `json:"assumption,omitempty"` // "": a holder wrote after its lease
	Text       string        `json:"text"`
	At         time.Duration `json:"at"`
}

// A Verdict is the result of chaos.Check.
type Verdict struct {
	Violations     []Violation     `json:"violations"`
	Demonstrations []Demonstration `json:"demonstrations"`
	Overlaps       int             `json:"overlaps"`    // overlapping windows while an assumption was broken
	StaleWrites    int             `json:"staleWrites"` // stale writes that the resource refused
	LostUpdates    int             `json:"lostUpdates"` // lost updates of the unfenced resource

	// JudgedRefusals is the number of results ErrHeld that no fault had to excuse: the check has found a
	// holder who may have had the key, or has reported a violation.
	JudgedRefusals int `json:"judgedRefusals,omitempty"`
}

// Latency has the durations of the operations of one kind, either with or without a fault.
type Latency struct {
	Kind   OpKind        `json:"kind"`
	Faulty bool          `json:"faulty"` // during a fault
	Count  int           `json:"count"`
	P50    time.Duration `json:"p50"`
	P90    time.Duration `json:"p90"`
	P99    time.Duration `json:"p99"`
	Max    time.Duration `json:"max"`
}
