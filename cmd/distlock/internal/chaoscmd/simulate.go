package chaoscmd

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"testing"
	"time"

	"github.com/urfave/cli/v3"
	"golang.org/x/sync/errgroup"

	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/cmd/distlock/internal/output"
	"github.com/lilith/distlock/cmd/distlock/internal/progress"
	"github.com/lilith/distlock/internal/chaos/sim"
)

// simulateEnv is set in the processes that run the seeds. A process runs one simulation at a time.
const simulateEnv = "DISTLOCK_SIMULATE_SHARE"

// defaultSeeds is the default number of seeds. They take about as long as a run in real time.
const defaultSeeds = 2000

// A share has the results of one process so far.
type share struct {
	Totals sim.Totals `json:"totals"`
	Failed bool       `json:"failed,omitempty"`
	Seed   uint64     `json:"seed,omitempty"` // a seed with a violation
	Err    string     `json:"err,omitempty"`
}

// simulate runs seeds in virtual time.
func simulate(ctx context.Context, cmd *cli.Command) error {
	h := sim.Hunt{From: cmd.Uint64("seed"), Runs: cmd.Int("seeds"), Miniredis: cmd.Bool("miniredis"), Months: cmd.Bool("months")}
	if h.From == 0 {
		h.From = rand.Uint64() >> 16 // short enough to type
	}
	if h.Runs == 0 {
		h.Runs = defaultSeeds
	}
	if d := cmd.Duration("duration"); d > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, d)
		defer cancel()
	}
	if os.Getenv(simulateEnv) != "" {
		return simulateShare(ctx, h, cmd.Root().Writer)
	}
	if h.Runs == 1 {
		return simulateOne(cmd, h)
	}
	jobs := cmd.Int("jobs")
	if jobs == 0 {
		jobs = runtime.NumCPU()
	}
	return simulateAll(ctx, cmd, h, min(jobs, h.Runs))
}

// simulateShare runs the seeds of one process. It writes its results to out each second.
func simulateShare(ctx context.Context, h sim.Hunt, out io.Writer) error {
	lastReport := time.Now()
	encoder := json.NewEncoder(out)
	h.Go = func(t *sim.Totals) bool {
		if time.Since(lastReport) > time.Second {
			lastReport = time.Now()
			_ = encoder.Encode(share{Totals: *t}) // fails only if the parent has ended
		}
		return ctx.Err() == nil
	}
	sim.Main(func(t *testing.T) int {
		totals, found, err := h.Run(t)
		last := share{Totals: totals}
		if found != nil {
			last.Failed, last.Seed = true, found.Config.Seed
		}
		if err != nil {
			last.Err = err.Error()
		}
		if encoder.Encode(last) != nil {
			return ExitNoRun
		}
		return 0
	})
	return nil // Main ends the process
}

// simulateAll divides the seeds among processes.
func simulateAll(ctx context.Context, cmd *cli.Command, h sim.Hunt, jobs int) error {
	out, interrupted := cmd.Root().Writer, ctx
	_, _ = fmt.Fprintf(out, "%d seeds from %d on, in %s\n", h.Runs, h.From, output.Count(jobs, "process", "processes"))
	display := progress.New(out, time.Now)
	began := time.Now()
	shares := make(chan indexedShare)
	group, ctx := errgroup.WithContext(ctx)
	for i := range jobs {
		from, to := h.Runs*i/jobs, h.Runs*(i+1)/jobs
		part := sim.Hunt{From: h.From + uint64(from), Runs: to - from, Miniredis: h.Miniredis, Months: h.Months}
		group.Go(func() error { return runShare(ctx, part, i, shares) })
	}
	ended := make(chan error, 1)
	go func() { // ends with the processes, which end with ctx
		ended <- group.Wait()
		close(shares)
	}()
	latest := make([]share, jobs)
	for s := range shares {
		latest[s.index] = s.share
		display.ShowLine(totalLine(sumOf(latest), h.Runs, time.Since(began)))
	}
	display.End()
	err := <-ended
	_, _ = fmt.Fprintln(out, totalLine(sumOf(latest), h.Runs, time.Since(began)))
	for _, s := range latest {
		if s.Failed {
			_, _ = fmt.Fprintf(out, "seed %d has a violation; it is run again with fewer faults\n", s.Seed)
			return simulateOne(cmd, sim.Hunt{From: s.Seed, Runs: 1, Miniredis: h.Miniredis, Months: h.Months})
		}
	}
	if err != nil {
		return NoRun(err)
	}
	report := h.Report(sumOf(latest))
	report.Began = began
	if cause := context.Cause(interrupted); cause != nil && report.Seeds < h.Runs {
		report.Stopped = "interrupted: " + cause.Error()
	}
	return finish(cmd, report)
}

