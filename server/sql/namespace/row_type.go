package namespace

import (
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// rowTypeIn finds the row type of a table or view in a schema. A leading underscore selects the array type.
func rowTypeIn(s Session, schema engine.OID, name string) (*pgtypes.Type, bool) {
	found, _ := s.Database().Relation(schema, name)
	if t, ok := found.(*engine.Table); ok {
		return pgtypes.TypeByOID(pgtypes.OID(engine.RowType(t.OID)))
	}

	found, _ = s.Database().Relation(schema, strings.TrimPrefix(name, "_"))
	if t, ok := found.(*engine.Table); ok {
		return pgtypes.TypeByOID(pgtypes.OID(engine.RowArrayType(t.OID)))
	}

	return nil, false
}

// userTypeIn finds an enum, a domain, an extension's type or a row type in a schema.
func userTypeIn(s Session, schema engine.OID, name string) (*pgtypes.Type, bool) {
	if typ, ok := definedIn(s, schema, name); ok {
		return typ, true
	}
	return rowTypeIn(s, schema, name)
}

// RejectRowType returns an error if typ is the row type of a table or view, or an array of it. Columns and domains
// cannot have such a type.
func RejectRowType(s Session, typ pgtypes.OID) *sqlstate.Error {
	oid, _ := engine.TypedTable(engine.OID(typ))
	t, ok := s.Database().TableByOID(oid)
	if !ok {
		return nil
	}

	return sqlstate.Errorf(sqlstate.FeatureNotSupported, `seqd does not support using the row type of "%s"`, t.Name).
		WithHint("Use the individual columns, or convert the row to jsonb.")
}

// inputRow parses the text form of a table's row. It does not apply the type modifiers and domains of the columns.
func inputRow(s Session, typ pgtypes.OID, text string) (value, error) {
	oid, _ := engine.TypedTable(engine.OID(typ))
	t, ok := s.Database().TableByOID(oid)
	if !ok {
		return value{}, sqlstate.Errorf(sqlstate.UndefinedObject, "type with OID %d does not exist", typ)
	}

	row := &pgtypes.RecordValue{}
	for i := range t.Columns {
		if c := &t.Columns[i]; !c.Dropped {
			row.Names = append(row.Names, c.Name)
			row.Types = append(row.Types, pgtypes.OID(c.Type))
		}
	}

	var err error
	if row.Fields, err = pgtypes.ParseRow(text, len(row.Types)); err != nil {
		return value{}, err
	}

	for i, field := range row.Fields {
		if field.IsNull() {
			continue
		}
		if row.Fields[i], err = InputText(s, row.Types[i], field.Text()); err != nil {
			return value{}, err
		}
	}

	return pgtypes.NewRecord(row), nil
}

// markedName returns the name of the function or row type that a mark stands for, or "" if it stands for neither.
func markedName(s Session, oid engine.OID) string {
	if !engine.IsFunctionOID(oid) {
		if table, _ := engine.TypedTable(oid); table != engine.InvalidOID {
			return TableTypeName(s, uint32(oid))
		}
		return ""
	}

	f, ok := s.Database().FunctionByOID(oid)
	switch {
	case !ok:
		return ""
	case FunctionVisible(s, f):
		return parser.QuoteIdent(f.Name)
	}

	return QualifiedFunctionName(s, f)
}
