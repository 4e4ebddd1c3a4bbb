package node

import (
	"fmt"
	"math"
	"strconv"
	"sync"
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/recovery"
	"github.com/lilith/distlock/internal/scripts"
)

// A guard knows whether a node may have forgotten leases: whether it has been the same process, with
// the same run_id, for long enough. There are two pieces of evidence:
//
//   - The node's own uptime. It is wall-clock time and runs up to a second ahead. It counts for the
//     first run_id that this process meets, of which nothing else is known.
//   - This process's clock, which has watched a run_id since its first answer. It alone counts for a
//     run_id that has changed: a node's clock that jumped forward makes a fresh node look old. It also
//     ends the abstention of a node that looks young because its clock jumped back.
type guard struct {
	mu      sync.Mutex
	run     string        // the run_id seen last
	since   time.Time     // when its first answer came
	first   bool          // no other run_id was seen before it
	trusted time.Duration // the longest guard under which it may vote
}

// args returns the acquire script's two arguments for the guard.
func (g *guard) args(length time.Duration) (known, uptime string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.run != "" && time.Since(g.since) >= length {
		g.trusted = max(g.trusted, length)
	}
	known, uptime = scripts.None, scripts.None
	if g.trusted >= length {
		known = g.run
	} else if g.run == "" || g.first {
		uptime = strconv.FormatInt(uptimeFor(length), 10)
	}
	return known, uptime
}

// uptimeFor is the uptime that a node must report to have been up for length. It rounds up, and adds
// the second by which the uptime may run ahead: a node that votes too late is safe.
func uptimeFor(length time.Duration) int64 {
	return int64(math.Ceil((length + recovery.AgeError).Seconds()))
}

// check records what an acquire script said about its node, and completes r.
func (g *guard) check(r *Reply, answer []any, length time.Duration) {
	runIndex := 1 // where the run_id stands
	switch r.Outcome {
	case backend.Granted:
		runIndex = 2
	case backend.Abstained:
	default:
		return // a refusal counts whatever the node has forgotten
	}
	run, _ := scripts.At[string](answer, runIndex)
	uptime, _ := scripts.At[int64](answer, runIndex+1)
	granted := r.Outcome == backend.Granted

	g.mu.Lock()
	defer g.mu.Unlock()
	if run != g.run {
		g.first = g.run == ""
		g.run, g.since, g.trusted = run, time.Now(), 0
	}
	if granted && g.first {
		g.trusted = max(g.trusted, length)
	}
	if g.trusted >= length {
		return
	}
	if granted {
		// The script has trusted the uptime, but this process has since seen a restart. Count an abstention.
		r.Outcome, r.MaySet = backend.Abstained, true
	}
	wait := length - time.Since(g.since)
	if g.first {
		wait = min(wait, time.Duration(uptimeFor(length)-uptime)*time.Second)
	}
	r.VotesIn = max(wait, 0)
	r.Err = fmt.Errorf("restart guard of %v: the server may have lost locks in a restart (run_id %.8s, uptime %ds); "+
		"it grants locks again in %v", length, run, uptime, r.VotesIn.Round(time.Millisecond))
}
