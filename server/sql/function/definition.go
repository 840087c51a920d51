package function

import (
	"strings"

	"seqd/engine"
	"seqd/protocol/charset"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/builtin"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

func init() {
	register(map[string]Func{
		"oidvectortypes":          vectorTypes,
		"pg_get_viewdef":          viewByOID,
		"pg_get_viewdef_ext":      viewByOID,
		"pg_get_viewdef_wrap":     viewByOID,
		"pg_get_viewdef_name":     viewByName,
		"pg_get_viewdef_name_ext": viewByName,
		"pg_get_ruledef":          ruleDefinition,
		"pg_get_ruledef_ext":      ruleDefinition,
		"pg_get_indexdef": func(s Session, _ *Call, a []Value) (Value, error) {
			return indexDefinition(s, a[0].OID(), 0, false)
		},
		"pg_get_indexdef_ext": func(s Session, _ *Call, a []Value) (Value, error) {
			return indexDefinition(s, a[0].OID(), a[1].Int(), a[2].Bool())
		},
		"pg_get_constraintdef":     constraintDefinition,
		"pg_get_constraintdef_ext": constraintDefinition,

		"pg_get_function_result": orUser(functionText(functionResult), userResult),
		"pg_get_function_arguments": orUser(functionText(func(f *builtin.Function) (string, bool) {
			return functionArguments(f, true), true
		}), userArguments),
		"pg_get_function_identity_arguments": orUser(functionText(func(f *builtin.Function) (string, bool) {
			return functionArguments(f, false), true
		}),
			userIdentityArguments),
		"pg_get_function_sqlbody": withStandardBody(functionText(func(f *builtin.Function) (string, bool) {
			return f.Body, strings.HasPrefix(f.Body, "RETURN") || strings.HasPrefix(f.Body, "BEGIN")
		}), noHeader, ""),
		"pg_get_function_arg_default": argumentDefault,

		"pg_get_triggerdef":                   triggerDefinition,
		"pg_get_triggerdef_ext":               triggerDefinition,
		"pg_get_partkeydef":                   noText,
		"pg_get_partition_constraintdef":      noText,
		"pg_get_statisticsobjdef":             noText,
		"pg_get_statisticsobjdef_columns":     noText,
		"pg_get_statisticsobjdef_expressions": noText,
		"pg_tablespace_location": func(Session, *Call, []Value) (Value, error) {
			return pgtypes.NewText(""), nil
		},
		"pg_encoding_max_length_sql": encodingLength,
		"PG_encoding_to_char":        encodingName,
		"PG_char_to_encoding":        encodingNumber,
		"pg_relation_filenode":       fileNode,
		"pg_partition_root":          noText,
	})

	registerAnySize(map[string]Func{"pg_collation_for": collationFor})
	registerAnySizeSets(map[string]SetFunc{"pg_options_to_table": optionsToTable})

	registerSets(map[string]SetFunc{
		"pg_partition_ancestors":     noSet,
		"pg_partition_tree":          noSet,
		"pg_stats_ext_mcvlist_items": noSet,
	})
}

func noText(Session, *Call, []Value) (Value, error) { return Value{}, nil }

func noSet(Session, *Call, []Value) (Set, error) {
	return func() (Value, bool, error) { return Value{}, false, nil }, nil
}

func viewByOID(s Session, c *Call, a []Value) (Value, error) {
	return viewText(s, c, a[0].OID(), a)
}

// pretty reports whether the call asks for a definition without redundant parentheses, by passing either true or a line
// width.
func pretty(c *Call, a []Value) bool {
	return len(a) > 1 && (c.Fn.Args[1] == pgtypes.Int4 || a[1].Bool())
}

func viewByName(s Session, c *Call, a []Value) (Value, error) {
	oid, err := namespace.Relation(s, a[0].Text())
	if err != nil {
		return Value{}, err
	}
	return viewText(s, c, uint32(oid), a)
}

func viewText(s Session, c *Call, oid uint32, a []Value) (Value, error) {
	if t, ok := userView(s, oid); ok {
		width := 0
		if len(a) > 1 && c.Fn.Args[1] == pgtypes.Int4 {
			width = int(a[1].Int())
		}
		text, err := s.ViewText(t, pretty(c, a), width)
		return pgtypes.NewText(text), err
	}

	r, ok := builtin.RelationByOID(oid)
	if !ok || r.Definition == "" {
		return Value{}, nil
	}
	if pretty(c, a) {
		return pgtypes.NewText(r.Pretty), nil
	}

	return pgtypes.NewText(r.Definition), nil
}

// ruleDefinition implements pg_get_ruledef for the rules that define views.
func ruleDefinition(s Session, c *Call, a []Value) (Value, error) {
	if t := viewOfRule(s, a[0].OID()); t != nil {
		schema, _ := namespace.SchemaName(s, t.Schema)
		name := parser.QuoteIdent(schema) + "." + parser.QuoteIdent(t.Name)
		if pretty(c, a) {
			name = namespace.RelationName(s, t.OID)
		}
		text, err := s.ViewText(t, pretty(c, a), 0)
		return ruleText(name, text), err
	}

	rules, _ := builtin.FindRelation("", "pg_rewrite")
	for _, row := range rules.Rows() {
		if row[0].OID() != a[0].OID() {
			continue
		}
		r, ok := builtin.RelationByOID(row[rules.ColumnAt("ev_class")].OID())
		if !ok || r.Definition == "" || row[1].Text() != "_RETURN" {
			return Value{}, nil
		}
		return ruleText(r.Schema+"."+parser.QuoteIdent(r.Name), r.Definition), nil
	}

	return Value{}, nil
}

func ruleText(view, query string) Value {
	return pgtypes.NewText(`CREATE RULE "_RETURN" AS` + "\n    ON SELECT TO " + view + " DO INSTEAD " + query)
}

// functionText returns a Func that looks up a function by OID and returns the text from describe. The result is NULL if
// there is no such function or describe returns false.
func functionText(describe func(f *builtin.Function) (string, bool)) Func {
	return func(s Session, _ *Call, a []Value) (Value, error) {
		f, ok := namespace.FunctionByOID(s, a[0].OID())
		if !ok {
			return Value{}, nil
		}

		text, ok := describe(f)
		if !ok {
			return Value{}, nil
		}

		return pgtypes.NewText(text), nil
	}
}

func functionResult(f *builtin.Function) (string, bool) {
	switch {
	case f.Kind == 'p':
		return "", false
	case f.Table():
		var cols []string
		for _, o := range f.Out {
			cols = append(cols, parser.QuoteIdent(o.Name)+" "+pgtypes.Format(o.Type))
		}
		return "TABLE(" + strings.Join(cols, ", ") + ")", true
	case f.Set:
		return "SETOF " + pgtypes.Format(f.Result), true
	}

	return pgtypes.Format(f.Result), true
}

// functionArguments implements print_function_arguments.
func functionArguments(f *builtin.Function, defaults bool) string {
	var out []string
	list := splitDefaults(f.DefaultText)
	inputs := 0
	for _, p := range f.Params {
		if p.Mode == 't' {
			continue
		}

		s := map[byte]string{'o': "OUT ", 'b': "INOUT ", 'v': "VARIADIC "}[p.Mode]
		if p.Name != "" {
			s += parser.QuoteIdent(p.Name) + " "
		}

		s += pgtypes.Format(p.Type)
		if p.Mode != 'o' {
			if n := len(f.Args) - inputs; defaults && n <= f.Defaults && len(list) == f.Defaults {
				s += " DEFAULT " + list[f.Defaults-n]
			}
			inputs++
		}

		out = append(out, s)
	}

	return strings.Join(out, ", ")
}

// splitDefaults divides a list of default expressions at its top-level commas.
func splitDefaults(text string) []string {
	var out []string
	depth := 0
	from := 0
	quoted := false
	for i, c := range text {
		switch {
		case c == '\'':
			quoted = !quoted
		case quoted:
		case c == '(' || c == '[':
			depth++
		case c == ')' || c == ']':
			depth--
		case c == ',' && depth == 0:
			out = append(out, strings.TrimSpace(text[from:i]))
			from = i + 1
		}
	}

	if text == "" {
		return nil
	}

	return append(out, strings.TrimSpace(text[from:]))
}

func encodingName(_ Session, _ *Call, a []Value) (Value, error) {
	if e := charset.ByNumber(a[0].Int()); e != nil {
		return pgtypes.NewText(e.Name), nil
	}
	return pgtypes.NewText(""), nil
}

// encodingLength returns the maximum length of a character in an encoding, in bytes.
func encodingLength(_ Session, _ *Call, a []Value) (Value, error) {
	if e := charset.ByNumber(a[0].Int()); e != nil {
		return pgtypes.NewInt(int64(e.MaxLength)), nil
	}
	return Value{}, nil
}

func encodingNumber(_ Session, _ *Call, a []Value) (Value, error) {
	if e := charset.Find(a[0].Text()); e != nil {
		return pgtypes.NewInt(int64(e.Number)), nil
	}
	return pgtypes.NewInt(-1), nil
}

func clientEncoding(s Session, _ *Call, _ []Value) (Value, error) {
	name, _ := s.Setting("client_encoding")
	e := charset.Find(name)
	if e == nil {
		e = charset.UTF8
	}
	return pgtypes.NewText(e.Name), nil
}

func collationFor(_ Session, c *Call, a []Value) (Value, error) {
	t := c.Args[0]
	if typ, ok := pgtypes.TypeByOID(t); !ok || typ.Category != 'S' {
		return Value{}, sqlstate.Errorf(sqlstate.DatatypeMismatch, "collations are not supported by type %s",
			pgtypes.Format(t))
	}
	if t == pgtypes.Name {
		return pgtypes.NewText(`"C"`), nil
	}

	return pgtypes.NewText(`"default"`), nil
}

// optionsToTable splits name=value options.
func optionsToTable(_ Session, c *Call, a []Value) (Set, error) {
	options := a[0].Array().Elems
	return func() (Value, bool, error) {
		if len(options) == 0 {
			return Value{}, false, nil
		}

		name, v, ok := strings.Cut(options[0].Text(), "=")
		row := []Value{pgtypes.NewText(name), {}}
		options = options[1:]

		if ok {
			row[1] = pgtypes.NewText(v)
		}

		return RecordOf(c.Out, row), true, nil
	}, nil
}

// indexDefinition implements pg_get_indexdef. If column is not 0, it returns only the definition of that column.
func indexDefinition(s Session, oid uint32, column int64, pretty bool) (Value, error) {
	if ix, ok := s.Database().IndexByOID(engine.OID(oid)); ok {
		return tableIndexDefinition(s, ix, column, pretty)
	}

	r, row := builtin.Row("pg_index", "indexrelid", oid)
	index, ok := builtin.RelationByOID(oid)
	if row == nil || !ok {
		return Value{}, nil
	}

	table, _ := builtin.RelationByOID(row[r.ColumnAt("indrelid")].OID())
	classes := row[r.ColumnAt("indclass")].Array().Elems
	var cols []string
	for i, k := range row[r.ColumnAt("indkey")].Array().Elems {
		col := parser.QuoteIdent(table.Columns[k.Int()-1].Name)
		_, class := builtin.Row("pg_opclass", "oid", classes[i].OID())
		if column == 0 && class != nil && !class[7].Bool() {
			col += " " + class[2].Text()
		}
		cols = append(cols, col)
	}

	if column != 0 {
		if column > int64(len(cols)) || column < 0 {
			return pgtypes.NewText(""), nil
		}
		return pgtypes.NewText(cols[column-1]), nil
	}

	unique := ""
	if row[r.ColumnAt("indisunique")].Bool() {
		unique = "UNIQUE "
	}

	return pgtypes.NewText("CREATE " + unique + "INDEX " + parser.QuoteIdent(index.Name) + " ON " + table.Schema + "." +
		parser.QuoteIdent(table.Name) + " USING btree (" + strings.Join(cols, ", ") + ")"), nil
}

// constraintDefinition implements pg_get_constraintdef.
func constraintDefinition(s Session, call *Call, a []Value) (Value, error) {
	if t, c := findConstraint(s, engine.OID(a[0].OID())); c != nil {
		return pgtypes.NewText(namespace.NameObjects(s, tableConstraint(s, t, c, pretty(call, a)))), nil
	}

	if d, c := domainConstraint(s, engine.OID(a[0].OID())); c != nil {
		shown := *c
		shown.Check = s.ShownCheck(c.Check, d, pretty(call, a))
		return pgtypes.NewText(namespace.NameObjects(s, tableConstraint(s, nil, &shown, false))), nil
	}

	r, row := builtin.Row("pg_constraint", "oid", a[0].OID())
	if row == nil {
		return Value{}, nil
	}

	kind := row[r.ColumnAt("contype")].Text()
	if kind == "c" {
		return pgtypes.NewText("CHECK (" + row[r.ColumnAt("conbin")].Text() + ")"), nil
	}

	what := map[string]string{"p": "PRIMARY KEY", "u": "UNIQUE"}[kind]
	table, ok := builtin.RelationByOID(row[r.ColumnAt("conrelid")].OID())
	if what == "" || !ok {
		return Value{}, nil
	}

	var cols []string
	for _, k := range row[r.ColumnAt("conkey")].Array().Elems {
		cols = append(cols, parser.QuoteIdent(table.Columns[k.Int()-1].Name))
	}

	return pgtypes.NewText(what + " (" + strings.Join(cols, ", ") + ")"), nil
}

// vectorTypes implements oidvectortypes, which returns the names of a function's argument types.
func vectorTypes(s Session, _ *Call, a []Value) (Value, error) {
	var names []string
	for _, typ := range a[0].Array().Elems {
		names = append(names, namespace.DeclaredTypeName(s, engine.OID(typ.OID())))
	}
	return pgtypes.NewText(strings.Join(names, ", ")), nil
}
