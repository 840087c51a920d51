package namespace

import (
	"slices"

	"seqd/engine/sql/builtin"
	"seqd/engine/sql/parser"
)

// ExtensionFunctions returns the functions of the database's extensions that match a possibly qualified name.
func ExtensionFunctions(s Session, names []string) (list []*builtin.Function) {
	for _, fn := range builtin.ExtensionFunctions(names[len(names)-1]) {
		if memberVisible(s, names, fn.OID) {
			list = append(list, fn)
		}
	}
	return list
}

// memberVisible reports whether a name, with or without a schema, leads to what an extension has under
// its last part.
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

// memberName returns the name of an extension's function or operator class as definitions show it.
func memberName(s Session, m builtin.ExtensionMember) string {
	name := parser.QuoteIdent(m.Name)
	x, ok := s.Database().Extension(m.Extension)
	if !ok || slices.Contains(s.SearchPath(), x.Schema) {
		return name
	}
	schema, _ := SchemaName(s, x.Schema)
	return parser.QuoteIdent(schema) + "." + name
}
