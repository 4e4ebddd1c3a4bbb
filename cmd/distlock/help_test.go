package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
)

// helpOf returns the lines of a command's help.
func helpOf(t *testing.T, command ...string) []string {
	t.Helper()
	code, stdout, stderr := inProcess(append(command, "--help")...)
	require.Zero(t, code, stderr)
	return strings.Split(stdout, "\n")
}

func TestEveryHelpFits80ColumnsAndStartsWithAnExample(t *testing.T) {
	pages := [][]string{helpOf(t)}
	for _, sub := range newRoot(nil).Commands {
		pages = append(pages, helpOf(t, sub.Name))
	}
	for _, lines := range pages {
		require.Regexp(t, "^Example", lines[2], lines[0])
		require.Contains(t, lines[3], "distlock ")
		for _, line := range lines {
			require.LessOrEqual(t, len(line), 80, line)
		}
	}
}

func TestTheCommonFlagsAreOnTheFirstScreen(t *testing.T) {
	for command, flags := range map[string]string{
		"run": "node key once wait timeout ttl", "status": "node key json", "list": "node prefix json",
		"release": "node key token", "check": "node prefix ttl", "chaos": "node processes ttl restart-guard min-replicas report",
	} {
		screen := strings.Join(helpOf(t, command)[:23], "\n")
		for flag := range strings.FieldsSeq(flags) {
			require.Contains(t, screen, "\n  --"+flag+" ", command)
		}
	}
}

func TestHelpListsEveryFlagWithTheNameOfItsValue(t *testing.T) {
	for _, sub := range newRoot(nil).Commands {
		lines := helpOf(t, sub.Name)
		for _, flag := range sub.Flags {
			i := slices.IndexFunc(lines, func(line string) bool { return strings.HasPrefix(line, "  --"+flag.Names()[0]+" ") })
			require.Positive(t, i, "%s has no --%s", sub.Name, flag.Names()[0])
			if flag.(cli.DocGenerationFlag).TakesValue() {
				require.Regexp(t, `^  --\S+ [A-Z]+  `, lines[i])
			}
		}
	}
}

func TestHelpAndVersion(t *testing.T) {
	code, stdout, stderr := inProcess("--help")
	require.Zero(t, code, stderr)
	for _, command := range []string{"run", "status", "demo"} {
		require.Regexp(t, `(?m)^ +`+command+` {2,}\w`, stdout)
	}
	for _, help := range [][]string{{"help"}, {"help", "run"}} {
		code, stdout, stderr = inProcess(help...)
		require.Zero(t, code, stderr)
		require.Contains(t, stdout, "distlock run --node URL")
	}
	code, stdout, _ = inProcess("--version")
	require.Zero(t, code)
	require.Regexp(t, `^distlock version \S+`, stdout)
	code, same, _ := inProcess("version")
	require.Zero(t, code)
	require.Equal(t, stdout, same)
}

func TestHelpOfRunListsEveryExitCode(t *testing.T) {
	code, stdout, stderr := inProcess("run", "--help")
	require.Zero(t, code, stderr)
	for _, code := range []int{
		exit.Usage, exit.Unavailable, exit.Internal, exit.Held, exit.Lost, exit.TimedOut, exit.CannotRun, exit.NotFound,
	} {
		require.Regexp(t, fmt.Sprintf(`(?m)^ +%d  `, code), stdout)
	}
	for _, flag := range []string{"--node", "--key", "--ttl", "--wait", "--grace", connect.NodesEnv, "DISTLOCK_FENCING_TOKEN"} {
		require.Contains(t, stdout, flag)
	}
}
