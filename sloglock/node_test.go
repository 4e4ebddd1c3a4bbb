package sloglock_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
)

type errorReply struct{ error }

func (errorReply) RedisError() {}

var full = distlock.Vote{Node: "a", Err: errorReply{errors.New("OOM")}}

func (f *fixture) vote(t *testing.T, op, key string, v distlock.Vote) {
	f.hooks.Vote(distlock.Event{Context: t.Context(), Op: op, Key: key, Vote: v, Err: v.Err})
}

func TestAFullNodeIsFailingAlthoughItRenews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.hooks.Attempt(failure(full)) // No success ends this outage.
		for range 60 {
			f.vote(t, "acquire", "job", full)
			f.vote(t, "acquire", "job", distlock.Vote{Node: "b", Outcome: distlock.Granted})
			f.vote(t, "extend", "leader", distlock.Vote{Node: "a", Outcome: distlock.Granted})
			f.vote(t, "acquire", "standby", distlock.Vote{Node: "a", Outcome: distlock.Refused})
			time.Sleep(time.Second)
		}
		f.vote(t, "acquire", "other", distlock.Vote{Node: "a", Outcome: distlock.Granted})
		require.Equal(t, []string{"WARN locks are failing: error reply", "WARN a node is failing", "INFO a node works again"}, f.summary())
	})
}

func TestRareCallsToALoneNodeLogOnlyTheOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		for _, isDown := range []bool{true, true, false} {
			f.server.SetDown(isDown)
			h, _ := f.TryAcquire(t.Context(), "hourly")
			_ = h.Release(t.Context())
			time.Sleep(time.Hour)
		}
		require.Len(t, f.lines(), 3)
		require.Regexp(t, "^1h0m", f.lines()[2].Duration, "from the first failure to the last")
	})
}

func TestANodeThatGrantsNothingDoesNotWorkAgain(t *testing.T) {
	for name, c := range map[string]struct {
		failure distlock.Vote
		op      string
		outcome distlock.Outcome
	}{
		"it lacks the key that it could not store": {full, "extend", distlock.Refused},
		"it is within its restart guard":           {distlock.Vote{Node: "a", Err: errors.New("EOF")}, "acquire", distlock.Abstained},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFixture(t)
				for range 20 {
					f.vote(t, "acquire", "job", distlock.Vote{Node: "b", Outcome: distlock.Granted})
					f.vote(t, "acquire", "job", c.failure)
					f.vote(t, c.op, "job", distlock.Vote{Node: "a", Outcome: c.outcome})
					time.Sleep(time.Second)
				}
				require.Equal(t, []string{"WARN a node is failing"}, f.summary())
				f.vote(t, "acquire", "job", distlock.Vote{Node: "a", Outcome: distlock.Granted})
				require.Equal(t, []string{"WARN a node is failing", "INFO a node works again"}, f.summary())
			})
		})
	}
}

func TestANodeThatHasLoadedOlderDataWorksAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		for range 3 {
			f.vote(t, "extend", "leader", distlock.Vote{Node: "b", Outcome: distlock.Granted})
			f.vote(t, "extend", "leader", distlock.Vote{Node: "a", Err: errorReply{errors.New("LOADING")}})
			time.Sleep(10 * time.Second)
		}
		f.vote(t, "extend", "leader", distlock.Vote{Node: "a", Outcome: distlock.Refused})
		require.Equal(t, []string{"WARN a node is failing", "INFO a node works again"}, f.summary())
	})
}

func TestAnOutageOfEarlyRenewalsIsNoFailingMinority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		renew := func(b distlock.Vote, err error) {
			for range 15 {
				f.vote(t, "extend", "leader", full)
				f.vote(t, "extend", "leader", b)
				f.hooks.Extended(distlock.Event{Key: "leader", Err: err, Early: true})
				time.Sleep(time.Second)
			}
		}
		renew(distlock.Vote{Node: "b", Err: full.Err}, distlock.ErrUnavailable)
		require.Empty(t, f.lines())
		renew(distlock.Vote{Node: "b", Outcome: distlock.Granted}, nil)
		require.Equal(t, []string{"WARN a node is failing"}, f.summary())
	})
}
