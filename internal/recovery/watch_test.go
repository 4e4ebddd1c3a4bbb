package recovery_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/recovery"
)

// actions returns a letter for the action at each of n ticks, which begin at 0 s. endsAtOnce says which
// polls do not hang.
func actions(n int, endsAtOnce func(i int) bool) (all string) {
	var w recovery.PollLimiter
	for i := range n {
		var action recovery.PollAction
		w, action = w.Next(at(float64(i) / 2))
		all += map[recovery.PollAction]string{recovery.SkipPoll: "-", recovery.Poll: "p", recovery.PollInParallel: "+"}[action]
		if endsAtOnce(i) && action != recovery.SkipPoll {
			w = w.End()
		}
	}
	return all
}

func TestWhenTheWatchPolls(t *testing.T) {
	require.Equal(t, "pppp", actions(4, func(int) bool { return true }), "a healthy server")
	require.Equal(t, "p+++", actions(4, func(i int) bool { return i > 0 }), "a dead connection")
	require.Equal(t, "p+-+-+-+-+------", actions(16, func(int) bool { return false }), "a server that hangs")
}
