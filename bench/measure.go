package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/pprof"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock/bench/internal/contest"
	"github.com/lilith/distlock/bench/internal/report"
	"github.com/lilith/distlock/bench/internal/server"
)

// list writes the workloads with their estimated durations.
func list(out io.Writer, all []*contest.Workload, b contest.Budget) error {
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	total := time.Duration(0)
	for _, w := range all {
		took := w.Estimate(b)
		total += took
		if _, err := fmt.Fprintf(t, "%s\t%s\t%s\n", w.Name, roughly(took), w.Title); err != nil {
			return err
		}
	}
	if err := t.Flush(); err != nil {
		return err
	}
	_, err := fmt.Fprintf(out, "%d workloads, %s\n", len(all), roughly(total))
	return err
}

// roughly formats an estimate without false precision.
func roughly(d time.Duration) string {
	switch {
	case d < 90*time.Second:
		return fmt.Sprintf("about %d s", max(1, int(d.Seconds()+0.5)))
	default:
		return fmt.Sprintf("about %d min", int(d.Minutes()+0.5))
	}
}

// measure runs the workloads and writes the report, even if the run ends early.
func measure(ctx context.Context, cmd *cli.Command, chosen []*contest.Workload, b contest.Budget, dir string) error {
	if _, err := exec.LookPath("redis-server"); err != nil {
		return server.ErrMissing
	}
	record := &report.Record{Began: time.Now(), Budget: b, Machine: report.ThisMachine(), Command: commandOf(cmd)}
	display := newProgress(cmd.Root().Writer, chosen, b, time.Now)
	if err := display.begin(dir); err != nil {
		return err
	}
	failure := profile(cmd.String("cpuprofile"), func() error { return measureAll(ctx, chosen, b, record, display) })
	display.end()
	record.Took = time.Since(record.Began)
	if len(record.Results) == 0 && failure != nil {
		return failure
	}
	if err := write(cmd, record, dir); err != nil {
		return errors.Join(failure, err)
	}
	return failure
}

// profile calls run, and writes its CPU profile to the named file unless name is "".
func profile(name string, run func() error) error {
	if name == "" {
		return run()
	}
	file, err := os.Create(name)
	if err != nil {
		return usageError("--cpuprofile: %v", err)
	}
	if err = pprof.StartCPUProfile(file); err == nil {
		err = run()
		pprof.StopCPUProfile()
	}
	return errors.Join(err, file.Close())
}

// measureAll runs the workloads and fills the record. An error ends the run.
func measureAll(ctx context.Context, chosen []*contest.Workload, b contest.Budget, record *report.Record, display *progress) error {
	for _, w := range chosen {
		result, err := contest.Run(ctx, w, b, display.show)
		if result != nil {
			record.Results = append(record.Results, result)
		}
		switch {
		case err == nil:
			display.done(w)
		case ctx.Err() != nil:
			record.Stopped = "interrupted in " + w.Name
			return &codedError{exitInterrupted, "interrupted"}
		default:
			record.Stopped = err.Error()
			return err
		}
	}
	return nil
}

// write writes the reports and prints their paths. With --update it also replaces the committed
// files.
func write(cmd *cli.Command, record *report.Record, dir string) error {
	if err := record.Write(dir); err != nil {
		return fmt.Errorf("--out %s: %w", dir, err)
	}
	out := cmd.Root().Writer
	_, err := fmt.Fprintf(out, "report: %s\nsummary: %s\nresults: %s\n",
		filepath.Join(dir, report.MarkdownFile), filepath.Join(dir, report.SummaryFile), filepath.Join(dir, report.ResultsFile))
	if err != nil || !cmd.Bool("update") {
		return err
	}
	if record.Command != completeRun || record.Stopped != "" {
		return fmt.Errorf("--update: the run is not complete, so %s is unchanged; measure with `%s --update`", committedDir, completeRun)
	}
	if err := record.WriteCommitted(committedDir); err != nil {
		return fmt.Errorf("--update: %w", err)
	}
	_, err = fmt.Fprintf(out, "updated: %s; copy its values to docs/comparison.md\n",
		filepath.Join(committedDir, report.MarkdownFile))
	return err
}

// completeRun is the command line of a run that leaves nothing out.
const completeRun = "go -C bench run ."

// commandOf returns the command line that repeats the run.
func commandOf(cmd *cli.Command) string {
	args := []string{completeRun}
	if cmd.Bool("quick") {
		args = append(args, "--quick")
	}
	for _, name := range []string{"only", "contestants", "cpuprofile"} {
		if value := cmd.String(name); value != "" {
			args = append(args, fmt.Sprintf("--%s '%s'", name, value))
		}
	}
	if cmd.IsSet("rounds") {
		args = append(args, fmt.Sprintf("--rounds %d", cmd.Int("rounds")))
	}
	return strings.Join(args, " ")
}
