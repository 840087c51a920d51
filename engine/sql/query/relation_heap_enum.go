package query

import (
	"slices"

	"seqd/engine"
	"seqd/engine/sql/namespace"
	"seqd/engine/sql/pgtypes"
)

// Rows hold the OID of an enum's label, as PostgreSQL's do, and an array of enums an oid[]. So a label
// can get another name or place, and no row changes.

// stored returns the type that the values of a column have in rows. column is its index in types.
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

// showEnums makes enums of the OIDs in a row that was read.
func (r *heapRelation) showEnums(row []value) {
	for i, t := range r.enums {
		switch v := row[i]; {
		case v.IsNull():
		case v.Array() != nil:
			row[i] = ofElements(v.Array(), pgtypes.OID(t.OID), func(v value) value { return namespace.StoredEnum(t, v.OID()) })
		default:
			row[i] = namespace.StoredEnum(t, v.OID())
		}
	}
}

// storeEnums returns a row with the OIDs of labels in its arrays of enums. A single enum is written as
// an oid anyway.
func (r *heapRelation) storeEnums(row []value) []value {
	copied := false
	for i := range r.enums {
		a := row[i].Array()
		if a == nil {
			continue
		}
		if !copied {
			row, copied = slices.Clone(row), true
		}
		row[i] = ofElements(a, pgtypes.Oid, func(v value) value { return pgtypes.NewInt(int64(v.OID())) })
	}
	return row
}

// ofElements returns an array with other elements. NULLs stay.
func ofElements(a *pgtypes.Array, elem pgtypes.OID, of func(value) value) value {
	next := &pgtypes.Array{Elem: elem, Dims: a.Dims, Elems: make([]value, len(a.Elems))}
	for i, v := range a.Elems {
		if !v.IsNull() {
			next.Elems[i] = of(v)
		}
	}
	return pgtypes.NewArray(next)
}
