package otellock_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/extra/otellock"
)

func (r *fixture) vote(ctx context.Context, op string, v distlock.Vote) {
	r.t.Helper()
	require.NotNil(r.t, r.hooks.Vote)
	r.hooks.Vote(distlock.Event{Context: ctx, Key: "k", Op: op, Vote: v, Err: v.Err})
}

func TestVotesAreCountedByNode(t *testing.T) {
	passedOn := 0
	r := newFixture(t, distlock.Config{}, otellock.WithKeyName(strings.ToUpper),
		otellock.WithTrace(&distlock.Trace{Vote: func(distlock.Event) { passedOn++ }}))
	for _, op := range []string{"acquire", "acquire", "extend", "release", "inspect"} {
		r.vote(background, op, distlock.Vote{Node: "a:1", Server: "changes:" + op, Outcome: distlock.Granted})
		r.vote(background, op, distlock.Vote{Node: "b:1", Err: errors.New("EOF")})
	}
	require.Equal(t, map[string]int64{
		"distlock.lock.node=a:1,distlock.lock.operation=acquire,distlock.lock.vote=granted":     2,
		"distlock.lock.node=a:1,distlock.lock.operation=extend,distlock.lock.vote=granted":      1,
		"distlock.lock.node=b:1,distlock.lock.operation=acquire,distlock.lock.vote=unreachable": 2,
		"distlock.lock.node=b:1,distlock.lock.operation=extend,distlock.lock.vote=unreachable":  1,
	}, r.sums("votes"))
	require.Equal(t, 10, passedOn)
}

func TestTheEndOfACallIsNoFailureOfANode(t *testing.T) {
	r := newFixture(t, distlock.Config{})
	ended, cancel := context.WithCancel(background)
	cancel()
	for _, err := range []error{context.Canceled, distlock.ErrReleased, distlock.ErrLost, distlock.ErrClosed} {
		r.vote(ended, "extend", distlock.Vote{Node: "a", Err: err})
	}
	require.Empty(t, r.sums("votes"))
	r.vote(ended, "acquire", distlock.Vote{Node: "a", Err: errors.New("EOF")})
	require.Len(t, r.sums("votes"), 1, "a failure often comes after the other nodes have ended the call")
}

func TestTheNamesOfNodesAreBoundedAndValid(t *testing.T) {
	r := newFixture(t, distlock.Config{})
	for i := range 1000 {
		r.vote(background, "acquire", distlock.Vote{Node: fmt.Sprint("\xff", i%100), Outcome: distlock.Granted})
	}
	const rest = ",distlock.lock.operation=acquire,distlock.lock.vote=granted"
	sums := r.sums("votes")
	require.Len(t, sums, 33)
	require.EqualValues(t, 680, sums["distlock.lock.node=_OTHER"+rest])
	for series := range sums {
		require.NotContains(t, series, "\xff")
		require.NotContains(t, series, "\ufffd")
	}
}

func TestAURLInPlaceOfAnAddressLeavesNoPasswordInTheMetrics(t *testing.T) {
	r := newFixture(t, distlock.Config{})
	r.vote(background, "acquire", distlock.Vote{Node: "redis://app:se@cret@a:1", Outcome: distlock.Granted})
	require.Contains(t, r.sums("votes"), "distlock.lock.node=a:1,distlock.lock.operation=acquire,distlock.lock.vote=granted")
}
