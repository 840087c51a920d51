package repocheck

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"strings"
	"testing"
)

// function is a node of the call graph.
type function struct {
	dir, receiver, name string
	parameters          int // -1 if the function is variadic.
	calls               []*ast.CallExpr
}

func (f *function) String() string {
	return f.dir + ":" + strings.TrimPrefix(f.receiver+"."+f.name, ".")
}

// TestNoAssertionUnderApply checks that the state machine and its observers cannot reach invariant.Broken. A check that
// failed there would stop every replica, and stop it again at every replay.
//
// The call graph matches names and argument counts, so it errs on the side of too many calls. It does not follow
// function values. If it reports a call that cannot happen, rename one of the two functions.
func TestNoAssertionUnderApply(t *testing.T) {
	byName := callGraph(t)
	imports := repository(t, false)
	paths := map[*function]string{}
	var queue []*function
	for _, name := range []string{"Apply", "Restore", "Applied", "Restored", "Leased"} {
		for _, f := range byName[name] {
			if f.receiver == "FSM" || f.receiver == "logObserver" {
				paths[f] = f.String()
				queue = append(queue, f)
			}
		}
	}

	reached := map[string]bool{}
	for ; len(queue) > 0; queue = queue[1:] {
		from := queue[0]
		reached[from.String()] = true
		if from.dir == "engine/invariant" {
			t.Fatalf("an assertion can run under Apply:\n%s", paths[from])
		}

		for _, call := range from.calls {
			name, method := callee(call)
			for _, to := range byName[name] {
				visible := to.dir == from.dir ||
					(method && ast.IsExported(name) && imports[from.dir][module+"/"+to.dir])
				fits := to.parameters < 0 || to.parameters == len(call.Args) ||
					(len(call.Args) == 1 && to.parameters > 1 && isCall(call.Args[0]))
				if visible && fits && paths[to] == "" {
					paths[to] = paths[from] + "\n" + to.String()
					queue = append(queue, to)
				}
			}
		}
	}

	for _, want := range []string{"engine:Store.applyReserve", "raftfsm/allocator:Sequence.serveQueue"} {
		if !reached[want] {
			t.Errorf("%s runs under Apply, but the call graph does not reach it", want)
		}
	}
}

// callGraph returns the functions of the state machine and the packages around it, by name.
func callGraph(t *testing.T) map[string][]*function {
	byName := map[string][]*function{}
	goFiles(t, func(path string, source []byte) {
		dir := filepath.ToSlash(filepath.Dir(path))
		if strings.HasSuffix(path, "_test.go") || !matchesAny("raftfsm* engine*", dir) {
			return
		}

		file, err := parser.ParseFile(token.NewFileSet(), path, source, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}

		for _, decl := range file.Decls {
			if d, ok := decl.(*ast.FuncDecl); ok {
				byName[d.Name.Name] = append(byName[d.Name.Name], newFunction(dir, d))
			}
		}
	})

	return byName
}

func newFunction(dir string, d *ast.FuncDecl) *function {
	f := &function{dir: dir, name: d.Name.Name, parameters: d.Type.Params.NumFields()}
	ast.Inspect(d, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CallExpr:
			f.calls = append(f.calls, n)
		case *ast.Field:
			if _, variadic := n.Type.(*ast.Ellipsis); variadic {
				f.parameters = -1
			}
		}

		return true
	})

	if d.Recv != nil {
		typ := d.Recv.List[0].Type
		if pointer, ok := typ.(*ast.StarExpr); ok {
			typ = pointer.X
		}
		if name, ok := typ.(*ast.Ident); ok {
			f.receiver = name.Name
		}
	}

	return f
}

// callee returns the name of the called function, and whether it follows a dot.
func callee(call *ast.CallExpr) (name string, qualified bool) {
	switch fun := call.Fun.(type) {
	case *ast.Ident:
		return fun.Name, false
	case *ast.SelectorExpr:
		return fun.Sel.Name, true
	}

	return "", false
}

func isCall(e ast.Expr) bool {
	_, ok := e.(*ast.CallExpr)
	return ok
}
