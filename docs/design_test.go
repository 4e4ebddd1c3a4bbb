package docs_test

import (
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// review returns the section of DESIGN.md with the reading path.
func review(t *testing.T) string {
	t.Helper()
	_, section, found := strings.Cut(read(t, "../DESIGN.md"), "\n## A review of safety\n")
	require.True(t, found)
	section, _, _ = strings.Cut(section, "\n## ")
	return section
}

// rootFiles returns the source files of the root package.
func rootFiles(t *testing.T) []string {
	t.Helper()
	root, err := build.ImportDir("..", 0)
	require.NoError(t, err)
	return root.GoFiles
}

func TestTheReviewAccountsForEachFileOfTheRoot(t *testing.T) {
	const name = "`([^`]+\\.[a-z]+|[^`]+/)`"
	var named []string
	for _, list := range regexp.MustCompile(name+"(, "+name+")*").FindAllString(review(t), -1) {
		dir := "." // in a list, a bare name is in the folder of the file before it
		for _, m := range regexp.MustCompile(name).FindAllStringSubmatch(list, -1) {
			file := m[1]
			if !strings.Contains(file, "/") {
				file = path.Join(dir, file)
			} else if !strings.HasSuffix(file, "/") {
				dir = path.Dir(file)
			}
			_, err := os.Stat(filepath.Join("..", file))
			require.NoError(t, err)
			named = append(named, file)
		}
	}
	require.Subset(t, named, rootFiles(t))
}

func TestTheFunctionsOfTheReviewAreInTheirFiles(t *testing.T) {
	lists := regexp.MustCompile("((?:`\\w+`(?:, | and | to )?)+) in `([^`]+\\.go)`").FindAllStringSubmatch(review(t), -1)
	require.NotEmpty(t, lists)
	for _, list := range lists {
		source := read(t, "../"+list[2])
		for _, m := range regexp.MustCompile("`(\\w+)`").FindAllStringSubmatch(list[1], -1) {
			require.Regexp(t, `(?m)^func (\(.*?\) )?`+m[1]+`\(`, source, list[0])
		}
	}
}

func TestLeaseQueueAndRetryImportNoPartOfTheProtocol(t *testing.T) {
	const internal = "github.com/lilith/distlock/internal/"
	for name, allowed := range map[string][]string{
		"clock": {},
		"lease": {internal + "clock"},
		"retry": {internal + "clock"},
		"queue": {internal + "clock", internal + "retry"},
	} {
		p, err := build.ImportDir("../internal/"+name, 0)
		require.NoError(t, err)
		for _, imported := range p.Imports {
			if isStandard := !strings.Contains(imported, "."); !isStandard {
				require.Contains(t, allowed, imported, "package %s", name)
			}
		}
	}
}

func TestOnlyTheFunctionsOfTheReviewCreateOrLengthenALease(t *testing.T) {
	callers := map[string][]string{"NewTerm": nil, "newHandle": nil, "Init": nil, "Apply": nil}
	for _, name := range rootFiles(t) {
		file, err := parser.ParseFile(token.NewFileSet(), "../"+name, nil, 0)
		require.NoError(t, err)
		require.NotRegexp(t, `lease\.Term\{|\.End *[-+]?= `, read(t, "../"+name), "%s makes a term of its own", name)
		function := ""
		for node := range ast.Preorder(file) {
			switch n := node.(type) {
			case *ast.FuncDecl:
				function = n.Name.Name
			case *ast.SelectorExpr:
				if list, watched := callers[n.Sel.Name]; watched {
					callers[n.Sel.Name] = append(list, function)
				}
			}
		}
	}
	require.Equal(t, map[string][]string{
		"NewTerm":   {"prepare", "resume"},
		"newHandle": {"finish", "resume"},
		"Init":      {"newHandle"},
		"Apply":     {"applyExtension"},
	}, callers)
}

func TestContributingNamesEachPackageBelowChaos(t *testing.T) {
	packages, err := os.ReadDir("../chaos/internal")
	require.NoError(t, err)
	for _, p := range packages {
		require.Contains(t, read(t, "../.github/CONTRIBUTING.md"), "`"+p.Name()+"`", "the page does not say what is in chaos/internal/")
	}
}
