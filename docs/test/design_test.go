package docs_test

import (
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// filesOf returns the files and folders that a subsection of the review in DESIGN.md names, by the table
// that has them. In a list, a bare name is in the folder of the file before it.
func filesOf(t *testing.T, heading string) (tables [][]string) {
	t.Helper()
	_, section, found := strings.Cut(read(t, root+"DESIGN.md"), "\n### "+heading+"\n")
	require.True(t, found)
	section, _, _ = strings.Cut(section, "\n#")
	const name = "`([^`]+\\.go|[^`]+/)`"
	for _, table := range regexp.MustCompile(`(?m)(^\|.*\n)+`).FindAllString(section, -1) {
		var named []string
		for _, list := range regexp.MustCompile(name+"(, "+name+")*").FindAllString(table, -1) {
			dir := "."
			for _, m := range regexp.MustCompile(name).FindAllStringSubmatch(list, -1) {
				if strings.Contains(m[1], "/") {
					dir = path.Dir(m[1])
					named = append(named, m[1])
				} else {
					named = append(named, path.Join(dir, m[1]))
				}
				_, err := os.Stat(filepath.Join(root, named[len(named)-1]))
				require.NoError(t, err)
			}
		}
		tables = append(tables, named)
	}
	return tables
}

// The first tables of the review.
const (
	mainPath = iota
	featurePath
)

// tableOf returns which table has a file, or -1. A folder stands for its files that no table names.
func tableOf(tables [][]string, file string) int {
	if i := slices.IndexFunc(tables, func(named []string) bool { return slices.Contains(named, file) }); i >= 0 {
		return i
	}
	isFolder := func(name string) bool { return strings.HasPrefix(file, name) }
	return slices.IndexFunc(tables, func(named []string) bool { return slices.ContainsFunc(named, isFolder) })
}

func reviewTables(t *testing.T) [][]string {
	return slices.Concat(filesOf(t, "The path"), filesOf(t, "Outside the path"))
}

// rootFiles returns the source files of the root package.
func rootFiles(t *testing.T) []string {
	t.Helper()
	root, err := build.ImportDir(root, 0)
	require.NoError(t, err)
	return root.GoFiles
}

func TestTheReviewAccountsForEachFileOfTheLibrary(t *testing.T) {
	const format = `{{if and .Module .Module.Main}}{{range .GoFiles}}{{$.ImportPath}}/{{.}} {{end}}` +
		`{{range .EmbedFiles}}{{$.ImportPath}}/{{.}} {{end}}{{end}}`
	compiled, err := exec.Command("go", "-C", root, "list", "-deps", "-f", format, "./single", "./redlock").Output()
	require.NoError(t, err)
	tables := reviewTables(t)
	for file := range strings.FieldsSeq(string(compiled)) {
		file = strings.TrimPrefix(file, "github.com/lilith/distlock/")
		require.NotEqual(t, -1, tableOf(tables, file), "the review does not say whether %s is in the path", file)
	}
}

func TestEachPlantedBugThatBreaksSafetyIsInThePath(t *testing.T) {
	planted, err := filepath.Glob(root + "internal/test/mutants/planted_*.go")
	require.NoError(t, err)
	tables, unsafe := reviewTables(t), regexp.MustCompile(`Breaks: "[^"]*\b(?:I1|I7|I10|I15|rule 1)\b.*\n\s*File: "([^"]+)"`)
	for _, list := range planted {
		bugs := unsafe.FindAllStringSubmatch(read(t, list), -1)
		isOfService := slices.Contains([]string{"planted_service.go", "planted_transport.go", "planted_waiting.go"}, filepath.Base(list))
		require.Equal(t, isOfService, len(bugs) == 0, list)
		for _, bug := range bugs {
			require.Contains(t, []int{mainPath, featurePath}, tableOf(tables, bug[1]), bug[1])
		}
	}
}

func TestTheRulesAndTheSeamImportNoPartOfTheProtocol(t *testing.T) {
	const internal = "github.com/lilith/distlock/internal/"
	for name, allowed := range map[string][]string{
		"clock": {},
		"lease": {internal + "clock", internal + "retry"},
		"retry": {internal + "clock"},
		"queue": {internal + "clock", internal + "retry"},

		"recovery": {internal + "clock", internal + "majority"},
		"backend":  {internal + "clock", internal + "recovery"},

		"transport/window": {internal + "retry"},
		"transport/probe":  {internal + "retry"},
		"transport/admit":  {internal + "transport/window"},
	} {
		p, err := build.ImportDir(root+"internal/"+name, 0)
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
		file, err := parser.ParseFile(token.NewFileSet(), root+name, nil, 0)
		require.NoError(t, err)
		// The empty term confirms nothing. It goes with a refusal, which ends the lease.
		require.NotRegexp(t, `lease\.Term\{[^}]|\.End *[-+]?= `, read(t, root+name), "%s makes a term of its own", name)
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
		"newHandle": {"judge", "resume"},
		"Init":      {"newHandle"},
		"Apply":     {"applyExtension", "loseInRestart"},
	}, callers)
}

