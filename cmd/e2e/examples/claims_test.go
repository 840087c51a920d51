package examples

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// testFiles returns the sources of the repository's tests, by path.
var testFiles = sync.OnceValues(func() (map[string]string, error) {
	sources := map[string]string{}
	return sources, filepath.WalkDir(filepath.Join(root, "cmd"), func(file string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(file, "_test.go") {
			return err
		}
		source, err := os.ReadFile(file)
		sources[file] = string(source)
		return err
	})
})

// checkClaim checks that a test reads a section of a page: the test, or a declaration that it uses, must have the
// page's file name and the heading as strings. An empty heading stands for the whole page.
func checkClaim(test, file, heading string) error {
	sources, err := testFiles()
	if err != nil {
		return err
	}

	problem := fmt.Errorf("there is no test %s", test)
	for at, source := range sources {
		if !strings.Contains(source, "\nfunc "+test+"(t ") {
			continue
		}

		texts, err := stringsOf(sources, filepath.Dir(at), test)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(texts, func(s string) bool { return path.Base(s) == path.Base(file) }) &&
			(heading == "" || slices.Contains(texts, heading)) {
			return nil
		}

		problem = fmt.Errorf("%s does not read the section %q of %s", test, heading, file)
	}

	return problem
}

// stringsOf returns the string literals of a declaration in the tests of a directory, and of all declarations that it
// refers to.
func stringsOf(sources map[string]string, dir, name string) (texts []string, err error) {
	declarations := map[string][]ast.Node{}
	for at, source := range sources {
		if filepath.Dir(at) != dir {
			continue
		}

		file, err := parser.ParseFile(token.NewFileSet(), at, source, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}

		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				declarations[n.Name.Name] = append(declarations[n.Name.Name], n)
				return false
			case *ast.ValueSpec:
				for _, id := range n.Names {
					declarations[id.Name] = append(declarations[id.Name], n)
				}
				return false
			}

			return true
		})
	}

	var visit func(ast.Node) bool
	visit = func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.BasicLit:
			if text, err := strconv.Unquote(n.Value); err == nil {
				texts = append(texts, text)
			}
		case *ast.Ident:
			found := declarations[n.Name]
			delete(declarations, n.Name)
			for _, d := range found {
				ast.Inspect(d, visit)
			}
		}

		return true
	}

	visit(ast.NewIdent(name))
	return texts, nil
}
