package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const moduleRoot = "../../.."

// invariants returns the numbers of all invariants. A test in chaos keeps their table complete.
func invariants(t *testing.T) (numbers []string) {
	t.Helper()
	page, err := os.ReadFile(moduleRoot + "/design/chaos.md")
	require.NoError(t, err)
	for _, row := range regexp.MustCompile(`(?m)^\| (I\d+) \|`).FindAllStringSubmatch(string(page), -1) {
		numbers = append(numbers, row[1])
	}
	require.NotEmpty(t, numbers)
	return numbers
}

func TestEveryBugCanBePlanted(t *testing.T) {
	_, err := plant(moduleRoot, catalogue())
	require.NoError(t, err)
}

func TestEveryProgramOfTheExplorerHasABug(t *testing.T) {
	files, err := filepath.Glob(moduleRoot + "/internal/test/explore/*_test.go")
	require.NoError(t, err)
	var source strings.Builder
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		source.Write(text)
	}
	programs := regexp.MustCompile(`\{name: "(.+?)", nodes:`).FindAllStringSubmatch(source.String(), -1)
	require.NotEmpty(t, programs)
	for _, p := range programs {
		finds := func(m Mutant) bool { return m.Test == explorer+p[1] || m.Test == pairs+p[1] }
		require.True(t, slices.ContainsFunc(catalogue(), finds), p[1])
	}
}

func TestEveryInvariantAndGuaranteeHasABug(t *testing.T) {
	var broken []string
	for _, m := range catalogue() {
		broken = append(broken, strings.Split(m.Breaks, ", ")...)
	}
	for _, number := range invariants(t) {
		require.Contains(t, broken, number)
	}

	page, err := os.ReadFile(moduleRoot + "/docs/guarantees.md")
	require.NoError(t, err)
	table := regexp.MustCompile(`(?s)\| Guarantee \|.*?\n\n`).FindString(string(page))
	guarantees := regexp.MustCompile(`\n\| (.+?) \|`).FindAllStringSubmatch(table, -1)
	require.NotEmpty(t, guarantees)
	for _, g := range guarantees {
		require.Contains(t, broken, strings.ToLower(g[1]))
	}
}
