package main

import (
	"context"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/cmd/distlock/internal/demo"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
)

func newDemo() *cli.Command {
	return &cli.Command{
		Name:  "demo",
		Usage: "show what a quorum lock does when servers fail",
		UsageText: `Example:
  distlock demo`,
		Description: `The demo takes about ten seconds, and needs no Redis: it starts five embedded
servers on 127.0.0.1. Lines marked ok are claims that the demo has checked.

Exit codes:
  0  every claim is true
  1  a claim is false; it is marked FALSE and repeated at the end`,
		Action: func(ctx context.Context, cmd *cli.Command) error {
			if cmd.Args().Present() {
				return exit.Usagef("demo takes no arguments")
			}
			return demo.Run(ctx, cmd.Root().Writer, connect.ForDemo, time.Second)
		},
	}
}
