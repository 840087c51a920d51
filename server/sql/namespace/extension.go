package namespace

import (
	"slices"

	"seqd/engine"
	"seqd/server/sql/builtin"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// ExtensionFunctions returns the functions of the database's extensions that match a possibly qualified name.
func ExtensionFunctions(s Session, names []string) (list []*builtin.Function) {
	for _, fn := range builtin.ExtensionFunctions(names[len(names)-1]) {
		if inThisDatabase(s, fn) && memberVisible(s, names, fn.OID) {
			list = append(list, fn)
		}
	}
	return list
}

// memberVisible reports whether a possibly qualified name can refer to the extension member with the given OID. The
// extension's schema must match the name's schema or, for an unqualified name, be in the search path.
func memberVisible(s Session, names []string, oid uint32) bool {
	if b := bindingsOf(s); b != nil {
		return b.memberVisible(s, names, oid)
	}

	m, _ := builtin.ExtensionMemberByOID(oid)
	x, ok := s.Database().Extension(m.Extension)
	if !ok || len(names) == 1 {
		return ok && slices.Contains(s.SearchPath(), x.Schema)
	}

	schema, ok := Schema(s, names[len(names)-2])
	return ok && schema == x.Schema
}

// inThisDatabase reports whether a function is declared for the database's variant of citext, or does not involve
// citext at all.
func inThisDatabase(s Session, fn *builtin.Function) bool {
	own := pgtypes.OID(s.Database().ExtensionType("citext"))
	return fn.Extension != "citext" || fn.Result == own || fn.Args[0] == own
}

// ExtensionOperators returns the operators of the database's extensions that match a possibly qualified name.
func ExtensionOperators(s Session, names []string) (list []*builtin.Operator) {
	for _, op := range builtin.ExtensionOperators(names[len(names)-1]) {
		if inThisDatabase(s, op.Func) && memberVisible(s, names, op.OID) {
			list = append(list, op)
		}
	}
	return list
}

// ExtensionTypeIn returns the type with the given name that an extension provides in a schema, or InvalidOID.
func ExtensionTypeIn(db *engine.Database, schema engine.OID, name string) engine.OID {
	if typ := db.ExtensionType(name); typ != engine.InvalidOID {
		if x, ok := db.Extension(name); ok && x.Schema == schema {
			return typ
		}
	}
	return engine.InvalidOID
}

// ExtensionTypeVisible reports whether the search path finds an extension's type by its unqualified name.
func ExtensionTypeVisible(s Session, name string) bool {
	for _, in := range s.SearchPath() {
		if t, ok := definedIn(s, in, name); ok {
			return t.Extension != ""
		}
	}
	return false
}

// memberName returns the name of an extension's member as definitions show it.
func memberName(s Session, m builtin.ExtensionMember, oid uint32) string {
	name := m.Name
	if !m.Operator {
		name = parser.QuoteIdent(name)
	}

	x, ok := s.Database().Extension(m.Extension)
	if !ok || (slices.Contains(s.SearchPath(), x.Schema) &&
		(!engine.IsExtensionType(engine.OID(oid)) || ExtensionTypeVisible(s, m.Name))) {
		return name
	}

	schema, _ := SchemaName(s, x.Schema)
	name = parser.QuoteIdent(schema) + "." + name
	if m.Operator {
		return "OPERATOR(" + name + ")"
	}

	return name
}

// FunctionByOID returns the function that has the given OID in the database's pg_proc. The function's Schema is set.
func FunctionByOID(s Session, oid uint32) (*builtin.Function, bool) {
	fn, ok := builtin.KeysFunctionByOID(oid)
	if !ok {
		return builtin.FunctionByOID(oid)
	}

	x, ok := s.Database().Extension(fn.Extension)
	if !ok {
		return nil, false
	}

	placed := *fn
	placed.Schema, _ = SchemaName(s, x.Schema)
	return &placed, true
}

// listedFunctions is like ExtensionFunctions, but returns only the functions that pg_proc lists.
func listedFunctions(s Session, names []string) []*builtin.Function {
	return slices.DeleteFunc(ExtensionFunctions(s, names), func(fn *builtin.Function) bool {
		return fn.Extension != engine.KeysExtension
	})
}

// ExtensionWithFunction returns the name of the installed extension that has a function with the same schema, name and
// input types as f, or "" if there is none.
func ExtensionWithFunction(s Session, f *engine.Function) string {
	for _, fn := range builtin.ExtensionFunctions(f.Name) {
		if x, ok := s.Database().Extension(fn.Extension); ok && x.Schema == f.Schema && sameSignature(s, fn, f) {
			return x.Name
		}
	}
	return ""
}

// ExtensionDeclares reports whether an extension, which need not be installed, has a function with the same name and
// input types as f.
func ExtensionDeclares(s Session, extension string, f *engine.Function) bool {
	return slices.ContainsFunc(builtin.ExtensionFunctions(f.Name), func(fn *builtin.Function) bool {
		return fn.Extension == extension && sameSignature(s, fn, f)
	})
}

// sameSignature reports whether f conflicts with fn.
func sameSignature(s Session, fn *builtin.Function, f *engine.Function) bool {
	return !fn.YieldsToUsers() && inThisDatabase(s, fn) && HasArguments(fn, f.InputTypes())
}
