package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock/chaos"
)

// Exit codes of distlock chaos, as in its help.
const (
	exitViolation = 1
	exitNoRun     = 2
)

func newChaos() *cli.Command {
	return &cli.Command{
		Name:  "chaos",
		Usage: "inject faults while clients use locks, and check the guarantees",
		UsageText: "distlock chaos [options]\n" +
			"distlock chaos --processes [options]\n" +
			"distlock chaos --node URL [--node URL ...] [--allow-destructive] [options]\n" +
			"distlock chaos --simulate [--seeds N] [options]",
		Description: `Clients contend for locks and work while they hold them. Meanwhile servers, networks,
clocks and clients fail. Then the history is checked: leases do not overlap while the
assumptions hold, fencing tokens always rise, and no key is left behind. Without options
a run takes half a minute and needs no server: five are embedded.

   --processes  use five redis-server processes, and clients in processes of their own
   --node       use your own servers, behind proxies. Only keys named distlock-chaos:*
                are changed. Faults such as FLUSHALL and CONFIG need --allow-destructive
   --simulate   run the library on virtual time, thousands of runs a minute. The same
                seed gives the same run

Faults: ` + strings.Join(rowNames(), " ") + `

Exit codes:
   0  nothing was violated
   1  something was violated: the report describes it and has the command that repeats it
   2  it could not run, or was interrupted before a lock was acquired`,
		Flags:  chaosFlags(),
		Action: chaosAction,

		DisableSliceFlagSeparator: true, // a password may contain a comma
		OnUsageError: func(ctx context.Context, cmd *cli.Command, err error, sub bool) error {
			return noRun(onUsageError(ctx, cmd, err, sub))
		},
		HideHelpCommand: true,
	}
}

func rowNames() []string {
	var names []string
	for _, r := range chaos.Rows() {
		names = append(names, r.String())
	}
	return names
}

func chaosFlags() []cli.Flag {
	return []cli.Flag{
		&cli.Uint64Flag{Name: "seed", Usage: "plan the run from seed `N`; 0 chooses one and prints it"},
		&cli.DurationFlag{Name: "duration", Usage: "inject faults for `TIME`; also ends a simulation", DefaultText: "25s"},
		&cli.IntFlag{Name: "nodes", Usage: "use `N` servers", DefaultText: "5"},
		&cli.IntFlag{Name: "clients", Usage: "use `N` clients; some have several workers that share a Locker", DefaultText: "6"},
		&cli.StringFlag{Name: "faults", Usage: "inject only `NAMES`, separated by commas"},
		&cli.BoolFlag{Name: "processes", Usage: "start redis-server and client processes"},
		&cli.BoolFlag{Name: "plain", Usage: "start the servers without TLS"},
		&cli.StringSliceFlag{Name: "node", Usage: "use the server at `URL` (redis://, rediss://); repeat it for more servers"},
		&cli.BoolFlag{Name: "allow-destructive", Usage: "with --node: allow faults that destroy other data on those servers"},
		&cli.BoolFlag{Name: "simulate", Usage: "run on virtual time"},
		&cli.IntFlag{Name: "seeds", Usage: "with --simulate: run `N` seeds, beginning with --seed", DefaultText: "2000"},
		&cli.IntFlag{Name: "jobs", Usage: "with --simulate: use `N` processes", DefaultText: "one for each processor"},
		&cli.BoolFlag{Name: "miniredis", Usage: "with --simulate: use miniredis for the nodes, which is slower"},
		&cli.BoolFlag{Name: "months", Usage: "with --simulate: each seed is a month of jobs that lock about once an hour"},
		&cli.StringFlag{Name: "report", Value: "distlock-chaos.html", Usage: "write the report to `FILE`, and as JSON to a file next to it; \"\" writes none"},
	}
}

// noRun adds the exit code for a run that could not be started.
func noRun(err error) error {
	if err == nil {
		return nil
	}
	return &exitError{exitNoRun, err.Error()}
}

func chaosAction(ctx context.Context, cmd *cli.Command) error {
	if cmd.Args().Present() {
		return noRun(usageError("chaos takes no arguments, only options; see distlock chaos --help"))
	}
	// Ctrl-C ends the run early; the report is still written.
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := chaosConflict(cmd); err != nil {
		return noRun(err)
	}
	if os.Getenv(simulateEnv) == "" { // otherwise another process writes the report
		if err := checkReport(cmd.String("report")); err != nil {
			return noRun(err)
		}
	}
	if cmd.Bool("simulate") {
		return simulate(ctx, cmd)
	}
	return runReal(ctx, cmd)
}

