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

// A guard implements Config.RestartGuard for one node. The node's grants count only once the same server
// process, identified by its run_id, has run for the length of the guard. All leases that a restart has
// lost have expired by then. There are two ways to know that so much time has passed:
//
//   - The server's own uptime, which is wall-clock time and runs up to a second ahead. It counts only
//     for the first run_id that this process meets, of which nothing else is known.
//   - This process's clock, from the first answer with that run_id. It alone counts once the run_id has
//     changed, because a server whose clock has jumped forward looks older than it is. It also ends the
//     abstention of a server that looks too new because its clock has jumped back.
type guard struct {
	mu      sync.Mutex
	run     string        // the run_id seen last
	since   time.Time     // when its first answer came
	first   bool          // no other run_id was seen before it
	trusted time.Duration // the longest guard under which it may vote
}

// args returns the acquire script's two arguments for a guard of the given length: a run_id that may
// grant the lock or scripts.None, and the uptime in seconds from which any server may or scripts.Never.
func (g *guard) args(length time.Duration) (known, uptime string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.run != "" && time.Since(g.since) >= length {
		g.trusted = max(g.trusted, length)
	}
	known, uptime = scripts.None, scripts.Never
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
	return int64(math.Ceil((length + recovery.AgeUncertainty).Seconds()))
}

// check records the run_id in answer, which is the grant or the abstention r of an acquire script. If the
// guard is not over for that run_id, it makes r an abstention that says when the node votes again.
func (g *guard) check(r *Reply, answer []any, length time.Duration) {
	run, uptime := scripts.Text(answer, 2), scripts.Number(answer, 3)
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
