package yamlfile

import (
	"strings"
	"testing"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
)

// entriesOfX lists the entries of the mapping under the key x, or returns the error.
func entriesOfX(text string) string {
	root, err := Parse([]byte(text))
	if err != nil {
		return err.Error()
	}
	if root == nil {
		return "empty"
	}

	top, err := Pairs(root)
	if err != nil {
		return err.Error()
	}

	pairs, err := Pairs(top[len(top)-1].Value)
	if err != nil {
		return err.Error()
	}

	var entries []string
	for _, p := range pairs {
		entries = append(entries, p.Key.Value+"="+p.Value.Value)
	}

	return strings.Join(entries, " ")
}

func TestRead(t *testing.T) {
	for text, want := range map[string]string{
		"":                        "empty",
		"# nothing\n---\n":        "empty",
		"---\nx: {a: 1}\n---\n":   "a=1",
		"x: {a: &v 1, b: *v}":     "a=1 b=1",
		`{"x": {"a": "b\/c"}}`:    "a=b/c",
		"{\n\t\"x\": {\"a\": 1}}": "a=1",

		`{"x": {"a": "\ud842\udfb7"}}`: "a=\U00020BB7",

		"p: &p {a: 1, b: 2}\nx: {<<: *p, a: 3}":               "a=3 b=2",
		"p: &p {a: 1}\nq: &q {a: 2, b: 2}\nx: {<<: [*p, *q]}": "a=1 b=2",
		"p: &p {a: 1}\nq: &q {<<: *p, b: 2}\nx: {<<: *q}":     "b=2 a=1",
		"x: &x {<<: *x, a: 1}":                                "a=1",
		`x: {"<<": 1}`:                                        "<<=1",

		"x: {<<: 1}":             "line 1: expected the alias of a mapping after <<",
		"x:\n  a: 1\n  a: 2":     `line 3: mapping key "a" already defined at line 2`,
		"x: {[a]: 1}":            "line 1: expected a name before the colon",
		"x: {}\n---\n---\ny: {}": "line 4: a second YAML document starts here, after ---; put everything in one document",
	} {
		if got := entriesOfX(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestSyntaxErrors(t *testing.T) {
	for text, want := range map[string]string{
		"```yaml\nx: {}\n```":             "invalid YAML: found character that cannot start any token; check",
		"x:\n\ta: 1":                      "near line 2: found character that cannot start any token; line 2 begins with a tab",
		"x: 1\ny: “a: b”":                 "near line 2: mapping values are not allowed in this context; check the indentation, and put each value that has special characters in plain single quotes",
		"x: 1\n\x1a":                      "line 2 begins with an invisible character (U+001A)",
		"x:\u00a0a\ny: 1":                 "line 1 contains a no-break space",
		"x: |\n a\n \tb\ny: *\n# \u00a0c": "; check the indentation",
	} {
		if got := entriesOfX(text); !strings.Contains(got, want) {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
