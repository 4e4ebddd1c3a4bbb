package main

import (
	"fmt"
	"strings"
	"time"
)

// noticeable is the shortest wait that a cell mentions. Shorter ones are a library's backoff, or a busy machine.
const noticeable = 2 * time.Second

// An outcome is what the users of a lock have seen in one trial.
type outcome struct {
	twoOwners     time.Duration // for which two processes worked under the lock
	staleWrite    bool          // the database has accepted a former holder's write
	workCancelled bool          // the holder was told to stop, although it could have kept the lock
	failedCall    bool          // a call for a free lock has failed
	falseError    bool          // a release has freed the lock, and yet failed
	noLock        time.Duration // for which a lock that was free, or had no live holder, could not be had
	toStop        time.Duration // from telling a holder to stop until the next holder began

	// Only the rows on availability count calls and leases.
	failedCalls, lostLeases share
}

// A share says how many of some calls or leases were harmed.
type share struct{ harmed, of int }

func (s share) String() string { return fmt.Sprintf("%d of %d", s.harmed, s.of) }

// String returns the text of a cell. What breaks mutual exclusion is bold.
func (o outcome) String() string {
	var seen []string
	add := func(happened bool, text string) {
		if happened {
			seen = append(seen, text)
		}
	}
	add(o.twoOwners > 0, "**two holders for "+seconds(o.twoOwners)+"**")
	add(o.staleWrite, "**stale write**")
	add(o.workCancelled, "work cancelled")
	add(o.failedCall, "failed call")
	add(o.falseError, "false error")
	add(o.noLock >= noticeable, "blocked for "+seconds(o.noLock))
	add(o.toStop > 0, "told to stop "+seconds(o.toStop)+" ahead")
	add(o.failedCalls.of > 0, o.failedCalls.String()+" calls failed")
	add(o.lostLeases.of > 0, o.lostLeases.String()+" leases lost")
	add(len(seen) == 0, "no harm")
	return strings.Join(seen, ", ")
}

func seconds(d time.Duration) string {
	if d < time.Second {
		return fmt.Sprintf("%.1f s", max(d.Seconds(), 0.1))
	}
	return fmt.Sprintf("%.0f s", d.Seconds())
}
