package chaoscmd

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/cmd/distlock/internal/output"
)

// A progressDisplay displays the progress of a run. On a terminal it updates one line. Otherwise it
// prints a line every few seconds. Its methods are safe for concurrent use.
type progressDisplay struct {
	out  io.Writer
	room func() int // returns the maximum width of a line; nil if lines cannot be overwritten
	now  func() time.Time

	warned      sync.Once    // of unsafe settings
	faultsBegin atomic.Int64 // Progress.Elapsed at the end of the phase "starting"

	mu    sync.Mutex
	next  time.Time
	phase string
	open  bool // the cursor is still on the current line
}

// defaultWidth is the assumed width of a terminal if it is unknown.
const defaultWidth = 80

// plainEvery is the interval between lines if they cannot be overwritten.
const plainEvery = 5 * time.Second

func newProgressDisplay(out io.Writer, now func() time.Time) *progressDisplay {
	b := &progressDisplay{out: out, now: now}
	if file, ok := out.(*os.File); ok && output.IsTerminal(file) {
		b.room = func() int { return terminalWidth(file) - 1 } // a full line would wrap
	}
	return b
}

// show displays the progress if enough time has passed.
func (b *progressDisplay) show(p chaos.Progress) {
	b.warned.Do(func() { // at once, because a run may be long
		for _, f := range p.Findings {
			if f.Unsafe() {
				_, _ = fmt.Fprintf(b.out, "unsafe: %s\n", output.Printable(cmp.Or(f.Node, "all")+": "+f.Problem))
			}
		}
	})
	clock := fmt.Sprintf("%5.1fs", p.Elapsed.Seconds())
	switch p.Phase {
	case "starting":
		b.faultsBegin.Store(int64(p.Elapsed))
	case "faults": // the last ones are healed after the planned time
		clock = fmt.Sprintf("%5.1fs of %.0fs", min(p.Elapsed-time.Duration(b.faultsBegin.Load()), p.Of).Seconds(), p.Of.Seconds())
	}
	line := fmt.Sprintf("%-8s %s  faults %d  acquired %d  violations %d", p.Phase, clock, p.Faults, p.Acquired, p.Violations)
	if p.ScenariosLeft > 0 {
		line = fmt.Sprintf("%-8s %s  scenarios left %d  violations %d", p.Phase, clock, p.ScenariosLeft, p.Violations)
	}
	active := ""
	if len(p.Active) > 0 {
		active = "  now: " + strings.Join(p.Active, ", ")
	}
	b.print(p.Phase, line, active)
}

// print displays line, and on a terminal as much of more as fits.
func (b *progressDisplay) print(phase, line, more string) {
	b.mu.Lock()
	defer b.mu.Unlock()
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

// end keeps the last line on the terminal.
func (b *progressDisplay) end() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.open {
		_, _ = fmt.Fprintln(b.out)
	}
}
