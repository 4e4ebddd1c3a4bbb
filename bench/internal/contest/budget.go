package contest

import (
	"time"

	"github.com/lilith/distlock/bench/internal/server"
)

// A Budget determines how much is measured.
type Budget struct {
	Rounds   int           `json:"rounds"`
	Warmup   int           `json:"warmup"`   // acquire-release pairs before the first round
	Ops      int           `json:"ops"`      // operations in a turn, if they are counted
	Window   time.Duration `json:"window"`   // duration of a turn, if it is timed
	MaxTurn  time.Duration `json:"patience"` // ends a slow turn early, after at least one operation
	Sections int           `json:"sections"` // critical sections in a turn
	Locks    int           `json:"crowd"`    // number of held locks when memory is measured

	// Lease is the TTL of renewed leases, and how long they are held.
	Lease time.Duration `json:"lease,omitempty"`

	// Outage is how long nodes hang under a stream of calls. Such a turn may take that much beyond Limit.
	Outage time.Duration `json:"outage,omitempty"`

	// Deadline is that of each call under overload. Such a turn takes five times as long.
	Deadline time.Duration `json:"deadline,omitempty"`

	// Limit cancels the turn of a contestant that hangs, for instance because it waits for a lost
	// message.
	Limit time.Duration `json:"limit"`

	// SocketTimeout is the timeout of go-redis clients; 0 means their default of 5 s. Tests shorten
	// it.
	SocketTimeout time.Duration `json:"socketTimeout,omitempty"`

	// NoRecovery is only for tests, which cannot wait for the pause of each new server. See distlock.Config.
	NoRecovery bool `json:"-"`

	Seed uint64 `json:"seed"` // determines the order of the turns
}

// Budgets. Limit allows for redsync, which makes two consecutive requests of 5 s each to a hung
// node.
var (
	Full = Budget{
		Rounds: 13, Warmup: 100, Ops: 300, Window: 250 * time.Millisecond,
		MaxTurn: 3 * time.Second, Sections: 300, Locks: 10_000, Lease: 10 * time.Second, Limit: 30 * time.Second,
		Outage: 20 * time.Second, Deadline: time.Second,
	}
	Quick = Budget{
		Rounds: 3, Warmup: 20, Ops: 100, Window: 100 * time.Millisecond,
		MaxTurn: time.Second, Sections: 60, Locks: 1000, Lease: time.Second, Limit: 15 * time.Second,
		Outage: 2 * time.Second, Deadline: 200 * time.Millisecond,
	}
)

// Rounds returns the number of rounds of the workload.
func (w *Workload) Rounds(b Budget) int {
	heavy := max(1, w.Heavy)
	return max(1, (b.Rounds+heavy-1)/heavy)
}

// Typical durations outside the turns, for estimates.
const (
	toStart   = 50 * time.Millisecond  // for each server
	toPrepare = 150 * time.Millisecond // for each contestant: check of exclusion and warm-up
	toSettle  = 20 * time.Millisecond  // after each turn
)

// Estimate returns the approximate duration of Run, within a factor of two.
func (w *Workload) Estimate(b Budget) time.Duration {
	contestants := time.Duration(len(w.Contestants))
	turns := time.Duration(w.Rounds(b)*len(w.AllPhases())) * contestants
	turn := toSettle
	if w.Turn != nil {
		turn += w.Turn(b)
	}
	start := time.Duration(w.Nodes) * toStart
	if w.Nodes > 0 {
		start += server.PauseAge
	}
	return start + contestants*toPrepare + turns*turn
}

// Durations of a turn, by what limits it.

func counted(each time.Duration) func(Budget) time.Duration {
	return func(b Budget) time.Duration { return min(b.MaxTurn, time.Duration(b.Ops)*each) }
}

func sections(each time.Duration) func(Budget) time.Duration {
	return func(b Budget) time.Duration { return min(b.MaxTurn, time.Duration(b.Sections)*each) }
}

func timed(b Budget) time.Duration { return b.Window }

func perLock(each time.Duration) func(Budget) time.Duration {
	return func(b Budget) time.Duration { return time.Duration(b.Locks) * each }
}
