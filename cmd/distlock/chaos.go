package main

import (
	"context"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/cmd/distlock/internal/chaoscmd"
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
		Flags:  chaoscmd.Flags(),
		Action: chaoscmd.Run,
		OnUsageError: func(ctx context.Context, cmd *cli.Command, err error, sub bool) error {
			return chaoscmd.NoRun(onUsageError(ctx, cmd, err, sub))
		},
	}
}

func rowNames() []string {
	var names []string
	for _, r := range chaos.Rows() {
		names = append(names, r.String())
	}
	return names
}
