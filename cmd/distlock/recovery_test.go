package main

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
)

func TestTheFlagForNoRecoveryGoesBeforeItsVariable(t *testing.T) {
	for _, c := range []struct {
		variable string
		flags    []string
		want     bool
	}{
		{"", nil, false},
		{"", []string{"--no-recovery"}, true},
		{"1", nil, true},
		{"\"true\"\r", nil, true},
		{"0", nil, false},
		{"false", []string{"--no-recovery"}, true},
		{"1", []string{"--no-recovery=false"}, false},
	} {
		t.Setenv(connect.NoRecoveryEnv, c.variable)
		got := !c.want
		cmd := &cli.Command{Flags: []cli.Flag{connect.NoRecoveryFlag("")}, Action: func(_ context.Context, cmd *cli.Command) error {
			got = cmd.Bool("no-recovery")
			return nil
		}}
		require.NoError(t, cmd.Run(t.Context(), slices.Concat([]string{"distlock"}, c.flags)))
		require.Equal(t, c.want, got, "%q %q", c.variable, c.flags)
	}
}

func TestAVariableThatCannotBeReadIsAUsageErrorAndIsNotRepeated(t *testing.T) {
	t.Setenv(connect.NoRecoveryEnv, "secret")
	nodes := flags(startNodes(t, 1))
	for _, command := range [][]string{args("run", nodes, "--", "true"), args("check", nodes)} {
		code, _, stderr := inProcess(command...)
		require.Equal(t, exit.Usage, code, stderr)
		require.Contains(t, stderr, connect.NoRecoveryEnv)
		require.NotContains(t, stderr, "secret")
	}
	code, _, stderr := inProcess(args("status", nodes)...)
	require.Zero(t, code, "status takes no lock: %s", stderr)
}

func TestStatusNamesThePauseAfterAFailoverOnlyWhileItLasts(t *testing.T) {
	var during, after obstacles
	during.addRecentEvents(time.Hour, 3*time.Second)
	require.Contains(t, during.Pause, "4s after a failover")
	after.addRecentEvents(unknownAge, 5*time.Second)
	require.Empty(t, after.Pause)
}
