package history

import "fmt"

// A Row is a class of faults: a row of the fault matrix.
type Row uint8

// Rows of the fault matrix. Option --faults of "distlock chaos" uses the names that String returns.
const (
	NodeCrash       Row = iota // the process is killed and restarts with its data
	CrashMemoryLost            // the process is killed and restarts without data
	DelayedRestart             // the process is killed and restarts after longer than a lease
	OlderData                  // the process restarts with an older state of its data, or a replica that lags replaces it
	NodeFrozen                 // SIGSTOP: accepts connections and answers nothing
	SlowNode                   // replies are late
	Partition                  // no traffic between the clients and the node
	ReplyLost                  // the request is executed, the reply is lost
	ResetMidReply              // the connection is reset within the reply
	ClockForward               // the node's clock jumps ahead: keys expire early
	ClockBackward              // the node's clock jumps back: keys live longer
	ClockRate                  // the node's clock runs too fast or too slow
	ClientPause                // a client is paused and resumed
	HolderCrash                // a client is killed and releases nothing
	KeysLost                   // FLUSHALL, DEL by an operator, eviction
	ReadOnly                   // READONLY: the address belongs to a replica
	Loading                    // LOADING: the node reads its data
	OutOfMemory                // OOM: at maxmemory
	Misconf                    // MISCONF: snapshots fail
	NoScript                   // SCRIPT FLUSH
	WrongType                  // another program uses the key for another type
	AuthFailure                // NOAUTH, WRONGPASS, NOPERM
	TLSFailure                 // the node's certificate is refused
	HalfOpen                   // connections look established, but are dead
	numRows
)

// Traits are what plans, checks and reports know about the faults of a [Row].
type Traits struct {
	Name    string // in option --faults and in JSON
	Meaning string // what happens, for a report

	// ImitatedOn has the layers of a report on which the fault is not real, separated by spaces.
	// Imitation says what is done there instead.
	ImitatedOn, Imitation string

	OfClient    bool // it stops a client, and changes no node
	Instant     bool // it has no duration, and healing does not undo it
	Restarts    bool // the node has a new run_id afterwards
	CostsVotes  bool // the node may be unable to vote for as long as it lasts
	Delays      bool // a request may wait, and be executed when the fault ends
	MovesClock  bool // it changes the node's clock, and so the expiry of its keys
	MayLoseKeys bool // some of its forms take keys from the node
	Transient   bool // every program has to survive it, so chaos.StartNemesis injects it by default

	_ struct{}
}

