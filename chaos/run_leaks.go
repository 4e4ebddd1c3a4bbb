package chaos

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"maps"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lilith/distlock/chaos/internal/wait"
)

// goroutineLabel is the profiler label of the goroutines that a run's clients start. Goroutines
// started by these inherit it.
const goroutineLabel = "distlock-chaos"

// withLabel calls f. Goroutines that f starts carry the run's label.
func (s *sharedState) withLabel(f func()) {
	pprof.Do(context.Background(), pprof.Labels(goroutineLabel, s.label), func(context.Context) { f() })
}

// goroutines returns the number of goroutines with the run's label.
func (s *sharedState) goroutines() int {
	var profile bytes.Buffer
	if err := pprof.Lookup("goroutine").WriteTo(&profile, 1); err != nil {
		return 0 // impossible: a Buffer accepts all writes
	}
	// In the profile, each stack starts with a line that has the number of its goroutines. A line
	// with their labels follows.
	count, inStack := 0, 0
	want := fmt.Sprintf("%q:%q", goroutineLabel, s.label)
	for lines := bufio.NewScanner(&profile); lines.Scan(); {
		line := lines.Text()
		if n, _, ok := strings.Cut(line, " @ "); ok {
			inStack, _ = strconv.Atoi(n)
		} else if strings.HasPrefix(line, "# labels:") && strings.Contains(line, want) {
			count += inStack
		}
	}
	return count
}

// leakTimeout is how long goroutines and connections may take to end after the clients are closed.
const leakTimeout = 10 * time.Second

// leakCounts counts the clients' goroutines and connections. It waits up to timeout for them to
// end.
func (s *sharedState) leakCounts(ctx context.Context, c *Cluster, before map[string]int, timeout time.Duration) ([]Level, error) {
	deadline := time.Now().Add(timeout)
	for {
		all := []Level{{What: "goroutines of clients", After: s.goroutines()}}
		after, err := c.Connections(ctx)
		if err != nil {
			return nil, err
		}
		for _, node := range slices.Sorted(maps.Keys(after)) {
			all = append(all, Level{What: "connections to " + node, Before: before[node], After: after[node]})
		}
		leaking := slices.ContainsFunc(all, func(l Level) bool { return l.After > l.Before })
		if !leaking || time.Now().After(deadline) || !wait.For(ctx, 20*time.Millisecond) {
			return all, nil
		}
	}
}
