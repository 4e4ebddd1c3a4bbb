package transport_test

import (
	"go/ast"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyKeepingProgressChangesWhereARequestIs(t *testing.T) {
	fields := []string{"lane", "flight", "isUnawaited", "isCopied"}
	paths, err := filepath.Glob("*.go")
	require.NoError(t, err)
	var elsewhere []string
	for _, path := range slices.DeleteFunc(paths, func(path string) bool { return !isProductCode(path) }) {
		function := ""
		ast.Inspect(parse(t, path), func(node ast.Node) bool {
			switch n := node.(type) {
			case *ast.FuncDecl:
				function = n.Name.Name
			case *ast.CallExpr:
				called, _ := n.Fun.(*ast.SelectorExpr)
				return called == nil || called.Sel.Name != "keepingProgress"
			case *ast.AssignStmt:
				for _, left := range n.Lhs {
					if field, is := left.(*ast.SelectorExpr); is && slices.Contains(fields, field.Sel.Name) {
						elsewhere = append(elsewhere, function+" sets "+field.Sel.Name)
					}
				}
			}
			return true
		})
	}
	// The first is the field of a writeMark, and the second comes before any progress.
	require.Equal(t, []string{"send sets flight", "Send sets lane"}, elsewhere)
}
