package help_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock/internal/help"
)

func TestAPageGroupsTheFlagsAndWrapsTheirTexts(t *testing.T) {
	help.Install()
	var out strings.Builder
	cmd := &cli.Command{
		Name: "brew", Usage: "make tea", UsageText: "Example:\n  brew --cups 2", Description: "It boils water.", Writer: &out,
		Flags: []cli.Flag{
			&cli.IntFlag{Name: "cups", Usage: "fill `N` cups", DefaultText: "1"},
			&cli.BoolFlag{Name: "milk", Category: "Extras", Usage: strings.Repeat("milk ", 12)},
			&cli.BoolFlag{Name: "quiet", Aliases: []string{"q", "silent"}, Usage: "do not whistle"},
		},
	}
	require.NoError(t, cmd.Run(t.Context(), []string{"brew", "--help"}))
	require.Equal(t, `brew: make tea

Example:
  brew --cups 2

Options:
  --cups N              fill N cups (default: 1)
  --quiet               do not whistle; also -q; also --silent

Extras:
  --milk                milk milk milk milk milk milk milk milk milk milk milk
                        milk

It boils water.
`, out.String())
}

func TestALineMayFillTheLastColumn(t *testing.T) {
	long := strings.Repeat("x", help.Width-len("> a "))
	require.Equal(t, "> a "+long, help.Wrap("> ", "a "+long))
	require.Equal(t, "> ab\n  "+long, help.Wrap("> ", "ab "+long))
}
