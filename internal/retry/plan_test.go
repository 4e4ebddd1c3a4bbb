package retry_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/retry"
)

const (
	called      = clock.Instant(time.Hour)
	nodeTimeout = 200 * ms
)

func after(d time.Duration) clock.Instant { return called.Add(d) }

// A fact changes the Facts of a call. Each row of the table below lists some, in the order in which they happen.
type fact func(*retry.Facts)

// factsOf begins with a call of Acquire that has just been made, with an empty Config. Jitter is 0 unless a fact sets it.
func factsOf(facts ...fact) *retry.Facts {
	f := &retry.Facts{
		Policy: retry.Policy{Backoff: retry.Backoff{First: 100 * ms, Max: 2 * time.Second}, Notifications: retry.OfEachRelease},
		Limit:  retry.Limit{Retries: 3, Until: retry.Never, Deadline: retry.Never, NodeTimeout: nodeTimeout, MaxHang: 5 * time.Second},
		Now:    called, Called: called,
	}
	for _, change := range facts {
		change(f)
	}
	return f
}

func waits(d time.Duration) fact {
	return func(f *retry.Facts) {
		f.Retries, f.Until, f.Deadline, f.MaxHang = retry.Unlimited, after(d), after(d), retry.Forever
	}
}

func at(d time.Duration) fact { return func(f *retry.Facts) { f.Now = after(d) } }

func in(place retry.Place) fact {
	return func(f *retry.Facts) {
		f.Previous, f.Queue = retry.Joining, retry.Queue{Place: place, IsAlone: place == retry.Head, BudgetStart: called}
	}
}

// fails records n attempts that begin now, and of which each takes the given time.
func fails(n int, a retry.Attempt, takes time.Duration) fact {
	return func(f *retry.Facts) {
		for range n {
			a.Start, a.End = f.Now, f.Now.Add(takes)
			f.Record(a, nodeTimeout)
			f.Now = a.End
		}
	}
}

// shared lets the head of the queue have failed once.
func shared(cause retry.Cause) fact {
	return func(f *retry.Facts) { f.Queue.Attempts, f.Queue.Cause = 1, cause }
}

