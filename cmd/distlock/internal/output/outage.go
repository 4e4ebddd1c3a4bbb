package output

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/lilith/distlock"
)

// An outage collects the votes of failed attempts.
type outage struct {
	say func(text string)

	mu    sync.Mutex
	votes map[string]distlock.Vote // the last answer of each server
	since time.Time                // end of the first of the failed attempts in a row
	said  bool
}

// outageAfter is how long attempts must have failed before an outage is reported.
const outageAfter = 10 * time.Second

// ReportOutage returns hooks that say once why a run that waits cannot get the lock. Otherwise a
// wrong address would look like a lock that another machine has.
func ReportOutage(say func(text string)) *distlock.Trace {
	o := &outage{say: say, votes: make(map[string]distlock.Vote)}
	return &distlock.Trace{Vote: o.onVote, Attempt: o.onAttempt}
}

func (o *outage) onVote(e distlock.Event) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if e.Op == "acquire" {
		o.votes[e.Vote.Node] = e.Vote
	}
}

func (o *outage) onAttempt(e distlock.Event) {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case !errors.Is(e.Err, distlock.ErrUnavailable):
		o.since = time.Time{}
	case o.since.IsZero():
		o.since = time.Now()
	case !o.said && time.Since(o.since) >= outageAfter && e.Context.Err() == nil:
		o.said = true
		votes := slices.SortedFunc(maps.Values(o.votes), func(a, b distlock.Vote) int { return cmp.Compare(a.Node, b.Node) })
		why := "too few servers can grant the lock"
		if len(votes) == 1 {
			why = "the server cannot grant the lock"
		}
		o.say("still waiting, because " + why + FailedVotes(votes))
	}
}
