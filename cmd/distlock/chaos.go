package main

import (
	"context"

	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock/cmd/distlock/internal/chaoscmd"
)

func newChaos() *cli.Command {
	return &cli.Command{
		Name:        "chaos",
		Usage:       "test locks while servers, networks and clocks fail",
		UsageText:   chaosUsage,
		Description: chaosDescription(),
		Flags:       chaoscmd.Flags(),
		Action:      chaoscmd.Run,
		OnUsageError: func(ctx context.Context, cmd *cli.Command, err error, sub bool) error {
			return chaoscmd.NoRun(onUsageError(ctx, cmd, err, sub))
		},
	}
}
