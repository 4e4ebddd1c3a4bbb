package docs_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// root is the repository, and readme its first page.
const (
	root   = "../../"
	readme = root + "README.md"
)

// manual returns the file of a page in docs/.
func manual(name string) string { return "../" + name }

func glob(t *testing.T, patterns ...string) (files []string) {
	t.Helper()
	for _, pattern := range patterns {
		found, err := filepath.Glob(pattern)
		require.NoError(t, err)
		require.NotEmpty(t, found, pattern)
		files = append(files, found...)
	}
	return files
}

// pages returns the files that users read.
func pages(t *testing.T) []string { return glob(t, manual("*.md"), readme) }

// allPages also has those of maintainers.
func allPages(t *testing.T) []string {
	return glob(t, manual("*.md"), root+"*.md", root+".github/*.md", root+"design/*.md", root+"bench/faults/*.md")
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

func isProgram(b block) bool { return strings.HasPrefix(b.text, "package main") }

func TestEveryGoBlockIsInATest(t *testing.T) {
	var source strings.Builder
	for _, file := range glob(t, "*_test.go", "faults/*.go", "fence/*.go") {
		source.WriteString(read(t, file))
	}
	indent := regexp.MustCompile(`(?m)^\t+`)
	compiled := indent.ReplaceAllString(source.String(), "")
	for _, page := range pages(t) {
		for _, b := range blocks(t, page) {
			require.Contains(t, []string{"", "go", "sh", "sql", "conf", "crontab", "ini", "dockerfile", "yaml"}, b.language,
				"%s has a block that no test runs", page)
			if b.language == "go" && !isProgram(b) { // TestEveryCommandRuns runs programs
				require.True(t, strings.Contains(compiled, indent.ReplaceAllString(b.text, "")),
					"%s has a Go block that no test of docs/ runs: copy it into one verbatim:\n%s", page, b.text)
			}
		}
	}
}

func TestTheIndexListsEveryPage(t *testing.T) {
	index := read(t, manual("README.md"))
	for _, page := range glob(t, manual("*.md")) {
		if name := filepath.Base(page); name != "README.md" {
			require.Contains(t, index, "]("+name+")")
		}
	}
}

// link matches a Markdown link or image, and its target.
var link = regexp.MustCompile(`\]\(([^()\s]+)\)`)

func TestLinksHaveTargets(t *testing.T) {
	for _, page := range allPages(t) {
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
			_, err := os.Stat(target)
			require.NoError(t, err, "%s links to %s", page, m[1])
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
