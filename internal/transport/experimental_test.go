package transport_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
	"github.com/lilith/distlock/internal/transport"
)

// A cache is a wrapper of a client, as programs have them.
type cache struct{ redis.UniversalClient }

const goRedis = "github.com/redis/go-redis/v9"

func TestExperimentalClientsAndOptionsAreRecognized(t *testing.T) {
	require.Equal(t, transport.MultiDB, transport.Of(new(redis.MultiDBClient)).Kind)
	require.Equal(t, transport.MultiDB, transport.Of(cache{new(redis.MultiDBClient)}).Kind)

	hasCache := func(client redis.UniversalClient) bool {
		defer client.Close()
		return transport.Of(client).Settings.HasCache
	}
	config, addr := new(redis.ClientSideCacheConfig), redistest.ClosedAddr(t)
	require.False(t, hasCache(redis.NewClient(&redis.Options{Addr: addr})))
	require.False(t, hasCache(redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{addr}})))
	require.True(t, hasCache(redis.NewClient(&redis.Options{Addr: addr, ClientSideCacheConfig: config})))
	require.True(t, hasCache(redis.NewClient(&redis.Options{Addr: addr, ClientSideCache: redis.NewLocalCache(*config)})))
	require.True(t, hasCache(redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{addr}, ClientSideCacheConfig: config})))
}

func TestNoCodeUsesAnExperimentalNameOfGoRedis(t *testing.T) {
	tier.Heavy(t)
	names := experimentalNames(t)
	require.True(t, names["MultiDBClient"] && names["AutoPipeliner"] && names["ClientSideCacheConfig"])
	root := filepath.Join("..", "..")
	require.NoError(t, filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case path == filepath.Join(root, "bench") || entry.Name() == "testdata": // bench measures AutoPipeline
			return fs.SkipDir
		case !isProductCode(path):
			return nil
		}
		file := parse(t, path)
		if slices.ContainsFunc(file.Imports, func(i *ast.ImportSpec) bool { return strings.Contains(i.Path.Value, goRedis) }) {
			for node := range ast.Preorder(file) {
				switch n := node.(type) {
				case *ast.SelectorExpr:
					require.False(t, names[n.Sel.Name], "%s uses %s", path, n.Sel)
				case *ast.KeyValueExpr:
					key, _ := n.Key.(*ast.Ident)
					require.False(t, key != nil && names[key.Name], "%s sets %s", path, key)
				}
			}
		}
		return nil
	}))
}

// experimentalNames has the exported names of go-redis whose declarations are marked as experimental.
// A method does not count if another declaration has the same name and no mark, such as Close.
func experimentalNames(t *testing.T) map[string]bool {
	dir, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", goRedis).Output()
	require.NoError(t, err)
	paths, err := filepath.Glob(filepath.Join(strings.TrimSpace(string(dir)), "*.go"))
	require.NoError(t, err)
	marked, methods, unmarked := make(map[string]bool), make(map[string]bool), make(map[string]bool)
	note := func(in map[string]bool, doc *ast.CommentGroup, names ...*ast.Ident) {
		for _, name := range names {
			if !name.IsExported() || !strings.Contains(strings.ToLower(doc.Text()), "experimental") {
				unmarked[name.Name] = true
			} else {
				in[name.Name] = true
			}
		}
	}
	for _, path := range slices.DeleteFunc(paths, func(path string) bool { return !isProductCode(path) }) {
		file := parse(t, path)
		for node := range ast.Preorder(file) {
			switch n := node.(type) {
			case *ast.FuncDecl:
				note(methods, n.Doc, n.Name)
			case *ast.Field:
				note(marked, n.Doc, n.Names...)
			case *ast.GenDecl:
				for _, spec := range n.Specs {
					switch s := spec.(type) {
					case *ast.TypeSpec:
						note(marked, commentAbove(file, n), s.Name)
					case *ast.ValueSpec:
						note(marked, n.Doc, s.Names...)
						note(marked, s.Doc, s.Names...)
					}
				}
			}
		}
	}
	for name := range methods {
		marked[name] = marked[name] || !unmarked[name]
	}
	return marked
}

// commentAbove returns the doc comment, also if an empty line follows it, as that of AutoPipeliner.
func commentAbove(file *ast.File, decl *ast.GenDecl) *ast.CommentGroup {
	for _, comment := range file.Comments {
		if comment.End()+token.Pos(len("\n\n")) == decl.Pos() {
			return comment
		}
	}
	return decl.Doc
}

func isProductCode(path string) bool {
	return strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go")
}

func parse(t *testing.T, path string) *ast.File {
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments|parser.SkipObjectResolution)
	require.NoError(t, err)
	return file
}
