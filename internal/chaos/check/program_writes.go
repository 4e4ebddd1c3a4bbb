package check

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/chaos/phrase"
)

// This file judges the writes of chaos.Recorder.Write.
//
// The library renews the lease of a worker that waits in Write, so a delay alone would never make a
// write stale. The nemesis therefore pauses the worker's client for one TTL. It finds that client
// by the tokens on the connections of Cluster.Dial, and cuts off all nodes if there is none. It
// lets the write go when a later holder has written, or after three TTLs plus the time that the
// work needs to reach that write. The trials take the writes of a lease in turn, beginning with the
// last, because each has a check of its own.
//
// A write is stale if a later holder's write with the same number in its lease had returned nil
// before it began. Comparing it with any write would fail a transfer whose two rows have a fence
// each.
//
// A pause within one process only holds back requests. Stopping the work at Section instead would
// make a correct worker overlap its successor. Nor could it tell work that ignores its context from
// a short step that cannot be interrupted.

// A Grant is the lease of a write. Its zero value means that the lease is shared or unknown.
type Grant struct {
	Token   string
	Fencing int64 // 0 without fencing
	Permit  int
	Order   int // in which the leases were recorded, from 1
	At      time.Duration
}

// Follows reports whether g is a later lease than other. The fencing tokens decide if there are any, because a
// hook that runs late can record a lease after its successor.
func (g Grant) Follows(other Grant) bool {
	if g.Fencing > 0 && other.Fencing > 0 {
		return g.Fencing > other.Fencing
	}
	return other.Order > 0 && g.Order > other.Order
}

// A Write is one call of chaos.Recorder.Write.
type Write struct {
	Client, Key string
	Lease       Grant
	Step        int           // 1 for the first write under its lease, or under the leases of its group; 0 without a lease
	HasHandle   bool          // distlock.FromContext found a handle in its context
	HeldSince   time.Duration // 0 if it was not held back
	At          time.Duration // when it returned
	Took        time.Duration // without the time for which it was held back
	Err         error
}

// A staleWrite was made after a later holder had written.
type staleWrite struct{ stale, newer Write }

// Writes sums up the writes of a program.
type Writes struct {
	Steps int // the largest Step so far

	count, accepted int
	durations       [timedSteps]durationSum // by Step; the last has all further ones
	lastFailure     Write
	staleAccepted   []staleWrite
	refusedSteps    []int // of each stale write that the data has refused
	lastRefusal     error
	lastAbort       error // of a stale write that was held back, and then did not reach the data
}

const timedSteps = 8

type durationSum struct {
	count int
	took  time.Duration
}

func (all *Writes) durationOf(step int) *durationSum { return &all.durations[min(step, timedSteps-1)] }

// Add counts w. newest is the write of the latest holder that had made the same step when w was made.
func (all *Writes) Add(w, newest Write) {
	step := all.durationOf(w.Step)
	all.count, step.count, step.took = all.count+1, step.count+1, step.took+w.Took
	if w.Err == nil {
		all.accepted++
	} else {
		all.lastFailure = w
	}
	switch {
	case !newest.Lease.Follows(w.Lease):
	case w.Err == nil:
		all.staleAccepted = append(all.staleAccepted, staleWrite{w, newest})
	case w.HeldSince == 0: // Its context may have ended, so its error shows nothing.
	case isAbort(w.Err):
		all.lastAbort = w.Err
	default:
		all.refusedSteps, all.lastRefusal = append(all.refusedSteps, w.Step), w.Err
	}
}

// isAbort reports whether a write has failed before the data could judge it. A check of the context or of the lease
// is no fence, because a pause can follow that check.
func isAbort(err error) bool {
	_, isOfNetwork := errors.AsType[net.Error](err) // also context.DeadlineExceeded
	return isOfNetwork || slices.ContainsFunc([]error{context.Canceled, distlock.ErrLost, sql.ErrTxDone}, func(cause error) bool {
		return errors.Is(err, cause) || strings.Contains(err.Error(), cause.Error()) // Many programs wrap with %v.
	})
}

// A Delay is a time in which a client waited for a write.
type Delay struct {
	Client     string
	Start, End time.Duration // End is Forever while the write waits
	Next       int           // as in a Section that ends at Start

	// StalledStep is 0 if the nemesis held the write back. Otherwise it is the Step of a write that was under way when
	// its context ended.
	StalledStep int
}

