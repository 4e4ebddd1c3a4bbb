package main

import (
	"context"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/cmd/distlock/internal/chaoscmd"
	"github.com/lilith/distlock/internal/help"
)

func newChaos() *cli.Command {
	return &cli.Command{
		Name:  "chaos",
		Usage: "test locks while servers, networks and clocks fail",
		UsageText: `Examples:
  distlock chaos                # needs no Redis, and takes less than a minute
  distlock chaos --node staging.example.com:6379 --restart-guard 0

Usage:
  distlock chaos [--processes | --node URL | --simulate] [options]`,
		Description: `First, each scenario injects one fault at a critical moment. Then clients
contend for locks under random faults, and every lease is checked. The last
lines say what is safe and what to set. Without options, a run tests one
Redis, a master with a replica, and quorums of four and five.

Use staging servers, because a run adds load and scans all keys. Without
--allow-destructive, it changes only keys named PREFIXdistlock-chaos:*.

Scenarios:
` + help.Wrap("  ", strings.Join(chaos.Scenarios(), " ")) + `

Random faults:
` + help.Wrap("  ", strings.Join(rowNames(), " ")) + `

Exit codes:
  0  nothing was violated; the report may still ask for a setting
  1  something was violated: the report has the command that repeats it
  2  it could not run, or it is inconclusive: it has tested too little, as on
     a busy machine, or a server setting is unsafe`,
		Flags:  chaoscmd.Flags(),
		Action: chaoscmd.Run,
		OnUsageError: func(ctx context.Context, cmd *cli.Command, err error, sub bool) error {
			return chaoscmd.NoRun(onUsageError(ctx, cmd, err, sub))
		},
	}
}

func rowNames() []string {
	var names []string
	for _, r := range history.Rows() {
		names = append(names, r.String())
	}
	return names
}
