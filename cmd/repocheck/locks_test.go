package repocheck

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"regexp"
	"strings"
	"testing"
)

var logCall = regexp.MustCompile(`(?i)log(ger)?\.(Debug|Info|Warn|Error|Log)$`)

// TestReplicationLogsWithoutLocks finds functions in raftfsm that log between a Lock and the next Unlock. Writing
// to the server log can block. Every goroutine that needs the mutex then blocks too, which also stops the
// simulation's clock.
func TestReplicationLogsWithoutLocks(t *testing.T) {
	goFiles(t, func(path string, source []byte) {
		if !strings.HasPrefix(path, "raftfsm/") || strings.HasSuffix(path, "_test.go") {
			return
		}

		fset := token.NewFileSet()
		file, err := parser.ParseFile(fset, path, source, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}

		for _, d := range file.Decls {
			for _, call := range logsUnderLock(d) {
				t.Errorf("%s: log this after the Unlock", fset.Position(call))
			}
		}
	})
}

func logsUnderLock(function ast.Node) (calls []token.Pos) {
	locked := false
	ast.Inspect(function, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncLit:
			calls = append(calls, logsUnderLock(n.Body)...)
			return false
		case *ast.DeferStmt:
			return false
		case *ast.CallExpr:
			switch name := types.ExprString(n.Fun); {
			case len(n.Args) == 0 && (strings.HasSuffix(name, ".Lock") || strings.HasSuffix(name, ".RLock")):
				locked = true
			case strings.HasSuffix(name, ".Unlock") || strings.HasSuffix(name, ".RUnlock"):
				locked = false
			case locked && logCall.MatchString(name):
				calls = append(calls, n.Pos())
			}
		}

		return true
	})

	return calls
}
