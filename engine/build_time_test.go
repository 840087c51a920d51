package engine

import (
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"strings"
	"testing"
)

// TestImportersCompileNoGenericMethods verifies that importers cannot reach a generic type that has methods. Each of
// them would compile those methods again (see "Build time" in doc.go). Function bodies can use such types freely.
func TestImportersCompileNoGenericMethods(t *testing.T) {
	pkg, err := build.ImportDir(".", 0)
	if err != nil {
		t.Fatal(err)
	}

	fset := token.NewFileSet()
	var visible []ast.Node // the declarations that an importer may load
	hasMethods := map[string]bool{}
	for _, name := range pkg.GoFiles {
		file, err := parser.ParseFile(fset, name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}

		for _, decl := range file.Decls {
			switch f, ok := decl.(*ast.FuncDecl); {
			case !ok:
				visible = append(visible, decl)
			case f.Recv != nil:
				hasMethods[genericName(f.Recv.List[0].Type)] = true
				visible = append(visible, f.Type)
			case f.Name.IsExported():
				visible = append(visible, f.Type)
			}
		}
	}

	instances := 0
	for _, decl := range visible {
		ast.Inspect(decl, func(n ast.Node) bool {
			name := genericName(n)
			if name == "" {
				return true
			}

			instances++

			// A generic type of another package is assumed to have methods. The types of package iter have none.
			if hasMethods[name] || (strings.Contains(name, ".") && !strings.HasPrefix(name, "iter.")) {
				t.Errorf("%s: every importer of engine would compile the methods of %s again",
					fset.Position(n.Pos()), name)
				return false
			}

			return true
		})
	}

	if instances == 0 {
		t.Error("found no instance of a generic type, so nothing was checked")
	}
}

// genericName returns T if n has the form T[...] or *T[...], and "" otherwise.
func genericName(n ast.Node) string {
	switch n := n.(type) {
	case *ast.StarExpr:
		return genericName(n.X)
	case *ast.IndexExpr:
		return types.ExprString(n.X)
	case *ast.IndexListExpr:
		return types.ExprString(n.X)
	}

	return ""
}
