package query

import (
	"slices"

	"seqd/engine"
	"seqd/server/sql/meter"
	"seqd/server/sql/namespace"
	"seqd/server/sql/pgtypes"
)

// As in PostgreSQL, rows store an enum value as the OID of its label, and an array of enums as an oid[]. A label can
// therefore be renamed or change its sort position without any change to the rows.

// stored returns the type with which a column's values are stored in rows. column is its index in r.types.
func (r *heapRelation) stored(d *engine.Database, column int, typ pgtypes.OID) pgtypes.OID {
	in := pgtypes.OID(pgtypes.Oid)
	if pgtypes.ElemOf(typ) != 0 {
		in = pgtypes.OidArray
	}

	t, ok := d.TypeByOID(engine.OID(typ))
	if !ok {
		return typ
	}
	if r.enums == nil {
		r.enums = map[int]*engine.Type{}
	}

	r.enums[column] = t
	return in
}

// showEnums converts the OIDs in a row that has just been decoded to enums. It changes arrays in place, because the
// session has been charged for their memory.
func (r *heapRelation) showEnums(m *meter.Meter, row []value) error {
	for i, t := range r.enums {
		a := row[i].Array()
		if a == nil {
			if !row[i].IsNull() {
				row[i] = namespace.StoredEnum(t, row[i].OID())
			}
			continue
		}

		for k, v := range a.Elems {
			if err := m.Check(meter.Step + len(t.Labels)); err != nil {
				return err
			}
			if !v.IsNull() {
				a.Elems[k] = namespace.StoredEnum(t, v.OID())
			}
		}

		a.Elem = pgtypes.OID(t.OID)
		row[i] = pgtypes.NewArray(a)
	}

	return nil
}

// storeEnums returns a row in which the arrays of enums have the element type oid. The elements need no conversion,
// because an enum value contains the OID of its label.
func (r *heapRelation) storeEnums(row []value) []value {
	copied := false
	for i := range r.enums {
		a := row[i].Array()
		if a == nil {
			continue
		}
		if !copied {
			row = slices.Clone(row)
			copied = true
		}
		row[i] = pgtypes.NewArray(&pgtypes.Array{Elem: pgtypes.Oid, Dims: a.Dims, Elems: a.Elems})
	}

	return row
}
