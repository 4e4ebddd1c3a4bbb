//go:build integration

package chaoscmd_test

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock/cmd/distlock/internal/chaoscmd"
	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/internal/test/redistest"
)

func TestMain(m *testing.M) { redistest.VerifyNoLeaks(m) }

func TestTooManyServersAreBlamedOnTheFlagThatWasGiven(t *testing.T) {
	addrs := make([]string, 65)
	for i := range addrs {
		addrs[i] = redistest.ClosedAddr(t)
	}
	list := strings.Join(addrs, ",")
	t.Setenv(connect.NodesEnv, list)
	for want, args := range map[string][]string{
		"the number of servers given with --node is 65":           {"--node", list},
		"the number of servers given with --nodes-from-env is 65": {"--nodes-from-env"},
		"--nodes is 65": {"--nodes", "65"},
	} {
		t.Run(args[0], func(t *testing.T) {
			cmd := &cli.Command{Flags: chaoscmd.Flags(), Action: chaoscmd.Run, Writer: io.Discard}
			err := cmd.Run(t.Context(), append([]string{"chaos", "--report", ""}, args...))
			require.ErrorContains(t, err, want+": it must be from 1 to 64")
			require.Equal(t, chaoscmd.ExitNoRun, exit.Code(err))
		})
	}
}
