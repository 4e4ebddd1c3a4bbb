package released_test

import (
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The examples and the tests of the manual check how the names are used.
func TestEachDocumentedNameExists(t *testing.T) {
	packages := make(map[string]*types.Package)
	for _, dir := range []string{
		".", "single", "redlock", "memory", "sloglock", "chaos", "chaos/history", "chaos/report", "extra/gocronlock", "extra/otellock",
	} {
		p := declarationsIn(t, filepath.Join("../../..", dir))
		packages[p.Name()] = p
	}
	list, err := os.ReadFile("testdata/names.txt")
	require.NoError(t, err)
	require.NotEmpty(t, list)
	for name := range strings.FieldsSeq(string(list)) {
		parts := strings.Split(name, ".") // the package, a name in it, and perhaps a field or a method
		require.Contains(t, packages, parts[0])
		found := packages[parts[0]].Scope().Lookup(parts[1])
		if found != nil && len(parts) > 2 {
			found, _, _ = types.LookupFieldOrMethod(found.Type(), true, nil, parts[2])
		}
		assert.NotNil(t, found, "%s is gone", name)
	}
}

// declarationsIn returns what the package in dir declares. It loads no imports, so that the adapters' dependencies are
// not needed, and therefore ignores type errors.
func declarationsIn(t *testing.T, dir string) *types.Package {
	found, err := build.ImportDir(dir, 0)
	require.NoError(t, err)
	positions := token.NewFileSet()
	var files []*ast.File
	for _, name := range found.GoFiles {
		file, err := parser.ParseFile(positions, filepath.Join(dir, name), nil, 0)
		require.NoError(t, err)
		files = append(files, file)
	}
	checker := types.Config{IgnoreFuncBodies: true, Error: func(error) {}}
	p, _ := checker.Check(dir, positions, files, nil)
	return p
}
