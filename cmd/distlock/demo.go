package main

import (
	"context"

	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock/cmd/distlock/internal/demo"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
)

func newDemo() *cli.Command {
	return &cli.Command{
		Name:      "demo",
		Usage:     "show what a quorum lock does when servers fail, in about ten seconds",
		UsageText: "distlock demo",
		Description: `The demo starts five embedded Redis servers on free ports of 127.0.0.1 and stops them
at the end. No installation is needed. Lines marked ok are claims that the demo has
checked.

Exit codes:
   0  every claim is true
   1  a claim is false; it is marked FALSE and repeated at the end`,
		Action: func(ctx context.Context, cmd *cli.Command) error {
			if cmd.Args().Present() {
				return exit.Usagef("demo takes no arguments")
			}
			return demo.Run(ctx, cmd.Root().Writer)
		},
	}
}
