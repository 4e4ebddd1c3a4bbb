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
  distlock chaos                # needs no Redis, and takes about a minute
  distlock chaos --node staging.example.com:6379 --prefix myapp:

Usage:
  distlock chaos [--processes | --node URL] [options]`,
		Description: `First, each scenario injects one fault at a critical moment. Then clients
contend for locks under random faults, and every lease is checked. The last
lines say what the lock has survived, and what to set. Without options, a run
tests the default Config on one Redis, on a master with a replica, and on
quorums of four and five.

Use staging servers, because a run adds load and scans all keys. Without
--allow-destructive, it changes only keys named PREFIXdistlock-chaos:*.

Scenarios:
` + help.Wrap("  ", strings.Join(chaos.Scenarios(), " ")) + `

Random faults:
` + help.Wrap("  ", strings.Join(rowNames(), " ")) + `

Exit codes:
  0  Passed: no bug was found; the report may still ask for a setting
  1  Violated: the library broke a guarantee; the report says how to repeat it
  2  Inconclusive: it could not run, it has tested too little, as on a busy
     machine, or a server setting is unsafe`,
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