func TestOnlyTheLeasesOfACallTravelInAContext(t *testing.T) {
	var putters []string
	for _, folder := range []string{
		"", "single/", "redlock/", "memory/", "sloglock/", "internal/*/", "internal/advice/*/", "internal/transport/*/",
		"cmd/distlock/", "cmd/distlock/internal/*/",
	} {
		for _, file := range glob(t, root+folder+"*.go") {
			if !strings.HasSuffix(file, "_test.go") && strings.Contains(read(t, file), "context.WithValue(") {
				putters = append(putters, strings.TrimPrefix(file, root))
			}
		}
	}
	const probes = "cmd/distlock/internal/probes/connections.go" // net/http has no other way from a connection to its handler
	require.Equal(t, []string{"context.go", probes}, putters, "pass the fact in a field: see internal/backend")
}

func TestEachSituationOfTheTransportHasItsFunctionAndItsTest(t *testing.T) {
	const transport = root + "internal/transport/"
	var code strings.Builder
	for _, file := range glob(t, transport+"*.go", transport+"*/*.go", root+"internal/test/compare/play/*_test.go") {
		code.WriteString(read(t, file))
	}
	page := read(t, root+"design/transport.md")
	rows := regexp.MustCompile("(?m)^\\|.*\\| `(\\w+)` \\| `([\\w.]+)` \\|$").FindAllStringSubmatch(page, -1)
	require.NotEmpty(t, rows)
	for _, row := range rows {
		for _, name := range row[1:] {
			if strings.HasSuffix(name, ".txt") {
				require.FileExists(t, transport+"testdata/"+name)
			} else {
				require.True(t, regexp.MustCompile(`\nfunc (\(.*?\) )?`+name+`\(`).MatchString(code.String()), "there is no %s", name)
			}
		}
	}
	for _, transcript := range glob(t, transport+"testdata/*.txt") {
		require.Contains(t, page, "`"+filepath.Base(transcript)+"`")
	}
}

func TestEachRelianceOnGoRedisHasATest(t *testing.T) {
	var code strings.Builder
	for _, file := range glob(t, root+"internal/*/*_test.go", root+"internal/test/*/*_test.go", root+"cmd/distlock/*_test.go") {
		code.WriteString(read(t, file))
	}
	rows := regexp.MustCompile(`(?m)^\| .*`).FindAllString(read(t, root+"design/go-redis.md"), -1)
	require.Greater(t, len(rows), 1)
	for _, row := range rows[1:] { // after the heading
		tests := regexp.MustCompile("`(Test\\w+)`").FindAllStringSubmatch(row, -1)
		require.NotEmpty(t, tests, "this row names no test: %s", row)
		for _, test := range tests {
			require.True(t, strings.Contains(code.String(), "\nfunc "+test[1]+"("), "there is no %s", test[1])
		}
	}
}

func TestThePageOfTheTestsNamesEachPackageBelowChaos(t *testing.T) {
	packages, err := os.ReadDir(root + "internal/chaos")
	require.NoError(t, err)
	for _, p := range packages {
		require.Contains(t, read(t, root+"design/tests.md"), "`"+p.Name()+"`", "the page does not say what is in internal/chaos/")
	}
}
