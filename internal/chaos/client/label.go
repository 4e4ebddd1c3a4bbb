package client

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"runtime/pprof"
	"strconv"
	"strings"
)

// goroutineLabel is the profiler label of the goroutines that a run's clients start. Goroutines
// started by these inherit it.
const goroutineLabel = "distlock-chaos"

// withLabel calls f. Goroutines that f starts carry the run's label.
func (s *Shared) withLabel(f func()) {
	pprof.Do(context.Background(), pprof.Labels(goroutineLabel, s.Label), func(context.Context) { f() })
}

// Goroutines returns the number of goroutines with the run's label.
func (s *Shared) Goroutines() int {
	var profile bytes.Buffer
	if err := pprof.Lookup("goroutine").WriteTo(&profile, 1); err != nil {
		return 0 // impossible: a Buffer accepts all writes
	}
	// In the profile, each stack starts with a line that has the number of its goroutines. A line
	// with their labels follows.
	count, inStack := 0, 0
	want := fmt.Sprintf("%q:%q", goroutineLabel, s.Label)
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
