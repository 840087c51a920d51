package builtin

import (
	"fmt"
	"strings"

	"seqd/engine"
	"seqd/server/sql/pgtypes"
)

// This file declares the functions, operators and casts of the extensions that provide a type. They cannot be
// recorded from PostgreSQL, where the OIDs of these types differ between databases.

// declare adds a strict, immutable function whose implementation is registered under source.
func (t *extensionTables) declare(extension, name, source string, result pgtypes.OID, args ...pgtypes.OID) *Function {
	fn := &Function{
		Extension:  extension,
		Name:       name,
		Source:     source,
		Kind:       'f',
		Volatility: 'i',
		Strict:     true,
		Result:     result,
		Args:       args,
	}
	fn.OID = uint32(engine.ExtensionOID(fmt.Sprint(extension, ".", name, args)))
	fn.names(nil, "", nil)
	t.addFunction(fn)
	return fn
}

// declareOperator adds a binary operator. All operators that an extension has under one name share their OID.
func (t *extensionTables) declareOperator(name string, fn *Function) {
	m := ExtensionMember{Extension: fn.Extension, Name: name, Operator: true}
	t.members[m.OID()] = m
	t.operators[name] = append(t.operators[name], &Operator{
		OID:    m.OID(),
		Name:   name,
		Left:   fn.Args[0],
		Right:  fn.Args[1],
		Result: fn.Result,
		Func:   fn,
	})
}

// declareCast adds a cast. If fn is nil, the types are binary coercible.
func (t *extensionTables) declareCast(source, target pgtypes.OID, context byte, fn *Function) {
	c := &Cast{Source: source, Target: target, Context: context, Method: 'b', Func: fn}
	if fn != nil {
		c.Method = 'f'
	}
	t.casts[castKey{source, target}] = c
}

// addCitext declares the members of citext for one of the type's two OIDs.
func (t *extensionTables) addCitext(ci pgtypes.OID) {
	const x, text, boolean = "citext", pgtypes.Text, pgtypes.Bool
	t.members[ci] = ExtensionMember{Extension: x, Name: x}

	for _, op := range [][2]string{{"=", "eq"}, {"<>", "ne"}, {"<", "lt"}, {"<=", "le"}, {">", "gt"}, {">=", "ge"}} {
		t.declareOperator(op[0], t.declare(x, "citext_"+op[1], "citext_"+op[1], boolean, ci, ci))
		if op[1] != "eq" && op[1] != "ne" {
			t.declareOperator("~"+op[0]+"~", t.declare(x, "citext_pattern_"+op[1], "citext_"+op[1], boolean, ci, ci))
		}
	}

	for _, op := range [][2]string{
		{"~", "texticregexeq"}, {"!~", "texticregexne"}, {"~~", "texticlike"}, {"!~~", "texticnlike"},
	} {
		for _, pattern := range []pgtypes.OID{ci, text} {
			fn := t.declare(x, op[1], op[1], boolean, ci, pattern)
			t.declareOperator(op[0], fn)
			t.declareOperator(op[0]+"*", fn)
		}
	}

	t.declare(x, "citext_cmp", "citext_cmp", pgtypes.Int4, ci, ci)
	t.declare(x, "citext_smaller", "citext_smaller", ci, ci, ci)
	t.declare(x, "citext_larger", "citext_larger", ci, ci, ci)

	for _, name := range []string{"min", "max"} {
		fn := t.declare(x, name, "aggregate_dummy", ci, ci)
		fn.Kind = 'a'
		fn.Strict = false
	}

	t.declareCast(ci, text, 'i', nil)
	t.declareCast(ci, pgtypes.Varchar, 'i', nil)
	t.declareCast(ci, pgtypes.BPChar, 'a', nil)
	t.declareCast(text, ci, 'a', nil)
	t.declareCast(pgtypes.Varchar, ci, 'a', nil)
	t.declareCast(pgtypes.BPChar, ci, 'a', t.declare(x, x, "rtrim1", ci, pgtypes.BPChar))
	t.declareCast(boolean, ci, 'a', t.declare(x, x, "booltext", ci, boolean))
	t.declareCast(pgtypes.Inet, ci, 'a', t.declare(x, x, "network_show", ci, pgtypes.Inet))
	t.addCitextSearches(ci)
}

