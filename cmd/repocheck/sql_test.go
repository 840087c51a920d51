package repocheck

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"regexp"
	"strings"
	"testing"
)

// examiners matches the source files of the commands that work on users' databases.
var examiners = regexp.MustCompile(
	`^cmd/seqd/(tools/(advance|detach|doctor|seqsync|pginspect)/|(advance|doctor|return|sync|grants)\w*\.go$)`)

// TestToolsUseOneSQLLayer checks that seqd advance, doctor, sync and return connect only through pgclient, which
// accepts only pgsql.Text, and that only pgsql turns a variable into such text.
func TestToolsUseOneSQLLayer(t *testing.T) {
	goFiles(t, func(name string, source []byte) {
		if !strings.HasPrefix(name, "cmd/seqd/") || strings.HasSuffix(name, "_test.go") ||
			path.Base(path.Dir(name)) == "pgsql" {
			return
		}

		files := token.NewFileSet()
		file, err := parser.ParseFile(files, name, source, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}

		ast.Inspect(file, func(n ast.Node) bool {
			if fault := bypassesSQLLayer(n, examiners.MatchString(name)); fault != "" {
				t.Errorf("%s: %s", files.Position(n.Pos()), fault)
			}
			return true
		})
	})
}

// bypassesSQLLayer describes how n could bypass the layer, or returns "".
func bypassesSQLLayer(n ast.Node, isExaminer bool) string {
	switch n := n.(type) {
	case *ast.ImportSpec:
		if isExaminer &&
			(strings.Contains(n.Path.Value, "/jackc/") || strings.HasPrefix(n.Path.Value, `"database/sql`)) {
			return "connect through pgclient instead of importing " + n.Path.Value
		}
		if n.Name != nil && strings.HasSuffix(n.Path.Value, `/pgsql"`) {
			return "import pgsql under its own name, so that this test sees its uses"
		}
	case *ast.TypeSpec:
		if isSQLType(n.Type) {
			return "use the types of pgsql directly, so that this test sees the conversions"
		}
	case *ast.CallExpr:
		if isSQLType(n.Fun) {
			if _, constant := n.Args[0].(*ast.BasicLit); !constant {
				return "only a string literal may be converted to SQL; use pgsql.Format, Identifier, Literal or OneOf"
			}
		}
	}

	return ""
}

// isSQLType reports whether e is pgsql.Text or pgsql.Template, or a pointer to one of them.
func isSQLType(e ast.Expr) bool {
	switch e := ast.Unparen(e).(type) {
	case *ast.StarExpr:
		return isSQLType(e.X)
	case *ast.SelectorExpr:
		pkg, _ := e.X.(*ast.Ident)
		return pkg != nil && pkg.Name == "pgsql" && (e.Sel.Name == "Text" || e.Sel.Name == "Template")
	}

	return false
}
