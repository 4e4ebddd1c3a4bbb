package chaos

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/check"
	"github.com/lilith/distlock/internal/chaos/wait"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/owner"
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

// awaitExpiry waits until no lock is left, or until all locks must have expired. It returns the
// keys that are left.
func (r *run) awaitExpiry(ctx context.Context) ([]history.Sighting, error) {
	recorder := r.recorder
	// A clock at half its rate, or one that was set back, makes keys live this long.
	deadline := recorder.Now() + 2*r.archive.limits.LongestTTL + r.o.TTL*3/2 + check.UsualSlack
	for {
		now := recorder.Now()
		found, err := r.world.Sightings(ctx, r.world.prefix, now)
		if err != nil {
			return nil, err
		}
		locks := 0
		for _, s := range found {
			if !check.IsCompanion(s.Key) && !owner.IsCompleted(s.Value) {
				locks++
			}
		}
		if locks == 0 || now >= deadline {
			return found, nil
		}
		wait.For(ctx, 20*time.Millisecond)
	}
}

// undeleted returns the locks that are still on a majority although their release has succeeded. They would
// expire unseen during awaitExpiry. A minority may have missed the release, and is judged after that wait.
func (r *run) undeleted(ctx context.Context) ([]history.Sighting, error) {
	found, err := r.world.Sightings(ctx, r.world.prefix, r.recorder.Now())
	found = slices.DeleteFunc(found, func(s history.Sighting) bool { return check.IsCompanion(s.Key) })
	nodes, isReleased := make(map[string]int), make(map[string]bool) // by token
	for _, s := range found {
		nodes[s.Value]++
	}
	for _, o := range r.recorder.History().Ops {
		if _, isKnown := isReleased[o.Token]; o.Kind == history.OpRelease && !isKnown { // A second release may send nothing.
			isReleased[o.Token] = o.Outcome == history.Done
		}
	}
	return slices.DeleteFunc(found, func(s history.Sighting) bool {
		return !isReleased[s.Value] || nodes[s.Value] < majority.Of(len(r.world.nodes))
	}), err
}
