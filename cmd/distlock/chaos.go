package main

import (
	"cmp"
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
   --node       check your own servers, then use them behind proxies. Only keys named
                distlock-chaos:*, after --prefix, are changed. FLUSHALL needs
                --allow-destructive
   --simulate   run the library on virtual time, hundreds of runs a minute for each
                processor. The same seed gives the same run, and chooses the settings

The headline is safe, violated or inconclusive. It holds for the settings beside it:
give yours with --ttl, --node-timeout, --restart-guard and --prefix.

Faults: ` + strings.Join(rowNames(), " ") + `

Exit codes:
   0  nothing was violated; a short or interrupted run is inconclusive all the same
   1  something was violated: the report describes it and has the command that repeats it
   2  it could not run, no lock was acquired, or a setting of the servers is unsafe`,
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
		&cli.DurationFlag{Name: "duration", Usage: "inject faults for `TIME`; also ends a simulation", DefaultText: "25s, or 20 TTLs"},
		&cli.IntFlag{Name: "nodes", Usage: "use `N` servers", DefaultText: "5"},
		&cli.IntFlag{Name: "clients", Usage: "use `N` clients; some have several workers that share a Locker", DefaultText: "6"},
		&cli.StringFlag{Name: "faults", Usage: "inject only `NAMES`, separated by commas"},
		&cli.DurationFlag{Name: "ttl", Usage: "your Config.TTL: leases last for about `TIME`", DefaultText: "800ms"},
		&cli.DurationFlag{Name: "node-timeout", Usage: "your Config.NodeTimeout, a `TIME`", DefaultText: "200ms, at most TTL/2"},
		&cli.DurationFlag{
			Name: "restart-guard", DefaultText: "5/4 of the TTL",
			Usage: "your Config.RestartGuard, a `TIME`; 0 turns it off, which is the library's default",
		},
		&cli.StringFlag{Name: "prefix", Aliases: []string{"key-prefix"}, Usage: "your Config.KeyPrefix: all keys begin with `PREFIX`"},
		&cli.BoolFlag{Name: "processes", Usage: "start redis-server and client processes"},
		&cli.BoolFlag{Name: "plain", Usage: "start the servers without TLS"},
		&cli.StringSliceFlag{Name: "node", Usage: "use the server at `URL` (redis://, rediss://); repeat it for more servers"},
		&cli.BoolFlag{Name: "nodes-from-env", Usage: "like --node, with the URLs in $" + nodesEnv + ", which is ignored otherwise"},
		&cli.StringFlag{Name: "password-file", Usage: "`FILE` with the password for URLs without one; or set $" + passwordEnv},
		&cli.IntFlag{Name: "min-replicas", Usage: "with --node: your Config.MinReplicas, `N`"},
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
	// A later signal ends the process, in case a server hangs. One that follows at once does not:
	// timeout(1) signals both the process and its group.
	defer context.AfterFunc(ctx, func() { time.AfterFunc(time.Second, stop) })()
	return runReal(ctx, cmd)
}

// chaosConflict returns an error for options that cannot be combined.
func chaosConflict(cmd *cli.Command) error {
	modes := 0
	for _, chosen := range []bool{cmd.IsSet("processes"), cmd.IsSet("node"), cmd.Bool("nodes-from-env"), cmd.IsSet("simulate")} {
		if chosen {
			modes++
		}
	}
	switch {
	case modes > 1:
		return usageError("--processes, --node, --nodes-from-env and --simulate exclude one another: choose one")
	case usesServers(cmd) && cmd.IsSet("nodes"):
		return usageError("--nodes cannot be combined with --node: the number of URLs is the number of servers")
	case cmd.Bool("plain") && (usesServers(cmd) || cmd.IsSet("simulate")):
		return usageError("--plain is for servers that the run starts: leave it out with --node and with --simulate")
	case cmd.Bool("allow-destructive") && !usesServers(cmd):
		return usageError("--allow-destructive is for servers given by --node: leave it out")
	}
	for _, name := range []string{"password-file", "min-replicas"} {
		if cmd.IsSet(name) && !usesServers(cmd) {
			return usageError("--%s is for servers given by --node: leave it out", name)
		}
	}
	for _, name := range []string{"seeds", "jobs", "miniredis", "months"} {
		if cmd.IsSet(name) && !cmd.Bool("simulate") {
			return usageError("--%s needs --simulate", name)
		}
	}
	for _, name := range []string{"nodes", "clients", "faults", "ttl", "node-timeout", "restart-guard", "prefix"} {
		if cmd.IsSet(name) && cmd.Bool("simulate") {
			return usageError("--%s cannot be combined with --simulate: the seed decides", name)
		}
	}
	for _, name := range []string{"nodes", "clients", "seeds", "jobs"} {
		if cmd.IsSet(name) && cmd.Int(name) < 1 {
			return usageError("--%s is %d: it must be at least 1", name, cmd.Int(name))
		}
	}
	for _, name := range []string{"duration", "node-timeout"} {
		if cmd.IsSet(name) && cmd.Duration(name) <= 0 {
			return usageError("--%s is %v: it must be above 0", name, cmd.Duration(name))
		}
	}
	return nil
}

// runReal runs clients and faults in real time.
func runReal(ctx context.Context, cmd *cli.Command) error {
	o, err := chaosOptions(cmd)
	if err != nil {
		return noRun(err)
	}
	out := cmd.Root().Writer
	if len(o.URLs) > 0 {
		warn(out, &o)
	}
	display := newProgressDisplay(out, time.Now)
	o.Observe = display.show
	report, err := chaos.Run(ctx, o)
	display.end()
	if err != nil {
		err = noRun(errors.New(strings.ReplaceAll(chaosFlagNames(err.Error()), "distlock: ", "")))
	}
	if report == nil {
		return err
	}
	report.Command, report.Stopped = withSecretFlags(cmd, report.Command), chaosFlagNames(report.Stopped)
	for i, f := range report.Findings {
		report.Findings[i].Problem, report.Findings[i].Remedy = chaosFlagNames(f.Problem), chaosFlagNames(f.Remedy)
	}
	finished := finish(cmd, report)
	if err == nil || finished == nil {
		return cmp.Or(err, finished)
	}
	return &exitError{codeOf(finished), strings.TrimSpace(err.Error() + "\n" + finished.Error())}
}

// warn describes what the run changes on existing servers.
func warn(out io.Writer, o *chaos.Options) {
	_, _ = fmt.Fprintf(out, "The servers are checked, then used through proxies; keys named %s are created and deleted on them.\n",
		shown(o.KeyPrefix+chaos.ServerPrefix+"*"))
	if o.AllowDestructive {
		_, _ = fmt.Fprintln(out, "Destructive faults are allowed: FLUSHALL destroys ALL data on them, "+
			"and clock faults change the expiry of all keys.")
	} else {
		_, _ = fmt.Fprintln(out, "No other key and no setting is touched; the script cache is flushed.")
	}
}
