package pginspect

import (
	"strings"
	"testing"
)

func TestCastRange(t *testing.T) {
	const next = "nextval('public.s'::regclass)"
	for expression, want := range map[string]int64{
		"(" + next + ")::integer":                  1<<31 - 1,
		"((" + next + ")::smallint)::bigint":       1<<15 - 1,
		"((" + next + " * 10))::integer":           (1<<31 - 1) / 10,
		"((" + next + ")::integer * 10)":           (1<<31 - 1) / 10,
		"((" + next + ")::integer * (10)::bigint)": 1<<31 - 1,
		"('A'::text || (" + next + ")::integer)":   1<<31 - 1,
		"(" + next + " + '-1'::integer)":           1<<63 - 1,
	} {
		c := Column{Type: Numeric, Formula: &plain, cast: castRange(expression)}
		if _, got := c.bounds(); got != want {
			t.Errorf("%s: the limit is %d, want %d", expression, got, want)
		}
	}
}

// TestFormula parses default expressions in the form that pg_get_expr prints.
func TestFormula(t *testing.T) {
	const next = "nextval('public.s'::regclass)"
	for expression, want := range map[string]*Formula{
		next:                                 {Factor: 1},
		"(" + next + ")::text":               {Factor: 1},
		"(" + next + " * 10)":                {Factor: 10},
		"((" + next + " * 10) + 3)":          {Factor: 10, Add: 3},
		"(7 + (2 * (" + next + " - 1)))":     {Factor: 2, Add: 5},
		"('INV-'::text || " + next + ")":     {Factor: 1, Text: true, Prefix: "'INV-'", Length: 4},
		"concat('it''s ', " + next + ")":     {Factor: 1, Text: true, Prefix: "'it''s '", Length: 5},
		"format('A%sB'::text, " + next + ")": {Factor: 1, Text: true, Prefix: "'A'", Suffix: "'B'", Length: 2},
		"('I'::text || lpad((" + next + ")::text, 6, '0'::text))": {Factor: 1, Text: true,
			Prefix: "'I'", Length: 1, PadWidth: 6, MaxDigits: 6},
		`to_char(` + next + `, '"C"FM0999'::text)`: {Factor: 1, Text: true,
			Prefix: "'C'", Length: 1, PadWidth: 4, MaxDigits: 4},
		"((to_char(now(), 'YYYY'::text) || '-'::text) || " + next + ")": {Factor: 1, Text: true,
			Prefix: "((pg_catalog.to_char(pg_catalog.now(), 'YYYY'))::text || '-')::text", Length: -1},
		// These are unsupported. In particular, user-defined functions, operators and types must never be executed.
		"(0 - " + next + ")":                   nil,
		"(" + next + " + " + next + ")":        nil,
		"evil.to_char(" + next + ")":           nil,
		"(evil.now() || " + next + ")":         nil,
		"(" + next + " OPERATOR(evil.+) 1)":    nil,
		"(CURRENT_USER || " + next + ")":       nil,
		"(pg_sleep(9) || " + next + ")":        nil,
		"('x'::evil.y || " + next + ")":        nil,
		"to_char(" + next + ", '999'::text)":   nil,
		"(" + next + " * 9223372036854775807)": nil,
	} {
		switch got := formulaOf(expression); {
		case (got == nil) != (want == nil):
			t.Errorf("%s: %+v, want %+v", expression, got, want)
		case got != nil && *got != *want:
			t.Errorf("%s: %+v, want %+v", expression, *got, *want)
		}
	}

	f := Formula{Factor: 10, Add: 3}
	first, last := f.valueRange(0, 100)
	if first != 0 || last != 9 || f.apply(9) != 93 || f.invert(93) != 9 || f.apply(1<<62) != 1<<63-1 {
		t.Errorf("valueRange = %d to %d, apply(9) = %d, invert(93) = %d, apply(1<<62) = %d; want 0 to 9, 93, 9, MaxInt64",
			first, last, f.apply(9), f.invert(93), f.apply(1<<62))
	}

	sql := (&Formula{Text: true, Prefix: "'a'", Suffix: "'b'"}).numberSQL(`"c"`)
	if strings.Count(sql.String(), "'a'") != 4 {
		t.Error(sql)
	}
}