// addCitextSearches declares the case-insensitive versions of the functions that search in a string.
func (t *extensionTables) addCitextSearches(ci pgtypes.OID) {
	const text, texts = pgtypes.Text, pgtypes.TextArray

	// The first two arguments are always citext. In a body, S and P stand for them as text.
	define := func(name, body string, result pgtypes.OID, more ...pgtypes.OID) {
		fn := t.declare("citext", name, "sql:citext."+name, result, append([]pgtypes.OID{ci, ci}, more...)...)
		fn.Body = "SELECT " + strings.NewReplacer("S", "$1::text", "P", "$2::text").Replace(body)
		fn.Set = name == "regexp_matches" || name == "regexp_split_to_table"
	}

	// A later flag overrides an earlier one, so the caller's flag c makes the search case-sensitive.
	for _, f := range []struct {
		name   string
		result pgtypes.OID
	}{
		{"regexp_match", texts},
		{"regexp_matches", texts},
		{"regexp_split_to_array", texts},
		{"regexp_split_to_table", text},
	} {
		define(f.name, f.name+"(S, P, 'i')", f.result)
		define(f.name, f.name+"(S, P, 'i' || $3)", f.result, text)
	}

	define("regexp_replace", "regexp_replace(S, P, $3, 'i')", text, text)
	define("regexp_replace", "regexp_replace(S, P, $3, 'i' || $4)", text, text, text)
	define("strpos", "strpos(lower(S), lower(P))", pgtypes.Int4)

	// The prefix ***= makes the rest of a pattern a literal string.
	define("replace", "regexp_replace(S, '***=' || P, $3::text, 'gi')", text, ci)
	define("split_part", "(regexp_split_to_array(S, '***=' || P, 'i'))[$3]", text, pgtypes.Int4)
	define("translate", "translate(translate(S, lower(P), $3), upper(P), $3)", text, text)
}

// addHstore declares the members of hstore. The type is opaque, so only the constructors are implemented. The other
// functions are declared so that a call fails with 0A000 (feature_not_supported) instead of resolving to another
// function.
func (t *extensionTables) addHstore() {
	const x, h, text, texts, boolean = "hstore", pgtypes.Hstore, pgtypes.Text, pgtypes.TextArray, pgtypes.Bool
	t.members[h] = ExtensionMember{Extension: x, Name: x}

	declare := func(names string, result pgtypes.OID, args ...pgtypes.OID) (fn *Function) {
		for name := range strings.FieldsSeq(names) {
			fn = t.declare(x, name, "hstore."+name, result, args...)
		}
		return fn
	}

	t.declareCast(texts, h, 'e', t.declare(x, x, "hstore_from_array", h, texts))
	t.declareCast(h, pgtypes.JSON, 'e', declare("hstore_to_json_loose hstore_to_json", pgtypes.JSON, h))
	t.declareCast(h, pgtypes.JSONB, 'e', declare("hstore_to_jsonb_loose hstore_to_jsonb", pgtypes.JSONB, h))
	declare(x, h, pgtypes.Record)
	t.declare(x, x, "hstore_from_text", h, text, text).Strict = false
	t.declare(x, x, "hstore_from_arrays", h, texts, texts).Strict = false
	declare("akeys avals hstore_to_array hstore_to_matrix", texts, h)
	declare("skeys svals", text, h)
	declare("each", pgtypes.Record, h)
	declare("exist defined", boolean, h, text)
	declare("exists_any exists_all", boolean, h, texts)
	declare("delete", h, h, text)
	declare("delete slice", h, h, texts)
	declare("delete", h, h, h)
	declare("populate_record", pgtypes.AnyElement, pgtypes.AnyElement, h)
}
