package recovery_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/recovery"
)

// turns returns so many turns, which begin at 0 s. endsAtOnce says which questions do not hang.
func turns(n int, endsAtOnce func(i int) bool) (all string) {
	var w recovery.Watch
	for i := range n {
		var turn recovery.PollAction
		w, turn = w.Next(at(float64(i) / 2))
		all += map[recovery.PollAction]string{recovery.SkipPoll: "-", recovery.Poll: "a", recovery.PollInParallel: "b"}[turn]
		if endsAtOnce(i) && turn != recovery.SkipPoll {
			w = w.End()
		}
	}
	return all
}

func TestTheTurnsOfTheWatch(t *testing.T) {
	require.Equal(t, "aaaa", turns(4, func(int) bool { return true }), "a healthy server")
	require.Equal(t, "abbb", turns(4, func(i int) bool { return i > 0 }), "a dead connection")
	require.Equal(t, "ab-b-b-b-b------", turns(16, func(int) bool { return false }), "a server that hangs")
}
