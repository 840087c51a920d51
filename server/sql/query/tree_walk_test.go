package query

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// TestWalkKnowsAllNodes checks that every type with the method eval has a case in visitChildren.
func TestWalkKnowsAllNodes(t *testing.T) {
	read := func(file string) string {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}

	walk := read("tree_walk.go")
	method := regexp.MustCompile(`(?m)^func \(\w* ?\*?(\w+)\) eval\(\w* ?\*frame\)`)
	nodes := 0
	files, _ := filepath.Glob("*.go")
	for _, file := range files {
		for _, m := range method.FindAllStringSubmatch(read(file), -1) {
			nodes++
			if !regexp.MustCompile(`case .*\*` + m[1] + `[,:]`).MatchString(walk) {
				t.Errorf("%s: visitChildren has no case for %s", file, m[1])
			}
		}
	}

	if nodes == 0 {
		t.Error("no nodes were found")
	}
}

func TestWalkDoesNotAllocate(t *testing.T) {
	e := &boolExpr{args: []expr{&notExpr{arg: &columnExpr{}}, &caseExpr{els: &constExpr{}}}}
	if n := testing.AllocsPerRun(10, func() { anyExpr(e, isConst) }); n != 0 {
		t.Errorf("a walk made %v allocations", n)
	}
}
