package jsontree

import (
	"strings"
	"testing"
)

// FuzzParse checks that no input causes a panic, and that a parsed value survives a round trip through text.
func FuzzParse(f *testing.F) {
	for _, s := range []string{
		`{"a": [1, 2.5e3, "x\u00e9\n", null, true]}`, `[`, `"\ud800"`, `{"a":1,"a":2}`, "tru", `"\`, "[1,]", "-",
	} {
		f.Add(s, true)
	}

	f.Fuzz(func(t *testing.T, s string, decode bool) {
		n, err := Parse(nil, s, decode)
		if err != nil || !decode {
			return
		}
		again, err := Parse(nil, string(n.AppendCompact(nil, nil, false)), true)
		if err != nil || again.Kind != n.Kind ||
			string(again.AppendCompact(nil, nil, false)) != string(n.AppendCompact(nil, nil, false)) {
			t.Fatalf("%q came out as %q: %v", s, n.AppendCompact(nil, nil, false), err)
		}
	})
}

// TestDepth checks that deep nesting causes an error rather than a stack overflow.
func TestDepth(t *testing.T) {
	if _, err := Parse(nil, strings.Repeat("[", 1_000_000), true); err == nil {
		t.Error("a million brackets are taken")
	}
}