type indexedShare struct {
	share
	index int
}

var errFound = errors.New("a seed has a violation")

// runShare starts a process for a part of the seeds and forwards its results.
func runShare(ctx context.Context, h sim.Hunt, index int, to chan<- indexedShare) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	args := []string{"chaos", "--simulate", "--seed", strconv.FormatUint(h.From, 10), "--seeds", strconv.Itoa(h.Runs)}
	if h.Miniredis {
		args = append(args, "--miniredis")
	}
	if h.Months {
		args = append(args, "--months")
	}
	child := exec.CommandContext(ctx, self, args...)
	// The process uses little memory and produces much garbage. Less frequent collections save a
	// third of the time. The user's environment comes later and takes precedence.
	child.Env = append([]string{"GOGC=800", simulateEnv + "=" + strconv.Itoa(index)}, os.Environ()...)
	child.Stderr = os.Stderr
	child.Cancel = func() error { return child.Process.Signal(os.Interrupt) } // it then writes its last results
	child.WaitDelay = 10 * time.Second
	stdout, err := child.StdoutPipe()
	if err != nil {
		return err
	}
	if err := child.Start(); err != nil {
		return err
	}
	lines := bufio.NewScanner(stdout)
	lines.Buffer(nil, 1<<20)
	var last share
	for lines.Scan() {
		var s share
		if json.Unmarshal(lines.Bytes(), &s) == nil {
			last = s
			to <- indexedShare{s, index}
		}
	}
	err = child.Wait()
	switch {
	case last.Failed:
		return errFound // stops the other processes
	case last.Err != "":
		return errors.New(last.Err)
	case ctx.Err() != nil:
		return nil
	default:
		return err
	}
}

func sumOf(shares []share) *sim.Totals {
	var sum sim.Totals
	for i := range shares {
		sum.Merge(&shares[i].Totals)
	}
	return &sum
}

func totalLine(t *sim.Totals, of int, took time.Duration) string {
	return fmt.Sprintf("%.0fs  %d of %d seeds  %.1f simulated days  %d faults  %d leases  %d overlaps after broken assumptions, %d stale writes refused",
		took.Seconds(), t.Runs, of, t.Virtual.Hours()/24, t.Faults, t.LeasesDuringFaults, t.Overlaps, t.StaleWrites)
}

// simulateOne runs one seed. If it has a violation, it searches for a smaller plan of faults with a
// violation.
func simulateOne(cmd *cli.Command, h sim.Hunt) error {
	sim.Main(func(t *testing.T) int {
		report, err := runReduced(t, cmd.Root().Writer, h)
		if err == nil {
			err = finish(cmd, report)
		} else {
			err = NoRun(err)
		}
		if err != nil {
			output.Message(cmd.Root().ErrWriter, err.Error())
		}
		return exit.Code(err)
	})
	return nil // Main ends the process
}

// runReduced runs a seed and returns its report. If there is a violation, it first reduces the
// faults to as few as necessary.
func runReduced(t *testing.T, out io.Writer, h sim.Hunt) (*report.Report, error) {
	r, err := sim.Run(t, h.Draw(h.From))
	if err != nil || r.OK() {
		return r.Report(), err
	}
	faults := len(r.Config.Plan)
	if r, err = sim.Shrink(t, r, maxShrinks); err != nil {
		return nil, err
	}
	_, _ = fmt.Fprintf(out, "reduced from %s to %d:\n", output.Count(faults, "fault", "faults"), len(r.Config.Plan))
	for _, p := range r.Config.Plan {
		_, _ = fmt.Fprintf(out, "  %v\n", p)
	}
	return r.Report(), nil
}

// maxShrinks is the maximum number of runs for reducing the faults of a seed.
const maxShrinks = 500
