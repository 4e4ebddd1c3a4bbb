package contest_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/bench/internal/contest"
	"github.com/lilith/distlock/bench/internal/peer"
)

// A slowLocker grants each waiting call after a delay, even past its deadline, and refuses each try.
type slowLocker struct {
	peer.Locker
	t     *testing.T
	delay time.Duration
}

func (l slowLocker) Acquire(ctx context.Context, _ string) (peer.Lock, error) {
	if deadline, _ := ctx.Deadline(); time.Until(deadline) != time.Second {
		l.t.Errorf("a call has %v until its deadline", time.Until(deadline))
	}
	time.Sleep(l.delay)
	return l, nil
}

func (slowLocker) Try(context.Context, string) (peer.Lock, error) { return nil, errors.New("held") }

func (l slowLocker) Release(ctx context.Context) error {
	if _, ok := ctx.Deadline(); ok {
		l.t.Error("a release has a deadline")
	}
	return nil
}

func TestACallSucceedsOnlyIfItsWorkEndsInTime(t *testing.T) {
	for name, c := range map[string]struct {
		rate  float64
		delay time.Duration
		try   bool
		want  contest.Tally
	}{
		"calls overlap":    {100, 800 * time.Millisecond, false, contest.Tally{Locks: 200, InTime: 200}},
		"the work is late": {100, 950 * time.Millisecond, false, contest.Tally{Locks: 200}},
		"the lock is late": {100, 2 * time.Second, false, contest.Tally{Locks: 200}},
		"tries fail":       {100, 0, true, contest.Tally{}},
		"a closed loop":    {0, 400 * time.Millisecond, false, contest.Tally{Locks: 4 * 64, InTime: 4 * 64}},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := contest.Calls{Rate: c.rate, Deadline: time.Second, Work: 100 * time.Millisecond, Try: c.try}
			got := contest.RunTraffic(f, t.Context(), []peer.Locker{slowLocker{t: t, delay: c.delay}})
			time.Sleep(c.delay + time.Second) // virtual time, for the remaining calls
			require.Equal(t, c.want, got, name)
		})
	}
}

func TestOverloadCountsRequestsPerNodeAndComparesWithTheBestLoad(t *testing.T) {
	require.Equal(t, map[string]float64{
		"successes at 4×": 10, "requests a success at 4×": 10, "requests a lock at 4×": 5,
		"successes at 2×": 40, "requests a success at 2×": 2, "requests a lock at 2×": 2,
		"successes at 0.5×": 0, "requests a success at 0.5×": 7, "requests a lock at 0.5×": 7,
		"successes at 4× ÷ best": 0.25,
	}, contest.OverloadValues([]contest.Tally{
		{Locks: 40, InTime: 20, Requests: 600}, {Locks: 80, InTime: 80, Requests: 480}, {Requests: 21},
	}, 3, 2*time.Second))
}
