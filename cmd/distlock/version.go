package main

import (
	"context"
	"runtime/debug"

	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock/cmd/distlock/internal/exit"
)

func newVersion() *cli.Command {
	return &cli.Command{
		Name:      "version",
		Usage:     "print the version",
		UsageText: "Example:\n  distlock version",
		Action: func(_ context.Context, cmd *cli.Command) error {
			if cmd.Args().Present() {
				return exit.Usagef("version takes no arguments")
			}
			cli.ShowVersion(cmd.Root())
			return nil
		},
	}
}

// version returns the version of the module, or the revision if the build has no version.
func version() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "unknown"
	}
	if v := info.Main.Version; v != "" && v != "(devel)" {
		return v
	}
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" {
			return "(devel) " + s.Value
		}
	}
	return "(devel)"
}
