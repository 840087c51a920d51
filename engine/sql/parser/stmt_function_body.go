package parser

import (
	"strings"

	"seqd/engine/sql/meter"
)

// ParseStandardBody parses CreateFunctionStmt.BodyText again, and returns its statements.
func ParseStandardBody(m *meter.Meter, text string, literals Strings) (Result, error) {
	r, err := ParseMetered(m, "CREATE FUNCTION f() "+text, literals)
	if err != nil {
		return Result{}, err
	}
	return Result{Stmts: r.Stmts[0].Stmt.(*CreateFunctionStmt).Body}, nil
}

// IsReturn reports whether the text of a SQL-standard body, or of one of its statements, is a RETURN statement.
func IsReturn(text string) bool {
	const word = "RETURN"
	return len(text) >= len(word) && strings.EqualFold(text[:len(word)], word)
}
