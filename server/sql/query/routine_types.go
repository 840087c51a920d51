package query

import (
	"cmp"
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/builtin"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/spi"
)

// Types implements the methods of spi.Session that resolve types and convert values. It belongs to one session.
type Types struct {
	s     Session
	casts map[castKey]*compiledCast
	depth int // Number of conversions that are running. The constraint of a domain can start another one.
}

// NewTypes returns the Types for a session.
func NewTypes(s Session) *Types { return &Types{s: s} }

// ResolveType implements spi.Session.
func (t *Types) ResolveType(name *parser.TypeName) (spi.Type, error) {
	return namespace.WithRetry(t.s, func() (spi.Type, error) {
		d, err := namespace.ResolveAny(t.s, name)
		if err != nil {
			return spi.Type{}, err
		}
		return describeType(t.s, d), nil
	})
}

// TypeByOID implements spi.Session.
func (t *Types) TypeByOID(declared engine.OID) (spi.Type, error) {
	return declaredType(t.s, pgtypes.OID(declared))
}

// RowType implements spi.Session.
func (t *Types) RowType(name parser.RangeVar) (spi.Type, error) {
	return namespace.WithRetry(t.s, func() (spi.Type, error) {
		rel, view, err := relationOnPath(t.s, &name)
		switch {
		case err != nil:
			return spi.Type{}, err
		case view != nil:
			return declaredType(t.s, view.RowType)
		case rel.RowType() == 0:
			return spi.Type{}, noRowType(&namespaceItem{relName: name.Name})
		}

		return declaredType(t.s, rel.RowType())
	})
}

// TypeName implements spi.Session.
func (t *Types) TypeName(typ spi.Type) string {
	return namespace.NameTypes(t.s, pgtypes.Format(cmp.Or(typ.Domain, valueType(typ))))
}

// Signature implements spi.Session.
func (t *Types) Signature(fn *engine.Function) string { return namespace.FunctionSignature(t.s, fn) }

// Fields returns the result columns of a plan, in the form of spi.Result.Columns.
func (t *Types) Fields(p *Plan) []spi.Field {
	if p.Columns == nil && (p.change != nil || p.procedure != nil) {
		return nil
	}

	fields := make([]spi.Field, len(p.Columns))
	for i, c := range p.Columns {
		typ := t.describe(c.Type, c.Typmod, c.Domain)
		if c.Type == pgtypes.Record && p.change == nil && p.root.shapes != nil {
			for _, f := range p.root.shapes[i] {
				typ.Fields = append(typ.Fields, spi.Field{Name: f.name, Type: t.describe(f.typ, f.typmod, f.domain)})
			}
		}
		fields[i] = spi.Field{Name: c.Name, Type: typ}
	}

	return fields
}

// describe returns the type of an expression. A domain determines the modifier.
func (t *Types) describe(typ pgtypes.OID, typmod int32, domain pgtypes.OID) spi.Type {
	if domain != 0 {
		return describeType(t.s, namespace.ResolveOID(t.s, domain))
	}
	return describeType(t.s, namespace.Declared{Type: typ, Typmod: typmod})
}

// declaredType describes a type as the catalog declares it. It fails if the type has been dropped.
func declaredType(s Session, declared pgtypes.OID) (spi.Type, error) {
	typ := describeType(s, namespace.ResolveOID(s, declared))
	if pgtypes.IsDomain(typ.OID) || (typ.Table != 0 && typ.Fields == nil) {
		return typ, sqlstate.Errorf(sqlstate.UndefinedObject, "type with OID %d does not exist", declared)
	}
	return typ, nil
}

// describeType converts a type to spi.Type, which lists the fields of a row type.
func describeType(s Session, d namespace.Declared) spi.Type {
	typ := spi.Type{OID: d.Type, Typmod: d.Typmod, Domain: d.Domain}
	if !isComposite(d.Type) {
		return typ
	}

	typ.OID = pgtypes.Record
	typ.Table, _ = engine.TypedTable(engine.OID(d.Type))
	if typ.Table != engine.InvalidOID {
		if table, ok := s.Database().TableByOID(typ.Table); ok {
			typ.Fields = TableType(table).Fields
		}
		return typ
	}

	known, _ := pgtypes.TypeByOID(d.Type)
	typ.Table = engine.OID(known.Relation)

	if r, ok := builtin.RelationByOID(known.Relation); ok {
		for _, c := range r.Columns {
			typ.Fields = append(typ.Fields, spi.Field{Name: c.Name, Type: spi.Type{OID: c.Type, Typmod: c.Typmod}})
		}
	}

	return typ
}

// TableType returns the row type of a table or view.
func TableType(t *engine.Table) spi.Type {
	fields := make([]spi.Field, 0, len(t.Columns))
	for i := range t.Columns {
		if c := &t.Columns[i]; !c.Dropped {
			fields = append(fields, spi.Field{
				Name: c.Name,
				Type: spi.Type{OID: pgtypes.OID(c.Type), Typmod: c.Typmod, Domain: pgtypes.OID(c.Domain)},
			})
		}
	}

	return spi.Type{OID: pgtypes.Record, Typmod: -1, Table: t.OID, Fields: fields}
}

// valueType returns the type that an expression with a value of typ has. Unlike spi.Type, an expression has the row
// type of a table as its type.
func valueType(typ spi.Type) pgtypes.OID {
	if typ.Table == engine.InvalidOID || typ.OID != pgtypes.Record {
		return typ.OID
	}
	if r, ok := builtin.RelationByOID(uint32(typ.Table)); ok {
		return r.RowType
	}

	return cmp.Or(pgtypes.OID(engine.RowType(typ.Table)), pgtypes.Record)
}

// shapeOf converts the fields of a row. It returns nil if they are unknown.
func shapeOf(fields []spi.Field) []rowField {
	if fields == nil {
		return nil
	}

	shape := make([]rowField, len(fields))
	for i, f := range fields {
		shape[i] = rowField{name: f.Name, typ: valueType(f.Type), typmod: f.Type.Typmod, domain: f.Type.Domain}
	}

	return shape
}

// hasFields reports whether a row value has exactly the given field names and types.
func hasFields(r *pgtypes.RecordValue, fields []spi.Field) bool {
	return slices.EqualFunc(r.Names, fields, func(name string, f spi.Field) bool { return name == f.Name }) &&
		slices.EqualFunc(r.Types, fields, func(typ pgtypes.OID, f spi.Field) bool {
			return sameValues(typ, f.Type.OID)
		})
}

// sameValues reports whether two types are equal, or are both row types. Row values describe their own fields.
func sameValues(a, b pgtypes.OID) bool { return a == b || (isRow(a) && isRow(b)) }