// chaosConflict returns an error for options that cannot be combined.
func chaosConflict(cmd *cli.Command) error {
	modes := 0
	for _, name := range []string{"processes", "node", "simulate"} {
		if cmd.IsSet(name) {
			modes++
		}
	}
	switch {
	case modes > 1:
		return usageError("--processes, --node and --simulate exclude one another: choose one")
	case cmd.IsSet("node") && cmd.IsSet("nodes"):
		return usageError("--nodes cannot be combined with --node: the number of URLs is the number of servers")
	case cmd.Bool("plain") && (cmd.IsSet("node") || cmd.IsSet("simulate")):
		return usageError("--plain is for servers that the run starts: leave it out with --node, where the URL decides, and with --simulate")
	case cmd.Bool("allow-destructive") && !cmd.IsSet("node"):
		return usageError("--allow-destructive is for servers given by --node: leave it out")
	}
	for _, name := range []string{"seeds", "jobs", "miniredis", "months"} {
		if cmd.IsSet(name) && !cmd.Bool("simulate") {
			return usageError("--%s needs --simulate", name)
		}
	}
	for _, name := range []string{"nodes", "clients", "faults"} {
		if cmd.IsSet(name) && cmd.Bool("simulate") {
			return usageError("--%s cannot be combined with --simulate: the seed decides", name)
		}
	}
	for _, name := range []string{"nodes", "clients", "seeds", "jobs"} {
		if cmd.IsSet(name) && cmd.Int(name) < 1 {
			return usageError("--%s is %d: it must be at least 1", name, cmd.Int(name))
		}
	}
	if cmd.IsSet("duration") && cmd.Duration("duration") <= 0 {
		return usageError("--duration is %v: it must be above 0", cmd.Duration("duration"))
	}
	return nil
}

// runReal runs clients and faults in real time.
func runReal(ctx context.Context, cmd *cli.Command) error {
	o := chaos.Options{
		Seed:             cmd.Uint64("seed"),
		Duration:         cmd.Duration("duration"),
		Nodes:            cmd.Int("nodes"),
		Clients:          cmd.Int("clients"),
		Processes:        cmd.Bool("processes"),
		Plain:            cmd.Bool("plain"),
		URLs:             cmd.StringSlice("node"),
		AllowDestructive: cmd.Bool("allow-destructive"),
		Command:          "distlock chaos",
	}
	if names := cmd.String("faults"); names != "" {
		var err error
		if o.Kinds, err = chaos.KindsOf(strings.Split(names, ",")...); err != nil {
			return noRun(usageError("--faults: %s", strings.TrimPrefix(err.Error(), "chaos: ")))
		}
	}
	out := cmd.Root().Writer
	if len(o.URLs) > 0 {
		warn(out, &o)
	}
	display := newProgressDisplay(out, time.Now)
	o.Observe = display.show
	report, err := chaos.Run(ctx, o)
	display.end()
	if report == nil {
		return noRun(errors.Join(err, ctx.Err()))
	}
	return errors.Join(finish(cmd, report), noRun(err))
}

// warn describes what the run changes on existing servers.
func warn(out io.Writer, o *chaos.Options) {
	_, _ = fmt.Fprintf(out, "%d servers are used through proxies; keys named %s* are created and deleted on them.\n", len(o.URLs), chaos.ServerPrefix)
	if o.AllowDestructive {
		_, _ = fmt.Fprintln(out, "Destructive faults are allowed: FLUSHALL destroys ALL data on them, and CONFIG and ACL change their settings temporarily.")
	} else {
		_, _ = fmt.Fprintln(out, "No other key and no setting is touched; the script cache is flushed.")
	}
}

// finish prints and writes the report, and returns an error with its exit code.
func finish(cmd *cli.Command, report *chaos.Report) error {
	out := cmd.Root().Writer
	if err := report.WriteText(out); err != nil {
		return noRun(err)
	}
	if err := writeReport(out, cmd.String("report"), report); err != nil {
		return noRun(err)
	}
	if !report.OK() {
		return &exitError{exitViolation, ""} // the report has described it
	}
	if report.Stopped != "" && report.Counts["acquired"] == 0 {
		return noRun(errors.New("the run ended before a lock was acquired: nothing was checked"))
	}
	return nil
}

// jsonName returns the name of the JSON file next to a report.
func jsonName(name string) string { return strings.TrimSuffix(name, ".html") + ".json" }

// checkReport checks before the run that the report can be written.
func checkReport(name string) error {
	if name == "" {
		return nil
	}
	for _, name := range []string{name, jsonName(name)} {
		_, missing := os.Stat(name)
		file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE, 0o666)
		if err != nil {
			return fmt.Errorf("the report cannot be written: %w; choose another file with --report, or --report \"\" for none", err)
		}
		_ = file.Close()
		if missing != nil {
			_ = os.Remove(name)
		}
	}
	return nil
}

// writeReport writes the report as HTML, and as JSON next to it.
func writeReport(out io.Writer, name string, report *chaos.Report) error {
	if name == "" {
		return nil
	}
	jsonFile := jsonName(name)
	for _, f := range []struct {
		name  string
		write func(io.Writer) error
	}{{name, report.WriteHTML}, {jsonFile, report.WriteJSON}} {
		file, err := os.Create(f.name)
		if err != nil {
			return fmt.Errorf("the report: %w", err)
		}
		if err := errors.Join(f.write(file), file.Close()); err != nil {
			return fmt.Errorf("the report %s: %w", f.name, err)
		}
	}
	_, err := fmt.Fprintf(out, "report: %s, %s\n", name, jsonFile)
	return err
}
