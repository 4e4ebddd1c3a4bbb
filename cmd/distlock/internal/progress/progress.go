// Package progress shows how far a chaos run has come.
package progress

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/cmd/distlock/internal/output"
)

// A Display displays the progress of a run. On a terminal it updates one line. Otherwise it
// prints a line every few seconds. Its methods are safe for concurrent use.
type Display struct {
	out  io.Writer
	room func() int // returns the maximum width of a line; nil if lines cannot be overwritten
	now  func() time.Time

	warned sync.Once // of unsafe settings

	mu            sync.Mutex
	scenarios     int           // how many the run has
	scenariosLeft int           // as last reported
	scenariosTook time.Duration // Progress.Elapsed does not include this once they have ended
	faultsBegin   time.Duration // Progress.Elapsed at the end of the phase "starting"
	next          time.Time
	phase         string
	open          bool // the cursor is still on the current line
}

// defaultWidth is the assumed width of a terminal if it is unknown.
const defaultWidth = 80

// plainEvery is the interval between lines if they cannot be overwritten.
const plainEvery = 5 * time.Second

// New returns a Display that writes to out, and reads the time from now.
func New(out io.Writer, now func() time.Time) *Display {
	b := &Display{out: out, now: now}
	if file, ok := out.(*os.File); ok && output.IsTerminal(file) {
		b.room = func() int { return terminalWidth(file) - 1 } // a full line would wrap
	}
	return b
}

// Show displays the progress if enough time has passed.
func (b *Display) Show(p chaos.Progress) {
	b.warned.Do(func() { // at once, because a run may be long
		for _, f := range p.Findings {
			if f.Unsafe() {
				_, _ = fmt.Fprintf(b.out, "unsafe: %s\n", output.Printable(cmp.Or(f.Node, "all")+": "+f.Problem))
			}
		}
	})
	b.mu.Lock()
	defer b.mu.Unlock()
	phase, line := b.describe(p)
	active := ""
	if len(p.Active) > 0 {
		active = "  now: " + strings.Join(p.Active, ", ")
	}
	b.print(phase, fmt.Sprintf("%-9s %s  violations %d", phase, line, p.Violations), active)
}

// ShowLine displays a line of the simulation if enough time has passed.
func (b *Display) ShowLine(line string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.print("simulate", line, "")
}

// describe names the part of the run that p is in, and says how far that has come. The caller holds mu.
func (b *Display) describe(p chaos.Progress) (phase, line string) {
	if p.ScenariosLeft > 0 || b.scenariosLeft > 0 { // the first Progress without any left is their last
		b.scenarios, b.scenariosLeft, b.scenariosTook = max(b.scenarios, p.ScenariosLeft), p.ScenariosLeft, p.Elapsed
		if p.ScenariosLeft == 0 {
			b.next = time.Time{} // print their result, however recent the last line is
		}
		return "scenarios", fmt.Sprintf("%5.1fs  %d of %d done", p.Elapsed.Seconds(), b.scenarios-p.ScenariosLeft, b.scenarios)
	}
	clock := fmt.Sprintf("%5.1fs", (b.scenariosTook + p.Elapsed).Seconds())
	switch p.Phase {
	case "starting":
		b.faultsBegin = p.Elapsed
	case "faults": // the last ones are healed after the planned time
		clock = fmt.Sprintf("%5.1fs of %.0fs", min(p.Elapsed-b.faultsBegin, p.Of).Seconds(), p.Of.Seconds())
	}
	return p.Phase, fmt.Sprintf("%s  faults %d  acquired %d", clock, p.Faults, p.Acquired)
}

// print displays line, and on a terminal as much of more as fits. The caller holds mu.
func (b *Display) print(phase, line, more string) {
	if b.room != nil {
		text := []rune(line + more)
		if room := max(b.room(), 1); len(text) > room {
			text = append(text[:room-1], '…')
		}
		const clear = "\x1b[K" // clears the rest of the line
		_, _ = fmt.Fprintf(b.out, "\r%s%s", string(text), clear)
		b.open = true
		return
	}
	if now := b.now(); phase != b.phase || !now.Before(b.next) {
		b.phase, b.next = phase, now.Add(plainEvery)
		_, _ = fmt.Fprintln(b.out, line)
	}
}

// End keeps the last line on the terminal.
func (b *Display) End() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.open {
		_, _ = fmt.Fprintln(b.out)
	}
}