var traits = [numRows]Traits{
	NodeCrash: {
		Name: "crash", Meaning: "killed, restarted with its data",
		Restarts: true, CostsVotes: true, Transient: true,
		ImitatedOn: "servers",
		Imitation:  "a proxy drops all connections; the server keeps running",
	},
	CrashMemoryLost: {
		Name: "memory-lost", Meaning: "killed, restarted without data",
		Restarts: true, CostsVotes: true, MayLoseKeys: true,
	},
	DelayedRestart: {
		Name: "delayed-restart", Meaning: "down for longer than a lease",
		Restarts: true, CostsVotes: true, MayLoseKeys: true,
		ImitatedOn: "servers",
		Imitation:  "a proxy drops all connections for longer than a lease; the server keeps running",
	},
	OlderData: {
		Name: "older-data", Meaning: "restarted with older data",
		Restarts: true, CostsVotes: true, MayLoseKeys: true,
	},
	NodeFrozen: {
		Name: "frozen", Meaning: "accepts connections, answers nothing",
		CostsVotes: true, Transient: true, Delays: true,
		ImitatedOn: "servers embedded",
		Imitation:  "a proxy holds back all traffic; the server keeps running",
	},
	SlowNode: {
		Name: "slow", Meaning: "replies are late",
		CostsVotes: true, Transient: true, Delays: true,
	},
	Partition: {
		Name: "partition", Meaning: "no traffic to or from the node",
		CostsVotes: true, Transient: true, Delays: true,
	},
	ReplyLost: {
		Name: "reply-lost", Meaning: "executed, but the reply is lost",
		Transient: true,
	},
	ResetMidReply: {
		Name: "reset-mid-reply", Meaning: "connection is reset within the reply",
		Transient: true,
	},
	ClockForward: {
		Name: "clock-forward", Meaning: "node's clock jumps ahead",
		MovesClock: true, MayLoseKeys: true, Instant: true,
		ImitatedOn: "servers processes",
		Imitation:  "keys are made to expire earlier; no clock is changed",
	},
	ClockBackward: {
		Name: "clock-backward", Meaning: "node's clock jumps back",
		MovesClock: true, Instant: true,
		ImitatedOn: "servers processes",
		Imitation:  "keys are made to expire later; no clock is changed",
	},
	ClockRate: {
		Name: "clock-rate", Meaning: "node's clock too fast or too slow",
		MovesClock: true,
		ImitatedOn: "servers processes",
		Imitation:  "the expiry of keys is shifted step by step; no clock is changed",
	},
	ClientPause: {
		Name: "client-pause", Meaning: "client is paused and resumed",
		Delays: true, OfClient: true,
		ImitatedOn: "servers embedded",
		Imitation:  "the client's work is blocked; the library's timers go on",
	},
	HolderCrash: {
		Name: "holder-crash", Meaning: "client is killed, releases nothing",
		OfClient:   true,
		ImitatedOn: "servers embedded",
		Imitation:  "the client's connections are closed, and it releases nothing",
	},
	KeysLost: {
		Name: "keys-lost", Meaning: "keys are deleted, as by an operator or by eviction",
		MayLoseKeys: true, Instant: true,
	},
	ReadOnly: {
		Name: "readonly", Meaning: "READONLY, a replica behind the address",
		CostsVotes: true, Transient: true,
		ImitatedOn: "servers embedded",
		Imitation:  "writes get the error READONLY; the server is no replica",
	},
	Loading: {
		Name: "loading", Meaning: "LOADING, the node reads its data",
		CostsVotes: true, Transient: true,
		ImitatedOn: "servers embedded processes",
		Imitation:  "a proxy answers LOADING",
	},
	OutOfMemory: {
		Name: "oom", Meaning: "OOM, at maxmemory",
		CostsVotes: true,
		ImitatedOn: "servers embedded",
		Imitation:  "writes get the error OOM, on existing servers even extensions and releases; no server is full",
	},
	Misconf: {
		Name: "misconf", Meaning: "MISCONF, snapshots fail",
		CostsVotes: true,
		ImitatedOn: "servers embedded",
		Imitation:  "writes get the error MISCONF; no snapshot fails",
	},
	NoScript: {
		Name: "noscript", Meaning: "script cache flushed",
		Transient: true, Instant: true,
		ImitatedOn: "servers",
		Imitation:  "a proxy answers NOSCRIPT; only --allow-destructive flushes the scripts",
	},
	WrongType: {
		Name: "wrongtype", Meaning: "key has another type",
		CostsVotes: true, MayLoseKeys: true,
	},
	AuthFailure: {
		Name: "auth", Meaning: "NOAUTH, NOPERM",
		CostsVotes: true,
		ImitatedOn: "servers embedded",
		Imitation:  "a proxy answers NOAUTH or NOPERM",
	},
	TLSFailure: {
		Name: "tls", Meaning: "the node's proxy shows a wrong certificate",
		CostsVotes: true,
	},
	HalfOpen: {
		Name: "half-open", Meaning: "connections look established, but are dead",
		CostsVotes: true, Transient: true, Delays: true,
	},
}

// Traits returns the traits of the row. Nothing is known of a row that a program has defined, so its
// faults may delay requests.
func (r Row) Traits() Traits {
	if r < numRows {
		return traits[r]
	}
	return Traits{Name: fmt.Sprintf("row(%d)", uint8(r)), Delays: true}
}

// Restarts reports whether a node has a new run_id after a fault of the row. Config.RestartGuard
// detects such faults. It misses FLUSHALL, evictions and deleted keys, and can miss a chaos.Failover.
func (r Row) Restarts() bool { return r.Traits().Restarts }

func (r Row) String() string { return r.Traits().Name }

// MarshalText returns the name of the row.
func (r Row) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText parses the name of a row.
func (r *Row) UnmarshalText(text []byte) error {
	for i := range traits {
		if traits[i].Name == string(text) {
			*r = Row(i)
			return nil
		}
	}
	var own uint8 // a row that the program defined, as String formats it
	if n, err := fmt.Sscanf(string(text), "row(%d)", &own); n == 1 && err == nil && Row(own) >= numRows {
		*r = Row(own)
		return nil
	}
	return fmt.Errorf("chaos: unknown fault %q", text)
}

// Rows returns all rows in their order.
func Rows() []Row {
	all := make([]Row, numRows)
	for i := range all {
		all[i] = Row(i)
	}
	return all
}
