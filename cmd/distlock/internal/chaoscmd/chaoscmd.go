// Package chaoscmd implements distlock chaos. It turns flags into a run of package chaos or of its
// simulation, displays the progress and writes the report.
package chaoscmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/cmd/distlock/internal/output"
	"github.com/lilith/distlock/cmd/distlock/internal/progress"
	"github.com/lilith/distlock/internal/advice/reword"
	"github.com/lilith/distlock/internal/advice/wording"
)

// Exit codes of distlock chaos, as in its help.
const (
	ExitViolation = 1
	ExitNoRun     = 2
)

// NoRun adds the exit code for a run that could not be started.
func NoRun(err error) error {
	return exit.Errorf(ExitNoRun, "%v", err)
}

// Run runs distlock chaos. Its error has an exit code.
func Run(ctx context.Context, cmd *cli.Command) error {
	if cmd.Args().Present() {
		return NoRun(exit.Usagef("chaos takes no arguments, only options; see distlock chaos --help"))
	}
	// Ctrl-C ends the run early; the report is still written.
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := checkConflicts(cmd); err != nil {
		return NoRun(err)
	}
	if os.Getenv(simulateEnv) == "" { // otherwise another process writes the report
		if err := checkReport(cmd.String("report")); err != nil {
			return NoRun(err)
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

// runReal runs clients and faults in real time.
func runReal(ctx context.Context, cmd *cli.Command) error {
	o, err := parseOptions(cmd)
	if err != nil {
		return NoRun(err)
	}
	out := cmd.Root().Writer
	servers := ""
	if usesServers(cmd) {
		d, err := connect.ForChaos(ctx, cmd)
		if err != nil {
			return NoRun(err)
		}
		if o.URLs, o.TLSConfig, o.Client, servers = d.URLs, d.TLSConfig, d.Client, d.Flag; d.Client != nil {
			defer d.Client.Close()
		}
		warn(out, &o)
	}
	warnOfSize(out, &o)
	display := progress.New(out, time.Now)
	o.Observe = display.Show
	words := glossary(cmd)
	wording.SetGlossary(&o, words)
	result, err := chaos.Run(ctx, o)
	display.End()
	if err != nil {
		err = NoRun(reword.Error(err, words))
	}
	if result == nil {
		return err
	}
	if err != nil && result.Conclusion() == report.Safe { // The headline must agree with the exit code.
		result.Doubts = append(result.Doubts, "The run ended with an error")
	}
	result.Command = withSecretFlags(cmd, result.Command+servers)
	finished := finish(cmd, result)
	if err == nil || finished == nil {
		return cmp.Or(err, finished)
	}
	return &exit.Error{Code: exit.Code(finished), Text: strings.TrimSpace(err.Error() + "\n" + finished.Error())}
}

// warn describes what the run changes on existing servers.
func warn(out io.Writer, o *chaos.Options) {
	_, _ = fmt.Fprintf(out, "The servers are checked, then used through proxies; keys named %s are created and deleted on them.\n",
		output.Quote(o.KeyPrefix+chaos.ServerPrefix+"*"))
	if o.AllowDestructive {
		_, _ = fmt.Fprintln(out, "Destructive faults are allowed: FLUSHALL destroys ALL data on them, "+
			"SCRIPT FLUSH all scripts, and clock faults change the expiry of all keys.")
	} else {
		_, _ = fmt.Fprintln(out, "No other key, script or setting is touched.")
	}
}

// warnOfSize says what a run on many nodes or with many clients costs. It only warns, because the cost depends on
// the machine: the later the nodes answer, the more connections the clients open.
func warnOfSize(out io.Writer, o *chaos.Options) {
	const (
		usualNodes, usualClients, most = 5, 6, 64 // as in chaos.Options
		manyPairs                      = 100      // of a node and a client
		megabytesPerPair               = 2
	)
	nodes, clients := cmp.Or(len(o.URLs), o.Nodes, usualNodes), cmp.Or(o.Clients, usualClients)
	if o.Client != nil {
		nodes = 1
	}
	if nodes*clients < manyPairs || max(nodes, clients) > most { // chaos.Run refuses the latter
		return
	}
	_, _ = fmt.Fprintf(out, "This is a large run: %d clients on %d nodes may need %d MB of memory for their connections.\n"+
		"If the machine runs out of memory or is too slow for a verdict, use fewer nodes or clients.\n",
		clients, nodes, nodes*clients*megabytesPerPair)
}
