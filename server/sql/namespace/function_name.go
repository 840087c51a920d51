package namespace

import (
	"cmp"
	"slices"
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/builtin"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/syscat"
)

// This file resolves and displays the signatures of user-defined functions, for DDL and for regprocedure.

// DeclaredType resolves a type in the signature of a function. Unlike Resolve, it returns a domain itself, and it
// accepts %TYPE and the row types of tables. Signatures have no type modifiers.
func DeclaredType(s Session, t *parser.TypeName) (engine.OID, error) {
	if t.PercentType {
		return columnType(s, t)
	}

	if table := tableAsType(s, t.Names); table != nil && t.ArrayDims > 0 {
		return engine.RowArrayType(table.OID), nil
	} else if table != nil {
		return engine.RowType(table.OID), nil
	}

	d, err := Resolve(s, t)
	return engine.OID(cmp.Or(d.Domain, d.Type)), err
}

// tableAsType returns the table or view whose row type a name refers to, or nil if there is none.
func tableAsType(s Session, names []string) *engine.Table {
	schemas, err := schemasOfName(s, names)
	if err != nil {
		return nil
	}

	name := names[len(names)-1]
	for _, schema := range schemas {
		if _, ok := pgtypes.TypeIn("pg_catalog", name); ok && schema == engine.PgCatalogNamespace {
			return nil
		}
		if _, ok := definedIn(s, schema, name); ok {
			return nil
		}

		found, _ := s.Database().Relation(schema, name)
		if table, ok := found.(*engine.Table); ok {
			return table
		}
	}

	return nil
}

// columnType resolves table.column%TYPE.
func columnType(s Session, t *parser.TypeName) (engine.OID, error) {
	last, written := len(t.Names)-1, strings.Join(t.Names, ".")
	if last > 3 {
		return 0, sqlstate.Errorf(sqlstate.SyntaxError,
			"improper %%TYPE reference (too many dotted names): %s", written)
	}

	quoted := make([]string, last)
	for i := range quoted {
		quoted[i] = parser.QuoteIdent(t.Names[i])
	}

	relation, err := Relation(s, strings.Join(quoted, "."))
	if err != nil {
		return 0, err
	}

	typ := engine.InvalidOID
	if table, ok := s.Database().TableByOID(relation); ok {
		if c, _ := table.Column(t.Names[last]); c != nil {
			typ = cmp.Or(c.Domain, c.Type)
		}
	} else if r, ok := builtin.RelationByOID(uint32(relation)); ok {
		for _, c := range r.Columns {
			if c.Name == t.Names[last] {
				typ = engine.OID(c.Type)
			}
		}
	}

	if typ == engine.InvalidOID {
		return 0, sqlstate.Errorf(sqlstate.UndefinedColumn, `column "%s" of relation "%s" does not exist`,
			t.Names[last], t.Names[last-1])
	}

	s.Notice(sqlstate.Noticef(sqlstate.SuccessfulCompletion, "type reference %s%%TYPE converted to %s",
		written, DeclaredTypeName(s, typ)))
	return typ, nil
}

// DeclaredTypeName returns the name of a type in a signature, as format_type shows it.
func DeclaredTypeName(s Session, typ engine.OID) string {
	if table, _ := engine.TypedTable(typ); table != engine.InvalidOID {
		return TableTypeName(s, uint32(typ))
	}
	return NameTypes(s, pgtypes.Format(pgtypes.OID(typ)))
}

// DeclaredTypeNames joins the names of several types with a separator.
func DeclaredTypeNames(s Session, types []engine.OID, separator string) string {
	names := make([]string, len(types))
	for i, typ := range types {
		names[i] = DeclaredTypeName(s, typ)
	}
	return strings.Join(names, separator)
}

// schemasOfName returns the schemas in which to look for a possibly qualified name.
func schemasOfName(s Session, names []string) ([]engine.OID, error) {
	switch {
	case len(names) == 1:
		return s.SearchPath(), nil
	case len(names) > 3:
		return nil, sqlstate.Errorf(sqlstate.SyntaxError, "improper qualified name (too many dotted names): %s",
			strings.Join(names, "."))
	case len(names) == 3 && !NamesDatabase(names[0], s.Database()):
		return nil, ErrOtherDatabase(strings.Join(names, "."))
	}

	name := names[len(names)-2]
	schema, ok := Schema(s, name)
	switch {
	case !ok:
		return nil, NoSchema(name)
	case !engine.IsTemporary(schema) && !s.MayUse(schema):
		return nil, DeniedSchema(name)
	}

	return []engine.OID{schema}, nil
}