// excuseDelays ends the sections of a client where its write was held back. The work could not stop while it waited, and
// the pause has cost the client all of its leases. A section that begins just after the write still belongs to that work,
// unless the client has taken the lock again.
//
// A busy machine can delay a write in the same way, and no context stops that. But a step that is slow as a rule contains
// the work itself, which has to stop.
//
// So a write that stalls in the database while its context is cancelled is excused only if such
// writes take less than a quarter of a TTL on average.
func (v *verifier) excuseDelays(delays []Delay) {
	for _, d := range delays {
		step := v.writes.durationOf(d.StalledStep)
		if d.StalledStep > 0 && step.took >= time.Duration(step.count)*v.firstTTL/4 {
			continue
		}
		for i := range v.sections {
			s := &v.sections[i]
			switch {
			case s.Client != d.Client:
			case i < d.Next:
				s.End, s.Next = min(s.End, d.Start), min(s.Next, d.Next)
			case s.Start-verifySlack <= d.End:
				l := v.lastLease(*s, s.Start)
				s.isExcused = s.isExcused || l == nil || l.acquire.End <= d.Start
			}
		}
	}
}

const (
	whereTheTokenIs = "take the token from the context that Do, Once or Lead passes to the work: " +
		"distlock.FromContext gives the token 0 for the outer context"
	useTheFence = "make that write check the fencing token, and return an error if the data has seen a larger one, " +
		"as docs/fencing.md shows"
)

// brokenFences describes the stale writes that the data has accepted, or that it has accepted no write at all.
func (v *verifier) brokenFences() []string {
	if w := v.writes; v.seed != "" && w.count > 0 && w.accepted == 0 {
		return []string{fmt.Sprintf("no write succeeded: the last of %d, by %q, failed with: %s"+
			"\n  fix, if the fence has refused the token 0: %s",
			w.count, w.lastFailure.Client, describeError(w.lastFailure.Err), v.tokenRemedy(w.lastFailure))}
	}
	found := v.writes.staleAccepted
	if len(found) == 0 {
		return nil
	}
	stale, newer := found[0].stale, found[0].newer
	text := fmt.Sprintf("the data of %q has no working fence: it accepted %s", stale.Key, phrase.Plural(len(found), "stale write"))
	text += fmt.Sprintf("\n  %q wrote at %v, under a lease with the fencing token %d", newer.Client, phrase.Time(newer.At), newer.Lease.Fencing)
	text += fmt.Sprintf("\n  %q wrote at %v, under an earlier lease with the token %d", stale.Client, phrase.Time(stale.At), stale.Lease.Fencing)
	text += fmt.Sprintf("\n  that was write %d under its lease", stale.Step)
	if stale.HeldSince > 0 {
		text += fmt.Sprintf(", and the test had held it back since %v, as a pause would", phrase.Time(stale.HeldSince))
	}
	return []string{text + "\n  fix: " + useTheFence + "\n  if the write has that check, its token may have been 0: " + v.tokenRemedy(stale)}
}

// tokenRemedy says why the fencing token of w may have been 0.
func (v *verifier) tokenRemedy(w Write) string {
	switch {
	case v.l.Unfenced:
		return "leave out Config.NoFencing, with which every token is 0"
	case !w.HasHandle:
		return whereTheTokenIs + ", and Write has got such a context"
	}
	return whereTheTokenIs
}

// describeFencing says in one sentence what a test that has passed shows about fencing.
func (v *verifier) describeFencing() string {
	const untested = "fencing was not tested, because "
	w := v.writes
	tried := slices.Compact(slices.Sorted(slices.Values(w.refusedSteps)))
	switch {
	case w.lastAbort != nil && len(tried) < w.Steps:
		return untested + "a stale write failed before it reached the data, with: " + describeError(w.lastAbort) +
			"; let it use only the context that Write passes to it, and make the data check the token"
	case len(tried) > 0:
		text := fmt.Sprintf("the data refused %s, the last with: %s", phrase.Plural(len(w.refusedSteps), "stale write"), describeError(w.lastRefusal))
		if len(tried) == w.Steps {
			return "fencing works: " + text
		}
		return fmt.Sprintf("fencing was tested only in part: the work makes up to %d writes under a lease, and only these were tried: %s. "+
			"For the others, run the test longer, with work for all workers until it ends. So far, %s", w.Steps, listNumbers(tried), text)
	case w.count == 0:
		return untested + "the program never called Recorder.Write"
	case w.Steps == 0:
		return untested + "no call of Recorder.Write had the key of an exclusive lease"
	case !slices.ContainsFunc(v.delays, func(d Delay) bool { return d.End != Forever && d.StalledStep == 0 }):
		return untested + "no write was held back: run StartNemesis for twenty TTLs, with its default faults or with client-pause"
	}
	return untested + "no later holder wrote while a write was held back: run several workers on one key for twenty TTLs"
}

func listNumbers(numbers []int) string {
	var words []string
	for _, n := range numbers {
		words = append(words, strconv.Itoa(n))
	}
	return phrase.Truncate(strings.Join(words, ", "), textWidth/2)
}

func describeError(err error) string {
	return phrase.Truncate(phrase.Printable(err.Error()), textWidth)
}