func TestThePlanOfACall(t *testing.T) {
	var (
		held     = retry.Attempt{Cause: retry.Held}
		split    = retry.Attempt{Cause: retry.Split, Jitter: mostJitter}
		timedOut = retry.Attempt{Cause: retry.Unanswered, TimedOut: true}
		refused  = retry.Attempt{Cause: retry.Unanswered}
		handOver = retry.Attempt{Cause: retry.Unanswered, Unrequested: true}
		guarded  = retry.Attempt{Cause: retry.Unanswered, InGuard: true, Remaining: time.Minute}
		jittered = retry.Attempt{Cause: retry.Held, Jitter: mostJitter}
		foreign  = retry.Attempt{Cause: retry.Held, HolderWontNotify: true}
		readers  = retry.Attempt{Cause: retry.Held, MetReaders: true}
		expiring = retry.Attempt{Cause: retry.Held, Remaining: 20 * ms}

		head, follower, long = in(retry.Head), in(retry.Follower), waits(time.Hour)

		cancelled  fact = func(f *retry.Facts) { f.IsCancelled = true }
		stopped    fact = func(f *retry.Facts) { f.IsStopped = true }
		noRetries  fact = func(f *retry.Facts) { f.Retries = 0 }
		lastTry    fact = func(f *retry.Facts) { f.Previous = retry.LastTry }
		noWakeups  fact = func(f *retry.Facts) { f.Notifications = retry.OfNoRelease }
		mayBeWoken fact = func(f *retry.Facts) { f.Notifications = retry.OfSomeReleases }
		ownMax     fact = func(f *retry.Facts) { f.MaxRetryDelayIsSet = true }
		announces  fact = func(f *retry.Facts) { f.Announces = true }
		followed   fact = func(f *retry.Facts) { f.Queue.IsAlone = false }
		newcomer   fact = func(f *retry.Facts) { f.Queue.NewcomerFailures = 2 }
		crowded    fact = func(f *retry.Facts) { f.Queue.SkipsLastTry = true }
		busy       fact = func(f *retry.Facts) { f.Queue.Busy = time.Hour }
		inFlight   fact = func(f *retry.Facts) { f.Queue.AskedAt = after(600 * ms) }
		inOutage   fact = func(f *retry.Facts) { f.AdoptHang(called, called) }
	)
	type facts = []fact
	for name, c := range map[string]struct {
		facts           facts
		state           retry.State
		delay, fallback time.Duration
	}{
		"a new call joins the queue":      {nil, retry.Joining, 0, 0},
		"a call without retries does not": {facts{noRetries}, retry.LastTry, 0, 0},
		"a cancelled call gives up":       {facts{head, fails(1, held, 0), cancelled}, retry.Cancelled, 0, 0},
		"so does one that is stopped":     {facts{head, fails(1, held, 0), stopped}, retry.Stopped, 0, 0},

		"the backoff doubles":                      {facts{head, fails(3, held, 0)}, retry.BackingOff, 400 * ms, 0},
		"jitter can halve it":                      {facts{head, fails(3, jittered, 0)}, retry.BackingOff, 200 * ms, 0},
		"it ends just after the owner's lease":     {facts{head, fails(3, expiring, 0)}, retry.BackingOff, 21 * ms, 0},
		"it ends with the wait":                    {facts{waits(time.Second), ownMax, head, fails(9, held, 0)}, retry.BackingOff, time.Second, 0},
		"it ends before the announcement":          {facts{long, ownMax, head, fails(9, readers, 0), announces}, retry.BackingOff, 500 * ms, 0},
		"it is no longer than that of a newcomer":  {facts{long, ownMax, head, fails(9, held, 0), newcomer}, retry.BackingOff, 200 * ms, 0},
		"the retries end a call outside the queue": {facts{in(retry.Outside), fails(4, held, 0)}, retry.Exhausted, 0, 0},
		"and a lone head after half of its budget": {facts{head, at(350 * ms), fails(4, held, 0)}, retry.Exhausted, 0, 0},
		"but not after attempts that came early":   {facts{head, at(349 * ms), fails(4, held, 0)}, retry.BackingOff, 351 * ms, 0},
		"a head with followers uses all of it":     {facts{head, followed, at(600 * ms), fails(4, held, 0)}, retry.BackingOff, 100 * ms, 0},

		"a split vote is repeated soon":      {facts{head, fails(1, split, 5*ms)}, retry.SplitVote, 20 * ms, 0},
		"but within the tiebreak":            {facts{head, fails(30, split, 5*ms)}, retry.SplitVote, 49 * ms, 0},
		"after the tiebreak it is a refusal": {facts{head, fails(1, split, nodeTimeout)}, retry.BackingOff, 50 * ms, 0},
		"a last try is repeated if it split": {facts{lastTry, fails(1, split, 5*ms)}, retry.Runoff, 20 * ms, 0},
		"and otherwise ends the call":        {facts{lastTry, fails(1, held, 0)}, retry.Exhausted, 0, 0},

		"a long wait relies on a notification":   {facts{long, head, fails(1, held, 0)}, retry.AwaitingRelease, 900 * ms, 100 * ms},
		"one with under a second also asks soon": {facts{waits(999 * ms), head, fails(1, held, 0)}, retry.AwaitingRelease, 100 * ms, 0},
		"so does one that may not be woken":      {facts{long, mayBeWoken, head, fails(1, held, 0)}, retry.AwaitingRelease, 100 * ms, 0},
		"so does a writer behind readers":        {facts{long, head, fails(1, readers, 0)}, retry.AwaitingRelease, 100 * ms, 0},
		"a young waiter has all the jitter":      {facts{long, head, fails(9, jittered, 0)}, retry.AwaitingRelease, 450 * ms, 0},
		"a standby has little":                   {facts{long, head, at(time.Minute), fails(9, jittered, 0)}, retry.AwaitingRelease, 843750 * time.Microsecond, 0},

		"a waiter without notifications polls": {facts{long, noWakeups, head, fails(9, held, 0)}, retry.Polling, 120 * ms, 0},
		"so does one behind another library":   {facts{long, head, fails(9, foreign, 0)}, retry.Polling, 120 * ms, 0},
		"unless MaxRetryDelay is set":          {facts{long, ownMax, head, fails(9, foreign, 0)}, retry.BackingOff, 2 * time.Second, 0},
		"polls go on for the whole budget":     {facts{head, at(600 * ms), fails(9, foreign, 0)}, retry.Polling, 100 * ms, 0},

		"an outage has the backoff":              {facts{head, fails(2, refused, 0)}, retry.Outage, 200 * ms, 0},
		"a long wait notices its end soon":       {facts{long, head, fails(9, refused, 0)}, retry.Outage, 900 * ms, 0},
		"errors use up the retries":              {facts{head, at(time.Second), fails(4, refused, 0)}, retry.Exhausted, 0, 0},
		"timeouts use up the patience":           {facts{head, fails(1, timedOut, 5*time.Second)}, retry.LastTry, 0, 0},
		"but not that of a long wait":            {facts{long, head, fails(1, timedOut, 5*time.Second)}, retry.Outage, 100 * ms, 0},
		"a long wait sleeps during a guard":      {facts{long, head, fails(1, guarded, 0)}, retry.Guard, 1700 * ms, 0},
		"a call with counted retries does not":   {facts{head, fails(1, guarded, 0)}, retry.Outage, 100 * ms, 0},
		"a failed hand-over is repeated at once": {facts{head, fails(1, handOver, 0)}, retry.Outage, 0, 0},
		"a hand-over that hangs ends in a try":   {facts{in(retry.Left)}, retry.LastTry, 0, 0},
		"a wait ends with a try":                 {facts{waits(ms), head, fails(1, held, ms)}, retry.LastTry, 0, 0},
		"unless its attempt began at the end":    {facts{waits(ms), head, at(ms), fails(1, held, ms)}, retry.Exhausted, 0, 0},
		"or has waited for an answer until then": {facts{waits(ms), head, fails(1, timedOut, ms)}, retry.Exhausted, 0, 0},

		"a follower waits as long as its backoffs":   {facts{follower}, retry.Following, 700 * ms, 0},
		"and as long as its own attempts can take":   {facts{follower, busy}, retry.Following, 2300 * ms, 0},
		"and then takes the result of the head":      {facts{follower, shared(retry.Held), at(700 * ms)}, retry.Exhausted, 0, 0},
		"it stays until there is a result":           {facts{follower, at(700 * ms)}, retry.Following, 100 * ms, 0},
		"and for an attempt that began in time":      {facts{follower, shared(retry.Held), inFlight, at(700 * ms)}, retry.Following, 100 * ms, 0},
		"but no longer than it bears an outage":      {facts{follower, inOutage, at(4990 * ms)}, retry.Following, 10 * ms, 0},
		"it asks itself if the head got no answer":   {facts{follower, shared(retry.Unanswered), at(700 * ms)}, retry.LastTry, 0, 0},
		"or if the head has yielded":                 {facts{follower, shared(retry.Yielded), at(700 * ms)}, retry.LastTry, 0, 0},
		"or at the end of its wait":                  {facts{waits(ms), follower, shared(retry.Held), at(ms)}, retry.LastTry, 0, 0},
		"unless many waits end with the same result": {facts{waits(ms), follower, shared(retry.Held), at(ms), crowded}, retry.Exhausted, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, retry.Plan{State: c.state, Delay: c.delay, BackupDelay: c.fallback}, retry.Next(factsOf(c.facts...)))
		})
	}
}
