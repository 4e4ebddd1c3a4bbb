//go:build integration

package released_test

import (
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/test/released/worker"
)

// testSupport is in the path of the packages that only the project's tests import. They are no part of the promise.
const testSupport = "/internal/test/"

// A type check finds what the compiler would reject. It generates no code, which takes seconds for each program that holds a
// client of go-redis.
func TestTheExamplesOfTheLastReleaseCompileWithThisVersion(t *testing.T) {
	t.Parallel()
	source, err := worker.Source(worker.Release)
	require.NoError(t, err)
	positions := token.NewFileSet()
	programs, imports := make(map[string][]*ast.File), []string{}
	for _, pattern := range []string{
		"example_test.go", "single/example_test.go", "redlock/example_test.go", "memory/example_test.go",
		"sloglock/example_test.go", "chaos/example*_test.go", "examples/mutex/*.go", "examples/service/*.go",
	} {
		names, err := filepath.Glob(filepath.Join(source, pattern))
		require.NoError(t, err)
		for _, name := range names {
			if strings.HasPrefix(pattern, "examples/") && strings.HasSuffix(name, "_test.go") {
				continue
			}
			file, err := parser.ParseFile(positions, name, nil, 0)
			require.NoError(t, err)
			file.Decls = slices.DeleteFunc(file.Decls, isTestMain)
			programs[pattern] = append(programs[pattern], file)
			for _, spec := range file.Imports {
				if path, _ := strconv.Unquote(spec.Path.Value); !strings.Contains(path, testSupport) {
					imports = append(imports, path)
				}
			}
		}
		require.NotEmpty(t, programs[pattern], pattern)
	}

	checker := types.Config{
		Importer: compiledPackages(t, positions, imports),
		Error: func(err error) {
			isImportOfTestMain := strings.Contains(err.Error(), "imported and not used") || strings.Contains(err.Error(), testSupport)
			if !isImportOfTestMain {
				assert.NoError(t, err)
			}
		},
	}
	for pattern, files := range programs {
		_, _ = checker.Check(pattern, positions, files, nil)
	}
}

// isTestMain reports whether a declaration is TestMain. That is no part of an example, and may use internal packages.
func isTestMain(decl ast.Decl) bool {
	function, ok := decl.(*ast.FuncDecl)
	return ok && function.Name.Name == "TestMain"
}

// compiledPackages returns an importer of the given packages, as the working tree builds them.
func compiledPackages(t *testing.T, positions *token.FileSet, paths []string) types.Importer {
	list := exec.Command("go", append([]string{"list", "-export", "-f", "{{.ImportPath}} {{.Export}}"}, paths...)...)
	list.Stderr = os.Stderr
	out, err := list.Output()
	require.NoError(t, err)
	exports := make(map[string]string)
	for line := range strings.Lines(string(out)) {
		path, export, _ := strings.Cut(strings.TrimSpace(line), " ")
		exports[path] = export
	}
	return importer.ForCompiler(positions, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
}

func TestTheProgramInTheReadmeOfTheLastReleaseWorksWithThisVersion(t *testing.T) {
	t.Parallel()
	source, err := worker.Source(worker.Release)
	require.NoError(t, err)
	readme, err := os.ReadFile(filepath.Join(source, "README.md"))
	require.NoError(t, err)
	block := regexp.MustCompile("(?ms)^```go\n(package main\n.*?)^```$").FindSubmatch(readme)
	require.NotNil(t, block)

	// The program gets the test's server, and a timeout with which the speed of the machine does not matter.
	d, text := startDeployment(t, oneNode), string(block[1])
	for shown, used := range map[string]string{
		"127.0.0.1:6379":   d.addrs[0],
		"distlock.Config{": "distlock.Config{NodeTimeout: 10 * time.Second, ",
	} {
		require.Contains(t, text, shown)
		text = strings.ReplaceAll(text, shown, used)
	}
	file := filepath.Join(t.TempDir(), "main.go")
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	out, err := exec.Command("go", "run", "-gcflags="+worker.Quickly, file).CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Contains(t, string(out), "exporting")
	require.NotNil(t, d.do(t, "GET", "{myapp:export}:fence"), "the program has taken no lock")
	require.Nil(t, d.do(t, "GET", "myapp:export"), "the program has not released its lock")
}
