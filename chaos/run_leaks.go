package chaos

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/chaos/internal/wait"
)

// leakTimeout is how long goroutines and connections may take to end after the clients are closed.
const leakTimeout = 10 * time.Second

// leakCounts counts the clients' goroutines and connections. It waits for them to end, for at most
// Options.leaks.
func (r *run) leakCounts(ctx context.Context) ([]history.Level, error) {
	deadline := time.Now().Add(r.o.leaks)
	for {
		all := []history.Level{{What: "goroutines of clients", After: r.shared.Goroutines()}}
		for _, c := range r.world.clients {
			all[0].After += c.Goroutines()
		}
		after, err := r.world.Connections(ctx)
		if err != nil {
			return nil, err
		}
		for _, node := range slices.Sorted(maps.Keys(after)) {
			all = append(all, history.Level{What: "connections to " + node, Before: r.before[node], After: after[node]})
		}
		leaking := slices.ContainsFunc(all, func(l history.Level) bool { return l.After > l.Before })
		if !leaking || time.Now().After(deadline) || !wait.For(ctx, 20*time.Millisecond) {
			return all, nil
		}
	}
}
