package recovery_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/recovery"
)

// turns returns so many turns, which begin at 0 s. result says what becomes of each question at once.
func turns(n int, result func(i int) (hasEnded, isAnswered bool)) (all string) {
	var w recovery.Watch
	for i := range n {
		var turn recovery.Turn
		w, turn = w.Next(at(float64(i) / 2))
		all += map[recovery.Turn]string{recovery.Skip: "-", recovery.Ask: "a", recovery.AskInDoubt: "d"}[turn]
		if hasEnded, isAnswered := result(i); hasEnded && turn != recovery.Skip {
			w = w.End(isAnswered)
		}
	}
	return all
}

func TestTheTurnsOfTheWatch(t *testing.T) {
	require.Equal(t, "aaaa", turns(4, func(int) (_, _ bool) { return true, true }), "a healthy server")
	require.Equal(t, "aadddaa", turns(7, func(i int) (_, _ bool) { return true, i == 0 || i > 3 }), "an outage")
	require.Equal(t, "addd", turns(4, func(i int) (_, _ bool) { return i > 0, true }), "a dead connection")
	require.Equal(t, "ad-d-d-d-d------", turns(16, func(int) (_, _ bool) { return false, false }), "a server that hangs")
}
