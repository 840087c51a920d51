package function

import (
	"strings"

	"seqd/engine"
	"seqd/server/sql/meter"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/scalar"
)

// userText describes a user-defined function. It returns false if the result is NULL.
type userText func(s Session, f *engine.Function) (string, bool)

// orUser returns a function that calls describe for a user-defined function, and other for any other OID.
func orUser(other Func, describe userText) Func {
	return func(s Session, c *Call, a []Value) (Value, error) {
		f, ok := s.Database().FunctionByOID(engine.OID(a[0].OID()))
		if !ok {
			return other(s, c, a)
		}

		text, ok := describe(s, f)
		if !ok {
			return Value{}, nil
		}

		s.Meter().Tick(meter.Step + len(text))
		s.Meter().Grow(len(text))
		return pgtypes.NewText(text), nil
	}
}

func userArguments(s Session, f *engine.Function) (string, bool) {
	return userParameters(s, f, false, true), true
}

func userIdentityArguments(s Session, f *engine.Function) (string, bool) {
	return userParameters(s, f, false, false), true
}

// userParameters lists the parameters of a function, or the columns of its RETURNS TABLE (print_function_arguments).
func userParameters(s Session, f *engine.Function, columns, defaults bool) string {
	var list []string
	for _, p := range f.Params {
		if columns != (p.Mode == 't') {
			continue
		}

		text := map[byte]string{'o': "OUT ", 'b': "INOUT ", 'v': "VARIADIC "}[p.Mode]
		if p.Mode == 'i' && f.Procedure {
			text = "IN "
		}
		if p.Name != "" {
			text += parser.QuoteIdent(p.Name) + " "
		}

		text += namespace.DeclaredTypeName(s, p.Type)
		if defaults && p.Default != "" {
			text += " DEFAULT " + namespace.NameObjects(s, p.Default)
		}

		list = append(list, text)
	}

	return strings.Join(list, ", ")
}

func userResult(s Session, f *engine.Function) (string, bool) {
	if columns := userParameters(s, f, true, false); columns != "" {
		return "TABLE(" + columns + ")", true
	}
	if f.ReturnsSet {
		return "SETOF " + namespace.DeclaredTypeName(s, f.Result), true
	}

	return namespace.DeclaredTypeName(s, f.Result), !f.Procedure
}

// argumentDefault implements pg_get_function_arg_default. The second argument counts all parameters, starting at 1.
func argumentDefault(s Session, _ *Call, a []Value) (Value, error) {
	f, ok := s.Database().FunctionByOID(engine.OID(a[0].OID()))
	if n := a[1].Int(); ok && n >= 1 && n <= int64(len(f.Params)) && f.Params[n-1].Default != "" {
		return pgtypes.NewText(namespace.NameObjects(s, f.Params[n-1].Default)), nil
	}
	return Value{}, nil
}

// userHeader returns the part of pg_get_functiondef that precedes the body.
func userHeader(s Session, f *engine.Function) string {
	name := namespace.QualifiedFunctionName(s, f)
	if engine.IsTemporary(f.Schema) {
		name = namespace.TempSchema + "." + parser.QuoteIdent(f.Name)
	}

	var b strings.Builder
	b.WriteString("CREATE OR REPLACE " + strings.ToUpper(f.Noun()) + " " + name + "(" +
		userParameters(s, f, false, true) + ")\n")
	if result, ok := userResult(s, f); ok {
		b.WriteString(" RETURNS " + result + "\n")
	}

	b.WriteString(" LANGUAGE " + parser.QuoteIdent(f.Language) + "\n")
	if words := userTraits(f); words != "" {
		b.WriteString(words + "\n")
	}

	for _, p := range f.Settings {
		b.WriteString(" SET " + parser.QuoteIdent(p.Name) + " TO " + settingLiterals(p) + "\n")
	}

	return b.String()
}

// userDefinition implements pg_get_functiondef for a function whose body is a string.
func userDefinition(s Session, f *engine.Function) (string, bool) {
	var b strings.Builder
	b.WriteString(userHeader(s, f) + "AS ")
	if f.Binary != "" {
		b.WriteString(scalar.QuoteLiteral(nil, f.Binary) + ", ")
	}

	quote := "$" + f.Noun()
	if longest := xsAfter(f.Body, quote); longest >= 0 {
		quote += strings.Repeat("x", longest+1)
	}

	b.WriteString(quote + "$" + f.Body + quote + "$\n")
	return b.String(), true
}

// xsAfter returns the largest number of x characters that follow prefix in text, or -1 if text lacks prefix.
func xsAfter(text, prefix string) int {
	longest := -1
	for {
		var found bool
		if _, text, found = strings.Cut(text, prefix); !found {
			return longest
		}
		longest = max(longest, len(text)-len(strings.TrimLeft(text, "x")))
	}
}

// userTraits returns the options of a function that differ from their defaults, each after a space.
func userTraits(f *engine.Function) string {
	text := map[byte]string{'i': " IMMUTABLE", 's': " STABLE"}[f.Volatility] +
		map[byte]string{'s': " PARALLEL SAFE", 'r': " PARALLEL RESTRICTED"}[f.Parallel]
	if f.Strict {
		text += " STRICT"
	}
	if f.SecurityDefiner {
		text += " SECURITY DEFINER"
	}
	if f.Leakproof {
		text += " LEAKPROOF"
	}
	if f.Cost != f.DefaultCost() {
		text += " COST " + pgtypes.TextOf(pgtypes.Float4, pgtypes.NewFloat(float64(f.Cost)))
	}

	if f.Rows > 0 && f.Rows != engine.DefaultFunctionRows {
		text += " ROWS " + pgtypes.TextOf(pgtypes.Float4, pgtypes.NewFloat(float64(f.Rows)))
	}

	return text
}

// settingLiterals returns the value of a SET clause as SQL. A list of identifiers has one literal for each element.
func settingLiterals(p engine.Parameter) string {
	values := []string{p.Value}
	if p.Name == "search_path" || p.Name == "temp_tablespaces" || strings.HasSuffix(p.Name, "_preload_libraries") {
		if list, err := parser.SplitIdentifierList(p.Value); err == nil && len(list) > 0 {
			values = list
		}
	}

	for i, v := range values {
		values[i] = "'" + strings.ReplaceAll(v, "'", "''") + "'"
	}

	return strings.Join(values, ", ")
}

// withStandardBody extends a function that describes functions. For a function with a SQL-standard body, the result is
// the text from header, followed by the body and by end.
func withStandardBody(other Func, header func(Session, *engine.Function) string, end string) Func {
	return func(s Session, c *Call, a []Value) (Value, error) {
		f, ok := s.Database().FunctionByOID(engine.OID(a[0].OID()))
		if !ok || f.Standard == nil {
			return other(s, c, a)
		}

		body, err := s.BodyText(f)
		if err != nil {
			return Value{}, err
		}

		return orUser(other, func(Session, *engine.Function) (string, bool) {
			return header(s, f) + body + end, true
		})(s, c, a)
	}
}

func noHeader(Session, *engine.Function) string { return "" }