// FunctionsByName returns the user-defined functions and procedures that a possibly qualified name can refer to. It
// omits a function if an earlier schema of the search path has one with the same input types.
func FunctionsByName(s Session, names []string) (list []*engine.Function, err error) {
	schemas, err := schemasOfName(s, names)
	name := names[len(names)-1]
	var hiding []*builtin.Function
	for _, schema := range schemas {
		if schema == engine.PgCatalogNamespace {
			hiding = builtin.Functions(name)
		}
		if len(names) == 1 && engine.IsTemporary(schema) {
			continue
		}

		earlier := list
		for _, f := range s.Database().FunctionsNamed(schema, name) {
			inputs := f.InputTypes()
			if !slices.ContainsFunc(earlier,
				func(g *engine.Function) bool { return slices.Equal(g.InputTypes(), inputs) }) &&
				!slices.ContainsFunc(hiding,
					func(g *builtin.Function) bool { return !g.YieldsToUsers() && HasArguments(g, inputs) }) {
				list = append(list, f)
			}
		}
	}

	return list, err
}

// BuiltinsByName returns the built-in functions and the functions of extensions that a possibly qualified name can
// refer to, unless one of the user-defined functions has the same input types.
func BuiltinsByName(s Session, names []string, defined []*engine.Function) []*builtin.Function {
	return slices.DeleteFunc(slices.Concat(functionsNamed(names),
		ExtensionFunctions(s, names)), func(g *builtin.Function) bool {
		return g.Origin == builtin.LaterPostgres ||
			slices.ContainsFunc(defined, func(f *engine.Function) bool { return HasArguments(g, f.InputTypes()) })
	})
}

// HasArguments reports whether a built-in function has exactly the given input types.
func HasArguments(f *builtin.Function, types []engine.OID) bool {
	return slices.EqualFunc(f.Args, types, func(a pgtypes.OID, b engine.OID) bool { return engine.OID(a) == b })
}

// FunctionVisible reports whether the search path finds a function by its unqualified name and its input types.
func FunctionVisible(s Session, f *engine.Function) bool {
	list, _ := FunctionsByName(s, []string{f.Name}) // An unqualified name cannot fail.
	return slices.ContainsFunc(list, func(g *engine.Function) bool { return g.OID == f.OID })
}

// QualifiedFunctionName returns the quoted schema and name of a function.
func QualifiedFunctionName(s Session, f *engine.Function) string {
	schema, _ := SchemaName(s, f.Schema)
	return parser.QuoteIdent(schema) + "." + parser.QuoteIdent(f.Name)
}

// FunctionSignature returns a function's name and input types, as regprocedure displays them.
func FunctionSignature(s Session, f *engine.Function) string {
	name := parser.QuoteIdent(f.Name)
	if !FunctionVisible(s, f) {
		name = QualifiedFunctionName(s, f)
	}
	return name + "(" + DeclaredTypeNames(s, f.InputTypes(), ",") + ")"
}

// regprocName returns a function's name as regproc displays it. The name is qualified unless it is unambiguous.
func regprocName(s Session, f *engine.Function) string {
	names := []string{f.Name}
	list, _ := FunctionsByName(s, names)
	if len(list) == 1 && list[0].OID == f.OID && len(BuiltinsByName(s, names, list)) == 0 {
		return parser.QuoteIdent(f.Name)
	}
	return QualifiedFunctionName(s, f)
}

// parseDeclaredType is like ParseType, but also accepts the row types of tables.
func parseDeclaredType(s Session, text string) (pgtypes.OID, error) {
	if t, err := parser.ParseTypeName(text); err == nil && tableAsType(s, t.Names) != nil {
		typ, err := DeclaredType(s, &t)
		return pgtypes.OID(typ), err
	}
	return ParseType(s, text)
}

// VariadicElement calls syscat.VariadicElement.
func VariadicElement(typ engine.OID) engine.OID { return syscat.VariadicElement(typ) }
