package skip

import "testing"

// TestQuoteFormula checks that a spreadsheet cannot read a name in the checklist as a formula.
func TestQuoteFormula(t *testing.T) {
	for name, want := range map[string]string{
		"=1+1": `U&"=1+1"`, " @a": `U&" @a"`, `-\`: `U&"-\+00005C"`, "a=1": `"a=1"`,
	} {
		if got := quote(name); got != want {
			t.Errorf("%q: got %s, want %s", name, got, want)
		}
	}
}
