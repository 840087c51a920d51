package parser

import "testing"

func TestTokensAreNotAllocated(t *testing.T) {
	allocs := testing.AllocsPerRun(10, func() {
		l, err := newLexer(nil, `SELECT a, "b", 'c', 1 + $1 FROM t`)
		for tok := (token{kind: tokIdent}); err == nil && tok.kind != tokEOF; {
			err = l.next(&tok)
		}
	})
	if allocs > 1 { // The lexer itself.
		t.Errorf("the lexer made %v allocations", allocs)
	}
}
