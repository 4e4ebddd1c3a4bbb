package docs_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// pages returns the files of the manual, relative to this directory.
func pages(t *testing.T) []string {
	t.Helper()
	found, err := filepath.Glob("*.md")
	require.NoError(t, err)
	require.NotEmpty(t, found)
	return append(found, "../README.md")
}

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	return string(text)
}

// A block is a fenced code block.
type block struct{ language, text string }

var fenced = regexp.MustCompile("(?ms)^```([a-z]*)\n(.*?)^```$")

func blocks(t *testing.T, page string) []block {
	t.Helper()
	var found []block
	for _, m := range fenced.FindAllStringSubmatch(read(t, page), -1) {
		found = append(found, block{m[1], m[2]})
	}
	return found
}

func TestEveryGoBlockIsInATest(t *testing.T) {
	tests, err := filepath.Glob("*_test.go")
	require.NoError(t, err)
	var source strings.Builder
	recipes, err := filepath.Glob("recipes/*/*.go")
	require.NoError(t, err)
	for _, file := range slices.Concat(tests, recipes, []string{"faults/export_test.go"}) {
		source.WriteString(read(t, file))
	}
	indent := regexp.MustCompile(`(?m)^\t+`)
	compiled := indent.ReplaceAllString(source.String(), "")
	for _, page := range pages(t) {
		for _, b := range blocks(t, page) {
			require.Contains(t, []string{"", "go", "sh", "sql", "crontab", "ini", "dockerfile", "yaml"}, b.language,
				"%s has a block that no test runs", page)
			if b.language == "go" && page != "tutorial.md" { // TestEveryCommandRuns saves the tutorial's files
				require.True(t, strings.Contains(compiled, indent.ReplaceAllString(b.text, "")),
					"%s has a Go block that no test of docs/ runs: copy it into one verbatim:\n%s", page, b.text)
			}
		}
	}
}

func TestTheReadmeListsEveryPage(t *testing.T) {
	_, index, _ := strings.Cut(read(t, "../README.md"), "\n## Documentation\n")
	for _, page := range pages(t) {
		if page != "../README.md" {
			require.Contains(t, index, "](docs/"+page+")")
		}
	}
}

func TestPagesAreFewAndShort(t *testing.T) {
	require.LessOrEqual(t, len(pages(t)), 20+1, "the manual has at most 20 pages beside the README")
	for _, page := range pages(t) {
		limit := 18 << 10
		if page == "../README.md" {
			limit = 8 << 10
		}
		require.LessOrEqual(t, len(read(t, page)), limit, page)
	}
}

func TestUsersPagesDoNotSpeakOfTheLibrarysInsides(t *testing.T) {
	for _, page := range pages(t) {
		require.NotRegexp(t, `(?i)tombstone|\bcopies\b|hand-over|companion`, read(t, page), "%s: see design/", page)
	}
}

// link matches a Markdown link or image, and its target.
var link = regexp.MustCompile(`\]\(([^()\s]+)\)`)

func TestLinksHaveTargets(t *testing.T) {
	others := []string{"../DESIGN.md", "../CHANGELOG.md", "../.github/CONTRIBUTING.md", "../.github/SECURITY.md"}
	design, err := filepath.Glob("../design/*.md")
	require.NoError(t, err)
	for _, page := range slices.Concat(pages(t), others, design) {
		text := fenced.ReplaceAllString(read(t, page), "")
		for _, m := range link.FindAllStringSubmatch(text, -1) {
			if strings.Contains(m[1], "://") {
				continue
			}
			file, anchor, _ := strings.Cut(m[1], "#")
			target := page
			if file != "" {
				target = filepath.Join(filepath.Dir(page), file)
			}
			require.FileExists(t, target, "%s links to %s", page, m[1])
			if anchor != "" {
				require.Contains(t, anchors(read(t, target)), anchor, "%s links to %s", page, m[1])
			}
		}
	}
}

var heading = regexp.MustCompile(`(?m)^#+ +(.*)$`)

// anchors returns the names that GitHub gives to the headings of a page.
func anchors(page string) []string {
	var names []string
	for _, m := range heading.FindAllStringSubmatch(fenced.ReplaceAllString(page, ""), -1) {
		name := regexp.MustCompile(`[^\p{L}\p{N}\- _]`).ReplaceAllString(strings.ToLower(m[1]), "")
		names = append(names, strings.ReplaceAll(name, " ", "-"))
	}
	return names
}
