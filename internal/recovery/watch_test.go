package recovery_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/recovery"
)

// ask returns the routes of so many questions, which begin at 0 s. result says what becomes of each at once.
func ask(n int, result func(i int) (hasEnded, isAnswered bool)) (routes string) {
	var w recovery.Watch
	for i := range n {
		var route recovery.Route
		w, route = w.Ask(at(float64(i) / 2))
		routes += map[recovery.Route]string{recovery.NotNow: "-", recovery.Pooled: "p", recovery.NewConnection: "n"}[route]
		if hasEnded, isAnswered := result(i); hasEnded && route != recovery.NotNow {
			w = w.End(route, isAnswered)
		}
	}
	return routes
}

func TestTheRoutesOfTheWatch(t *testing.T) {
	require.Equal(t, "pppp", ask(4, func(int) (_, _ bool) { return true, true }), "a healthy server")
	require.Equal(t, "ppnnnpp", ask(7, func(i int) (_, _ bool) { return true, i == 0 || i > 3 }), "an outage fails once in the pool")
	require.Equal(t, "pnnn", ask(4, func(i int) (_, _ bool) { return i > 0, true }), "a dead connection")
	require.Equal(t, "pn-n-n-n-n------", ask(16, func(int) (_, _ bool) { return false, false }), "a server that hangs")
}
