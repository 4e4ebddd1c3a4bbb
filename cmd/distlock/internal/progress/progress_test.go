package progress

import (
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos"
)

func progress(phase string, faults int) chaos.Progress {
	return chaos.Progress{
		Phase: phase, Elapsed: 1500 * time.Millisecond, Of: 25 * time.Second, Faults: faults, Acquired: 7,
		Active: []string{"freeze of node 1", "slow (50ms) on node 2", "partition (both ways) of nodes 1, 2, 3"},
	}
}

func TestProgressWithoutATerminal(t *testing.T) {
	var out strings.Builder
	now := time.Now()
	b := New(&out, func() time.Time { return now })
	for range 60 {
		b.Show(progress("faults", 3))
		now = now.Add(200 * time.Millisecond)
	}
	b.Show(progress("settling", 4))
	b.End()
	lines := strings.Split(strings.TrimSuffix(out.String(), "\n"), "\n")
	require.Len(t, lines, 4)
	require.Equal(t, "faults      1.5s of 25s  faults 3  acquired 7  violations 0", lines[0])
	require.True(t, strings.HasPrefix(lines[3], "settling "))
	require.NotContains(t, out.String(), "\r")
	require.NotContains(t, out.String(), "\x1b")
}

func TestProgressOnATerminal(t *testing.T) {
	var out strings.Builder
	width := 70
	b := New(&out, time.Now)
	b.room = func() int { return width }
	for faults := range 3 {
		b.Show(progress("faults", faults))
		width -= 30
	}
	require.NotContains(t, out.String(), "\n")
	b.End()
	lines := strings.Split(strings.TrimSuffix(out.String(), "\n"), "\r")[1:]
	require.Len(t, lines, 3)
	for i, line := range lines {
		text, cleared := strings.CutSuffix(line, "\x1b[K")
		require.True(t, cleared)
		require.Equal(t, 70-30*i, utf8.RuneCountInString(text), "%q", text)
	}
	require.Contains(t, lines[0], "faults 0  acquired 7  violations 0  now: f")
}

func TestProgressCountsTheScenariosAndKeepsItsClockAfterThem(t *testing.T) {
	var out strings.Builder
	start := time.Now()
	now := start
	b := New(&out, func() time.Time { return now })
	for _, p := range []chaos.Progress{
		{Phase: "starting", ScenariosLeft: 20},
		{Phase: "starting", ScenariosLeft: 3, Elapsed: 29 * time.Second},
		{Phase: "starting", Elapsed: 30 * time.Second, Violations: 1},
		{Phase: "starting", Elapsed: time.Second, Violations: 1},
		{Phase: "faults", Elapsed: 3 * time.Second, Of: 10 * time.Second, Violations: 1},
	} {
		now = start.Add(p.Elapsed)
		b.Show(p)
	}
	require.Equal(t, `scenarios   0.0s  0 of 20 done  violations 0
scenarios  29.0s  17 of 20 done  violations 0
scenarios  30.0s  20 of 20 done  violations 1
starting   31.0s  faults 0  acquired 0  violations 1
faults      2.0s of 10s  faults 0  acquired 0  violations 1
`, out.String())
}
