package function

import (
	"strings"

	"seqd/server/sql/builtin"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

func init() {
	register(map[string]Func{
		"pg_get_functiondef": withStandardBody(orUser(functionText(functionDefinition), userDefinition),
			userHeader, "\n"),
		"pg_relation_is_publishable": func(_ Session, _ *Call, a []Value) (Value, error) {
			return pgtypes.NewBool(a[0].OID() >= 16384), nil
		},
	})
}

// functionDefinition implements pg_get_functiondef.
func functionDefinition(fn *builtin.Function) (string, bool) {
	r, row := builtin.Row("pg_proc", "oid", fn.OID)
	if row == nil || fn.Kind == 'a' {
		return "", false
	}

	col := func(name string) pgtypes.Value { return row[r.ColumnAt(name)] }
	var b strings.Builder
	b.WriteString("CREATE OR REPLACE FUNCTION " + parser.QuoteIdent(fn.Schema) + "." +
		parser.QuoteIdent(fn.Name) + "(" + functionArguments(fn, true) + ")\n")
	result, _ := functionResult(fn)
	_, lang := builtin.Row("pg_language", "oid", col("prolang").OID())
	b.WriteString(" RETURNS " + result + "\n LANGUAGE " + parser.QuoteIdent(lang[1].Text()) + "\n")

	words := traits(fn, col)
	if len(words) > 0 {
		b.WriteString(" " + strings.Join(words, " ") + "\n")
	}

	switch body := fn.Body; {
	case strings.HasPrefix(body, "RETURN"), strings.HasPrefix(body, "BEGIN"):
		b.WriteString(body + "\n")

	default:
		b.WriteString("AS ")
		if bin := col("probin"); !bin.IsNull() {
			b.WriteString("'" + bin.Text() + "', ")
		}

		tag := "$function$"
		if fn.Kind == 'p' {
			tag = "$procedure$"
		}

		b.WriteString(tag + col("prosrc").Text() + tag + "\n")
	}

	return b.String(), true
}

// traits returns the words between LANGUAGE and AS.
func traits(fn *builtin.Function, col func(string) pgtypes.Value) []string {
	var words []string
	if fn.Kind == 'w' {
		words = append(words, "WINDOW")
	}

	words = append(words, map[byte][]string{'i': {"IMMUTABLE"}, 's': {"STABLE"}}[fn.Volatility]...)
	switch col("proparallel").Text() {
	case "s":
		words = append(words, "PARALLEL SAFE")
	case "r":
		words = append(words, "PARALLEL RESTRICTED")
	}

	if fn.Strict {
		words = append(words, "STRICT")
	}
	if col("prosecdef").Bool() {
		words = append(words, "SECURITY DEFINER")
	}
	if col("proleakproof").Bool() {
		words = append(words, "LEAKPROOF")
	}

	cost := 100.0
	if l := col("prolang").OID(); l == 12 || l == 13 {
		cost = 1
	}
	if c := col("procost").Float(); c != cost {
		words = append(words, "COST "+pgtypes.TextOf(pgtypes.Float4, col("procost")))
	}
	if rows := col("prorows").Float(); rows > 0 && rows != 1000 {
		words = append(words, "ROWS "+pgtypes.TextOf(pgtypes.Float4, col("prorows")))
	}

	return words
}
