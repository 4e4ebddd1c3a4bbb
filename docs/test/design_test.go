package docs_test

import (
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// rootFiles returns the source files of the root package.
func rootFiles(t *testing.T) []string {
	t.Helper()
	root, err := build.ImportDir(root, 0)
	require.NoError(t, err)
	return root.GoFiles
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

func TestOnlyTheAuditedFunctionsCreateOrLengthenALease(t *testing.T) {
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
	for _, functions := range callers {
		slices.Sort(functions) // The names of the files must not matter.
	}
	require.Equal(t, map[string][]string{
		"NewTerm":   {"prepare", "resume"},
		"newHandle": {"judge", "resume"},
		"Init":      {"newHandle"},
		"Apply":     {"applyExtension", "loseInRestart"},
	}, callers)
}

func TestOnlyTheLeasesOfACallTravelInAContext(t *testing.T) {
	const sources = `{{if and .Module .Module.Main}}{{range .GoFiles}}{{$.Dir}}/{{println .}}{{end}}{{end}}`
	files, err := exec.Command("go", "-C", root, "list", "-deps", "-f", sources, "./cmd/distlock", "./memory", "./sloglock").Output()
	require.NoError(t, err)
	module, err := filepath.Abs(root)
	require.NoError(t, err)
	forFaultTests := regexp.MustCompile(`^(chaos|internal/chaos|internal/rig)(/|$)`)
	var putters []string // the folder of each file that puts a value into a context
	for file := range strings.Lines(string(files)) {
		file = strings.TrimSpace(file)
		folder, err := filepath.Rel(module, filepath.Dir(file))
		require.NoError(t, err)
		if !forFaultTests.MatchString(folder) && strings.Contains(read(t, file), "context.WithValue(") {
			putters = append(putters, folder)
		}
	}
	const probes = "cmd/distlock/internal/probes" // net/http has no other way from a connection to its handler
	const hooks = "internal/transport"            // It copies the program's own values, and adds none of the library.
	require.ElementsMatch(t, []string{".", probes, hooks}, putters, "pass the fact in a field: see internal/backend")
}
