package main

import (
	"context"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/cmd/distlock/internal/chaoscmd"
)

func newChaos() *cli.Command {
	return &cli.Command{
		Name:  "chaos",
		Usage: "inject faults while clients use locks, and check the guarantees",
		UsageText: "distlock chaos [options]\n" +
			"distlock chaos --scenario NAME[,NAME...] [options]\n" +
			"distlock chaos --processes [options]\n" +
			"distlock chaos --node URL [--node URL ...] [--allow-destructive] [options]\n" +
			"distlock chaos (--sentinel URL | --cluster URL) [options]\n" +
			"distlock chaos --simulate [--seeds N] [options]",
		Description: `First, each scenario aims one fault at the moment that matters, such as the restart of a
node that the holder needs. Then clients contend for locks while servers, networks, clocks
and clients fail at random, and every lease is checked. Without options a run takes less
than a minute and needs no server. It answers for one Redis, for a master with a replica,
and for quorums of four and five.

   --processes  use redis-server processes, and clients in processes of their own
   --node       check your own servers, then use them behind proxies. Only keys named
                distlock-chaos:*, after --prefix, are changed. FLUSHALL and SCRIPT FLUSH
                need --allow-destructive. --sentinel and --cluster work alike
   --simulate   run the library on virtual time, hundreds of runs a minute for each
                processor. The same seed gives the same run, and chooses the settings

The last lines say what is safe, and what to set. They hold for the run's settings: give
yours with --ttl, --node-timeout, --restart-guard, --min-replicas and --prefix.

Scenarios: ` + strings.Join(chaos.Scenarios(), " ") + `

Random faults: ` + strings.Join(rowNames(), " ") + `

Exit codes:
   0  nothing was violated; the run may still be inconclusive, or ask for a setting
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
	for _, r := range history.Rows() {
		names = append(names, r.String())
	}
	return names
}
