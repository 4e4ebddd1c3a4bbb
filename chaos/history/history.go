package history

import (
	"context"
	"errors"
	"time"

	"github.com/lilith/distlock"
)

// An OpKind is the kind of an operation.
type OpKind string

// Kinds of operations.
const (
	OpAcquire OpKind = "acquire" // a whole acquisition, with its attempts and waits
	OpExtend  OpKind = "extend"  // an explicit extension
	OpRenew   OpKind = "renew"   // an automatic extension
	OpRelease OpKind = "release"
	OpDetach  OpKind = "detach" // Handle.Detach: the handle ends, and its key stays
	OpSignal  OpKind = "signal" // the lease's Done was closed, at End
	OpOpen    OpKind = "open"   // opens and reads the fenced resource
	OpWrite   OpKind = "write"  // writes to the fenced resource
	OpAdd     OpKind = "add"    // appends to the unfenced resource: a read, then a write
	OpOnce    OpKind = "once"   // a call of Locker.Once; it has the token of its run, if it ran
	OpRun     OpKind = "run"    // the function of Locker.Once or Locker.Lead
)

// An Outcome is how an operation ended.
type Outcome string

// Outcomes of operations. Operations of a killed client have the outcome Unknown.
const (
	Done        Outcome = "ok"          // success
	Held        Outcome = "held"        // another holder has the lock: distlock.ErrHeld
	Unavailable Outcome = "unavailable" // distlock.ErrUnavailable
	Rejected    Outcome = "rejected"    // distlock.ErrRejected
	Lost        Outcome = "lost"        // distlock.ErrLost
	Stale       Outcome = "stale"       // the resource refused the fencing token
	Ended       Outcome = "ended"       // the caller's context was cancelled, or a release cancelled the extension
	Failed      Outcome = "failed"      // any other error
	Unknown     Outcome = "unknown"     // the client was killed first, or the operation is in progress
)

// OutcomeOf returns the outcome for an error of the library.
func OutcomeOf(err error) Outcome {
	switch {
	case err == nil:
		return Done
	case errors.Is(err, distlock.ErrLost):
		return Lost
	case errors.Is(err, distlock.ErrRejected):
		return Rejected
	case errors.Is(err, distlock.ErrHeld):
		return Held
	case errors.Is(err, distlock.ErrUnavailable):
		return Unavailable
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return Ended
	default:
		return Failed
	}
}

// An Op is one operation of one client. Its times count from the start of the history, on one clock
// for all clients.
type Op struct {
	Client  string        `json:"client"`
	Worker  int           `json:"worker,omitempty"` // number of the worker, from 1, if several share the client's Locker
	Kind    OpKind        `json:"kind"`
	Key     string        `json:"key"`
	Start   time.Duration `json:"start"`
	End     time.Duration `json:"end"`
	Outcome Outcome       `json:"outcome"`

	// KeyPrefix is Config.KeyPrefix, if it is known. Equal keys under different prefixes are different locks.
	KeyPrefix string `json:"keyPrefix,omitempty"`

	Token    string        `json:"token,omitempty"`   // the lease's token
	Fencing  int64         `json:"fencing,omitempty"` // the fencing token
	Until    time.Duration `json:"until,omitempty"`   // acquire, extend, renew, signal: Handle.ValidUntil
	TTL      time.Duration `json:"ttl,omitempty"`
	Attempts int           `json:"attempts,omitempty"` // acquire
	Value    int64         `json:"value,omitempty"`    // open: the value read; write, add: the value written
	Period   time.Duration `json:"period,omitempty"`   // once, and the run that belongs to it
	Grace    time.Duration `json:"grace,omitempty"`    // acquire: of WithGrace, if it is known

	// Permit is Handle.Permit, in an acquisition and in the operations on the permit's resource.
	// Permits is the argument of WithPermits in an acquisition, or 0 if there was none or it is not
	// known.
	Permit  int `json:"permit,omitempty"`
	Permits int `json:"permits,omitempty"`

	Shared  bool `json:"shared,omitempty"`  // acquire: with WithShared
	Resumed bool `json:"resumed,omitempty"` // acquire: by Locker.Resume, so Token is not new
	Grouped bool `json:"grouped,omitempty"` // acquire: one key of Locker.AcquireAll or Locker.DoAll

	// Waited is set if an acquisition may have spent time on something else than its attempts: behind
	// another caller of its Locker, on another key, or after its last attempt.
	Waited bool `json:"waited,omitempty"`

	// Bound is the maximum duration of the operation; 0 means none. It is not checked if the client
	// was paused meanwhile.
	Bound time.Duration `json:"bound,omitempty"`
	Err   string        `json:"err,omitempty"`
}

