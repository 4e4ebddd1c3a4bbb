package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

// stagger separates the starts of two trials, so that starting the processes of one does not delay another.
const stagger = 300 * time.Millisecond

// maxRepeats bounds how often a trial is played again after errLateRival.
const maxRepeats = 5

// A table has a cell for each fault and column.
type table struct {
	faults  []fault
	columns []column
	cells   [][]string
}

// measure plays each fault on each column. The trials mostly wait, so they run side by side. The first trial
// that cannot be played ends all others.
func measure(ctx context.Context, faults []fault, columns []column) (*table, error) {
	t := &table{faults, columns, make([][]string, len(faults))}
	trials, ctx := errgroup.WithContext(ctx)
	for i, f := range faults {
		t.cells[i] = make([]string, len(columns))
		for j, c := range columns {
			if f.deployment.isQuorum() && !c.hasQuorum {
				t.cells[i][j] = "not supported"
				continue
			}
			trials.Go(func() error {
				seen, err := play(ctx, f, c)
				for repeats := 0; errors.Is(err, errLateRival) && repeats < maxRepeats; repeats++ {
					seen, err = play(ctx, f, c)
				}
				if err != nil {
					return fmt.Errorf("%s, with %s: %w", f.name, c.name, err)
				}
				t.cells[i][j] = seen.String()
				return nil
			})
			sleep(ctx, stagger)
		}
	}
	return t, trials.Wait()
}

// String returns the table in Markdown.
func (t *table) String() string {
	var b strings.Builder
	b.WriteString("| fault |")
	for _, c := range t.columns {
		b.WriteString(" " + c.name + " |")
	}
	b.WriteString("\n|---|" + strings.Repeat("---|", len(t.columns)) + "\n")
	for i, f := range t.faults {
		b.WriteString("| " + f.name + " | " + strings.Join(t.cells[i], " | ") + " |\n")
	}
	return b.String()
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
