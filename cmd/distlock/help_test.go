package main

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock/cmd/distlock/internal/completion"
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

func TestEachHelpTopicIsListedAndPrinted(t *testing.T) {
	overview := strings.Join(helpOf(t), "\n")
	for _, topic := range helpTopics() {
		require.Regexp(t, `(?m)^  `+topic.Name+` +`+regexp.QuoteMeta(topic.Usage)+`$`, overview)
		require.Equal(t, 1, strings.Count(overview, "\n  "+topic.Name+" "), "a topic is not listed as a command")
		require.Contains(t, strings.Join(helpOf(t, "run"), "\n"), "distlock help "+topic.Name)

		code, stdout, stderr := inProcess("help", topic.Name)
		require.Zero(t, code, stderr)
		require.Empty(t, stderr)
		require.Contains(t, stdout, topic.Description)
		for line := range strings.SplitSeq(stdout, "\n") {
			require.LessOrEqual(t, len(line), 80, line)
		}
	}
}

func TestHelpPointsOnlyToTopicsThatExist(t *testing.T) {
	pointer := regexp.MustCompile(`distlock\s+help\s+([a-z-]+)`)
	for _, sub := range newRoot(nil).Commands {
		for _, match := range pointer.FindAllStringSubmatch(strings.Join(helpOf(t, sub.Name), "\n"), -1) {
			code, _, stderr := inProcess("help", match[1])
			require.Zero(t, code, stderr)
		}
	}
}

func TestAHelpTopicIsNotACommand(t *testing.T) {
	code, stdout, stderr := inProcess("signals", "--", "job")
	require.Equal(t, exit.Usage, code)
	require.Empty(t, stdout)
	require.Contains(t, stderr, `there is no command "signals"; did you mean "help signals"?`)

	code, _, stderr = inProcess("help", "signal")
	require.Equal(t, exit.Usage, code)
	require.Contains(t, stderr, `did you mean "help signals"?`)
	_, _, stderr = inProcess("help", "testing")
	require.NotContains(t, stderr, "did you mean")

	for _, shell := range completion.Shells {
		code, script, stderr := inProcess("completion", shell)
		require.Zero(t, code, stderr)
		require.NotRegexp(t, "connecting|signals|nesting", script)
	}
}

// The fields are promised, and only the help documents them.
func TestHelpNamesEveryJSONField(t *testing.T) {
	for command, fields := range map[string][]string{
		"status": jsonFields(reflect.TypeFor[statusReport]()),
		"list":   append(jsonFields(reflect.TypeFor[lockReport]()), "held_permits"),
		"check":  jsonFields(reflect.TypeFor[featuresReport]()),
	} {
		_, section, _ := strings.Cut(strings.Join(helpOf(t, command), "\n"), "\nJSON:\n")
		for _, field := range fields {
			require.Regexp(t, `\b`+field+`\b`, section, command)
		}
	}
}

// jsonFields returns the names in the JSON of a type, at any depth.
func jsonFields(typ reflect.Type) (names []string) {
	if typ.Kind() == reflect.Pointer || typ.Kind() == reflect.Slice {
		return jsonFields(typ.Elem())
	}
	if typ.Kind() != reflect.Struct {
		return nil
	}
	for field := range typ.Fields() {
		if name, _, _ := strings.Cut(field.Tag.Get("json"), ","); name != "" && name != "-" {
			names = append(names, name)
		}
		names = append(names, jsonFields(field.Type)...)
	}
	return names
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