// An Injection is one fault, from its injection until it was healed or ended in another way.
type Injection struct {
	Row    Row           `json:"row"`
	Fault  string        `json:"fault"`            // Fault.String
	Node   string        `json:"node,omitempty"`   // "" for a fault of a client or of several nodes
	Client string        `json:"client,omitempty"` // "" for a fault of nodes
	Nodes  []string      `json:"nodes,omitempty"`  // the nodes of a Wide fault
	Start  time.Duration `json:"start"`
	End    time.Duration `json:"end"`

	// Breaks is the assumption that the fault breaks, or "". While an assumption is broken, leases
	// may overlap, but fencing tokens still show which lease is newer, unless data is lost while clocks
	// are wrong.
	Breaks Assumption `json:"breaks,omitempty"`
	Err    string     `json:"err,omitempty"` // error of a failed injection

	// Changed has the nodes that a failed injection has changed, or may have. Without any, it did nothing.
	Changed []string `json:"changed,omitempty"`
	// Key is the only key that the fault has hit, by its name on the node, or "" for all keys.
	Key string `json:"key,omitempty"`
	// Applied is when a fault that takes keys or moves a clock in one step had done so. It is 0 for other faults.
	Applied time.Duration `json:"applied,omitempty"`
}

// A Vote is the answer of one node to one request. It shows on which nodes a holder had its key.
type Vote struct {
	Client  string        `json:"client"`
	Kind    OpKind        `json:"kind"` // OpAcquire, OpExtend or OpRelease
	Key     string        `json:"key"`
	Token   string        `json:"token"`
	Node    string        `json:"node"`
	Start   time.Duration `json:"start"` // of the request, or of the acquisition that it belongs to
	End     time.Duration `json:"end"`
	Outcome Outcome       `json:"outcome"` // Done, Held for a refusal, or Unavailable
}

// An Assumption is a condition that mutual exclusion by leases depends on.
type Assumption string

// Assumptions.
const (
	SoundClocks Assumption = "clocks" // no node's clock gains more on a holder's than DriftFactor allows
	KeptMemory  Assumption = "memory" // no node loses a lease and continues to vote
)

// A Sighting is a key that was left on a node after all clients had stopped.
type Sighting struct {
	Node  string        `json:"node"`
	Key   string        `json:"key"`
	Value string        `json:"value,omitempty"` // of a string key; of readers, their tokens
	TTL   time.Duration `json:"ttl"`             // negative: none
	At    time.Duration `json:"at"`
}

// A Level is a count, such as that of goroutines, that must return to its initial value.
type Level struct {
	What   string `json:"what"` // "goroutines", "connections to 127.0.0.1:4711"
	Before int    `json:"before"`
	After  int    `json:"after"`
}

// An Erasure is a lost update of an unfenced resource. Value is the lost value. By is the value of
// the write that overwrote it: its client read before Value was written, and wrote after it.
type Erasure struct {
	Key   string `json:"key"`
	Value int64  `json:"value"`
	By    int64  `json:"by"`
}

// A History has the recorded operations and faults, in the order in which they were recorded. Its
// zero value is empty.
type History struct {
	Ops        []Op          `json:"ops"`
	Injections []Injection   `json:"injections"`
	Sightings  []Sighting    `json:"sightings,omitempty"`
	Levels     []Level       `json:"levels,omitempty"`
	Erased     []Erasure     `json:"erased,omitempty"`  // Ledger.Erased of the unfenced resource
	Healed     time.Duration `json:"healed,omitempty"`  // when the last fault was healed
	Settled    time.Duration `json:"settled,omitempty"` // when the Sightings were taken
	Elapsed    time.Duration `json:"elapsed"`

	// Partial is set if keys may have holders that the history does not show, such as a success of
	// Once or a Locker without hooks. chaos.Check then accepts every ErrHeld. chaos.Recorder.Trace sets it.
	Partial bool `json:"partial,omitempty"`

	// Nodes has the sorted addresses of the nodes that each client has asked. chaos.Recorder.Trace sets it.
	Nodes map[string][]string `json:"nodes,omitempty"`

	// Used has the names of the nodes of a chaos.Cluster that each client was seen to use, by whatever address.
	// A client that is neither here nor in Nodes counts as a user of all nodes. So does one whose addresses
	// are not the names of the nodes in a chaos.World that the program implements.
	Used map[string][]string `json:"used,omitempty"`

	// Votes make the checks of overlaps and of ErrHeld sharper. A key has all of its votes, or none. The
	// report of chaos.Run keeps only those of keys with a violation.
	Votes []Vote `json:"votes,omitempty"`
}
