package output_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/output"
)

// waitFor makes an attempt that fails with err each second, for an hour, and returns the messages.
func waitFor(t *testing.T, period time.Duration, err error, st distlock.Status) (said []string) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		inspect := func(context.Context, string) (distlock.Status, error) { return st, nil }
		hook := output.ReportLongWait(period, inspect, func(text string) { said = append(said, text) })
		for range 3600 {
			hook(distlock.Event{Context: t.Context(), Key: "job", Err: err})
			time.Sleep(time.Second)
		}
	})
	return said
}

func TestAWaitIsLongAfterThePeriodAndTenSeconds(t *testing.T) {
	held := distlock.Status{Locked: true, Owner: "web-7"}
	for period, text := range map[time.Duration]string{time.Second: "after 11s,", time.Minute: "after 1m1s,"} {
		said := waitFor(t, period, distlock.ErrHeld, held)
		require.Len(t, said, 1)
		require.Contains(t, said[0], text)
	}
	require.Empty(t, waitFor(t, time.Hour, distlock.ErrHeld, held))
}

func TestALongWaitNamesTheHolder(t *testing.T) {
	const id = "22a0bd00-0406-4bd1-a50e-989b2375f64d"
	for text, st := range map[string]distlock.Status{
		"web-7\n": {Owner: "web-7", Token: "web-7/" + id},
		"a holder without a name, with the token " + id: {Token: id},
		"2 readers":                          {Readers: 2},
		"another program":                    {Token: "x", Remaining: time.Hour},
		"another program, and never expires": {Token: "x"},
	} {
		st.Locked = true
		said := waitFor(t, time.Minute, distlock.ErrHeld, st)
		require.Len(t, said, 1)
		require.Contains(t, said[0], "job is held by "+text)
	}
}

func TestAWaitWithoutARunningHolderIsNotReportedAsLong(t *testing.T) {
	require.Empty(t, waitFor(t, time.Minute, distlock.ErrHeld, distlock.Status{}))
	require.Empty(t, waitFor(t, time.Minute, distlock.ErrHeld, distlock.Status{Locked: true, Completed: true}))
	require.Empty(t, waitFor(t, time.Minute, distlock.ErrUnavailable, distlock.Status{Locked: true}))
	require.Empty(t, waitFor(t, time.Minute, nil, distlock.Status{Locked: true}))
}

func TestALongWaitIsReportedIfNoOwnerHasAMajority(t *testing.T) {
	votes := []distlock.Vote{{Outcome: distlock.Refused}, {Outcome: distlock.Granted}, {Outcome: distlock.Unreachable}}
	said := waitFor(t, time.Minute, distlock.ErrHeld, distlock.Status{Votes: votes})
	require.Len(t, said, 1)
	require.Contains(t, said[0], "no holder has a majority")
}

func TestASkippedRunNamesTheOwnerAndTheEndOfThePeriodIfTheyAreKnown(t *testing.T) {
	for want, st := range map[string]distlock.Status{
		"skipped: job was done by web-7; its period ends in 7h0m0s": {
			Locked: true, Completed: true, Owner: "web-7", Remaining: 7*time.Hour - time.Millisecond,
		},
		"skipped: another run of job has succeeded": {Locked: true, Owner: "a-later-owner"},
	} {
		inspect := func(context.Context, string) (distlock.Status, error) { return st, nil }
		require.Equal(t, want, output.Skipped(t.Context(), "job", inspect))
	}
}

func TestAVerboseWaitSaysALineEachMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var said []string
		hook := output.ReportEachMinute(func(text string) { said = append(said, text) })
		for _, err := range []error{distlock.ErrHeld, distlock.ErrHeld, distlock.ErrUnavailable, nil} {
			for range 60 {
				hook(distlock.Event{Key: "job", Err: err})
				time.Sleep(time.Second)
			}
		}
		require.Equal(t, []string{
			"still waiting for job after 1m0s, because it is held",
			"still waiting for job after 2m0s, because too few servers can grant it",
		}, said)
	})
}
