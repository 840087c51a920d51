package namespace

import (
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/builtin"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// This file handles enums and domains, which are defined in a database's catalog.

// definedIn finds an enum, a domain or an extension's type in a schema. A leading underscore selects the array type.
func definedIn(s Session, schema engine.OID, name string) (*pgtypes.Type, bool) {
	oid := engine.InvalidOID
	if t, ok := s.Database().Type(schema, name); ok {
		oid = t.OID
	} else if len(name) > 1 && name[0] == '_' {
		if t, ok := s.Database().Type(schema, name[1:]); ok {
			oid = t.OID | engine.ArrayTypes
		}
	}

	if oid == engine.InvalidOID {
		base, array := strings.CutPrefix(name, "_")
		oid = ExtensionTypeIn(s.Database(), schema, base)
		if oid != engine.InvalidOID && array {
			oid |= engine.ArrayTypes
		}
	}

	if oid == engine.InvalidOID {
		return nil, false
	}

	return pgtypes.TypeByOID(pgtypes.OID(oid))
}

// typeName returns the name of an enum or domain as format_type shows it.
func typeName(s Session, oid pgtypes.OID) string {
	t, ok := s.Database().TypeByOID(engine.OID(oid))
	if !ok {
		return "???"
	}

	name := parser.QuoteIdent(t.Name)
	if TypeVisible(s, oid) {
		return name
	}

	schema, _ := SchemaName(s, t.Schema)
	return parser.QuoteIdent(schema) + "." + name
}

// TypeVisible reports whether the search path finds an enum or domain by its unqualified name.
func TypeVisible(s Session, oid pgtypes.OID) bool {
	t, ok := s.Database().TypeByOID(engine.OID(oid))
	if !ok {
		return false
	}

	for _, in := range s.SearchPath() {
		if found, ok := s.Database().Type(in, t.Name); ok {
			return found.OID == t.OID
		}

		_, ok := pgtypes.TypeByName(t.Name)
		if (ok && in == engine.PgCatalogNamespace) || ExtensionTypeIn(s.Database(), in, t.Name) != engine.InvalidOID {
			return false
		}
	}

	return false
}

// NameTypes replaces the placeholders in text (see pgtypes.Mark) with the names of the types, functions and extension
// members that they represent.
func NameTypes(s Session, text string) string {
	return pgtypes.ReplaceMarks(text, func(oid pgtypes.OID) string {
		if m, ok := builtin.ExtensionMemberByOID(oid); ok {
			return memberName(s, m, oid)
		}
		if name := markedName(s, engine.OID(oid)); name != "" {
			return name
		}
		return typeName(s, oid)
	})
}

// NameObjects is like NameTypes, for an expression stored in the catalog. It also applies NameConstants.
func NameObjects(s Session, text string) string { return NameTypes(s, NameConstants(s, text)) }

// NameConstants replaces the OIDs in the constants of a stored expression with the names of their objects.
func NameConstants(s Session, text string) string {
	return engine.ShowConstants(text, func(literal, name string, array bool) string {
		t, _ := pgtypes.TypeByName(name)
		typ := t.OID
		if array {
			typ = t.Array
		}

		v, err := InputText(unbound{s}, typ, literal)
		if err != nil {
			return literal
		}

		return s.Style().TextOf(typ, v)
	})
}

// inputEnum implements enum_in.
func inputEnum(s Session, typ pgtypes.OID, text string) (value, error) {
	if t, ok := s.Database().TypeByOID(engine.OID(typ)); ok {
		for i := range t.Labels {
			if t.Labels[i].Name == text {
				return EnumValue(&t.Labels[i]), s.UseLabel(t, &t.Labels[i])
			}
		}
	}

	return value{}, sqlstate.Errorf(sqlstate.InvalidTextRepresentation, "invalid input value for enum %s: \"%s\"",
		pgtypes.Format(typ), text)
}

// EnumValue returns the enum value for a label.
func EnumValue(l *engine.Label) value { return pgtypes.NewEnum(pgtypes.OID(l.OID), l.Sort, l.Name) }

// StoredEnum returns the enum value for a label's OID, which is how table rows store enums.
func StoredEnum(t *engine.Type, label pgtypes.OID) value {
	for i := range t.Labels {
		if t.Labels[i].OID == engine.OID(label) {
			return EnumValue(&t.Labels[i])
		}
	}
	return pgtypes.NewEnum(label, 0, "")
}
