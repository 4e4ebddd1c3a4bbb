package main

import (
	"context"
	"slices"

	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock/cmd/distlock/internal/completion"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
)

func newCompletion() *cli.Command {
	return &cli.Command{
		Name:  "completion",
		Usage: "print a shell script that completes commands and flags",
		UsageText: `Example: add the line for your shell to its start-up file.
  ~/.bashrc                   eval "$(distlock completion bash)"
  ~/.zshrc, after compinit    eval "$(distlock completion zsh)"
  ~/.config/fish/config.fish  distlock completion fish | source

Usage:
  distlock completion bash|zsh|fish`,
		Action: func(_ context.Context, cmd *cli.Command) error {
			shell := cmd.Args().First()
			if cmd.NArg() != 1 || !slices.Contains(completion.Shells, shell) {
				return exit.Usagef("completion takes the name of one shell: bash, zsh or fish")
			}
			return completion.Write(cmd.Root().Writer, shell, cmd.Root())
		},
	}
}
